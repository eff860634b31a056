"""check-dir finds no defect in a directory that a broker has left in an unusual but sound state."""

from pathlib import Path

import pytest

from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.ids import Uuid
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.protocol.persisted.metadata.remove_topic_record import RemoveTopicRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from tests.broker.log.inspection.checking import Inspected
from tests.broker.node.test_broker import NODE_ID, create, running
from tests.support.metadata_logs import PARTITION, latest, open_log
from tests.support.waiting import run_tasks_until

pytestmark = pytest.mark.slow


async def test_a_log_that_was_trimmed_inside_a_segment_is_sound(tmp_path: Path) -> None:
    data = tmp_path / "data"
    async with running(tmp_path, **{"metadata.log.max.record.bytes.between.snapshots": "1"}) as (_, client):
        await create(client, "t")
        await run_tasks_until(lambda: len(snapshot.find_snapshots(str(data / PARTITION))) > 1)
    log = open_log(data)
    log.start_following()
    log.commit(log.end_offset)
    assert log.trim(max_bytes=0, max_ms=-1, now_ms=0)
    log.close()
    assert not Inspected(data).check()


async def test_changes_that_a_stopping_broker_has_not_applied_are_no_defects(tmp_path: Path) -> None:
    async with running(tmp_path) as (broker, client):
        await create(client, "old")
    log, new = open_log(tmp_path / "data"), Uuid.random()
    log.epoch = log.last_epoch
    partition = PartitionRecord(
        partition_id=0, topic_id=new, replicas=[NODE_ID], isr=[NODE_ID], directories=list(broker.logs.directory_ids)
    )
    removal = RemoveTopicRecord(topic_id=broker.image.topics.get("old").id)
    log.append([TopicRecord(name="new", topic_id=new), partition, removal], latest)
    log.close()
    findings = Inspected(tmp_path / "data").check()
    assert (len(findings), findings.defects) == (2, [])
