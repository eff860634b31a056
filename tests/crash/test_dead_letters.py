"""A broker is killed before it has archived rejected records. Each record still gets a dead letter, at least once."""

from collections import Counter
from pathlib import Path

import pytest

from pykbroker.broker.share.in_flight import RecordState
from pykbroker.protocol.messages.share_acknowledge import AcknowledgementBatch, AcknowledgePartition, AcknowledgeTopic
from tests.crash.stalled_letters import launcher
from tests.support.brokers import pykbroker
from tests.support.requests.asker import batch, produce
from tests.support.requests.dead_letters import DeadLetters
from tests.support.requests.share_member import REJECT, acquired
from tests.support.requests.share_state import batches
from tests.support.requests.socket_asker import SocketAsker
from tests.support.waiting import eventually

PARTITIONS = range(12)
RECORDS = 50


def reject_all(shared: DeadLetters) -> None:
    """Produces records to every partition, and rejects them all with one request."""
    for index in PARTITIONS:
        assert produce(shared.asker, shared.topic, [(index, batch(RECORDS))])[index].error_code == 0
    member = shared.member()
    taken: set[int] = set()
    while len(taken) < len(PARTITIONS):
        response = member.fetch(partitions=PARTITIONS)
        taken |= {index for index in PARTITIONS if acquired(response, index)}
    rows = [AcknowledgePartition(i, [AcknowledgementBatch(0, RECORDS - 1, [REJECT])]) for i in PARTITIONS]
    (topic,) = member.acknowledge(topics=[AcknowledgeTopic(shared.topic.id, rows)]).responses
    assert {row.error_code for row in topic.partitions} == {0}


def archiving(shared: DeadLetters) -> int:
    """Counts the records whose stored state is ARCHIVING."""
    return sum(
        last - first + 1
        for index in PARTITIONS
        for first, last, state, _ in batches(shared.state.read(index))
        if state == RecordState.ARCHIVING
    )


def letters(shared: DeadLetters) -> Counter[tuple[int, int]]:
    """Counts the dead letters for each (partition, offset)."""
    headers = [dict(letter.headers) for letter in shared.found()]
    return Counter((int(one["__dlq.errors.partition"]), int(one["__dlq.errors.offset"])) for one in headers)


@pytest.mark.slow
@pytest.mark.parametrize("point", ["before-append", "after-append"])
def test_each_rejected_record_gets_its_letter(tmp_path: Path, point: str) -> None:
    setting = "share.coordinator.state.topic.num.partitions=3"
    rejected = Counter((index, offset) for index in PARTITIONS for offset in range(RECORDS))
    with pykbroker(tmp_path / "data", setting, launcher=launcher(point)) as broker:
        asker = SocketAsker(broker.bootstrap)
        shared = DeadLetters(asker, topic=asker.create(len(PARTITIONS)))
        for index in PARTITIONS:
            assert shared.state.initialize(index).error_code == 0
        reject_all(shared)
        written = eventually(lambda: letters(shared), lambda found: bool(found) == (point == "after-append"))
        broker.kill()
        asker.client.close()

        broker.launcher = ()
        broker.start()
        shared.asker = shared.state.asker = SocketAsker(broker.bootstrap)
        member = shared.member()
        assert archiving(shared) == rejected.total()
        member.fetch(partitions=PARTITIONS, max_wait_ms=0)  # the first fetch loads the share partitions
        eventually(lambda: archiving(shared), lambda count: count == 0)
        assert letters(shared) == written + rejected
        shared.asker.client.close()
