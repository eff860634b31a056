"""DeleteRecords stores the new log start offset before it responds. Apache Kafka does not."""

from pathlib import Path

from pykbroker.broker.log.directory.checkpoints import LOG_START_OFFSET
from pykbroker.protocol.error_codes import ErrorCode
from tests.broker.handlers.broker.test_delete_records import delete, filled
from tests.support.memory_replicas import MemoryBroker
from tests.support.requests.asker import Asker


def test_the_log_start_offset_is_stored_before_the_response(stand: MemoryBroker, asker: Asker) -> None:
    topic = filled(asker)
    delete(asker, topic, [(0, 2)])
    path = Path(stand.logs.directories[0].path, LOG_START_OFFSET)
    assert f"{topic.name} 0 2" in path.read_text().splitlines()
    path.unlink()
    path.mkdir()
    assert delete(asker, topic, [(0, 2)]) == [(0, 0, 2)], "nothing has to be stored"
    assert delete(asker, topic, [(0, 3)]) == [(0, ErrorCode.KAFKA_STORAGE_ERROR, -1)]
