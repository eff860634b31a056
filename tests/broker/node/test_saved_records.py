"""The advice of `why` and check-dir about damaged topics and saved copies works."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from pykbroker.broker.log.directory.saved_copies import paths_in
from pykbroker.broker.log.inspection.copy_content import extent_of
from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.cli.client.saving.saved_copy import read_copy
from pykbroker.cli.offline import check_dir
from pykbroker.protocol.messages.create_topics import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from pykbroker.workbench.admin.records.schemas_topic import copies_not_in_log
from pykbroker.workbench.diagnostics.rules.cluster.saved_records import SavedRecords
from tests.broker.log.inspection.checking import Inspected, flip
from tests.broker.node.recovering_cluster import BROKER, OTHER_BROKER, cluster_in, find
from tests.broker.node.test_broker import create, fetched, produce, running
from tests.broker.node.test_observer_server import client_of
from tests.support.metadata_logs import PARTITION
from tests.support.topic_logs import NOW, batch, golden_directory
from tests.support.waiting import run_tasks_until

pytestmark = pytest.mark.slow
SEGMENT = f"{0:020}.log"


async def damaged(folder: Path, bits: int) -> Path:
    """Writes three batches, inverts `bits` of a byte in the second, and returns the segment."""
    async with running(folder) as (_, client):
        await create(client, "t")
        for value in (b"first", b"second", b"third"):
            await produce(client, "t", value)
    path = folder / "data" / "t-0" / SEGMENT
    flip(path, path.read_bytes().index(b"second"), bits)
    return path


async def test_the_backup_of_a_repair_is_neither_reported_nor_loaded(tmp_path):
    path = await damaged(tmp_path, 1)
    assert check_dir.main(["--repair", str(tmp_path / "data")]) == 0
    async with running(tmp_path) as (broker, _):
        assert await broker.why._saved_copies() == []
    with pytest.raises(ValueError, match="backup of a repair"):
        read_copy(paths_in(str(path.parent))[0], None, pytest.fail)


async def test_giving_up_damaged_records_keeps_the_others(tmp_path, capsys, caplog):
    path = await damaged(tmp_path, 0xFF)
    assert check_dir.main([str(tmp_path / "data")]) == 1
    assert check_dir.main(find(r"`pykbroker check-dir (.+?)`", capsys.readouterr().err).split()) == 1
    assert not paths_in(str(path.parent))
    os.unlink(find(r"delete (\S+) and start the broker", capsys.readouterr().err))
    async with running(tmp_path) as (broker, client):
        assert b"first" in await fetched(client, "t")
        for value in (b"new records take", b"the offsets of the lost ones"):
            await produce(client, "t", value)
        await broker.why.sweep()
    assert "`pykbroker load FILE` appends" in caplog.text
    assert [record.value for record in read_copy(paths_in(str(path.parent))[0], None, len).records] == [b"third"]


@pytest.mark.parametrize("is_readable", [False, True], ids=["unreadable", "readable"])
async def test_a_replica_that_has_fetched_its_records_again_has_lost_nothing(tmp_path, is_readable):
    async with cluster_in(tmp_path) as cluster:
        await cluster.start(OTHER_BROKER)
        path = cluster.data(OTHER_BROKER) / "_schemas-0" / SEGMENT
        async with client_of(cluster.runs[BROKER].address) as client:
            topic = CreatableTopic("_schemas", -1, -1, [CreatableReplicaAssignment(0, [BROKER, OTHER_BROKER])])
            await client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7)
            await run_tasks_until(lambda: cluster.runs[BROKER].node.replicas.find("_schemas", 0))
            for value in (b"a", b"b", b"c"):
                await produce(client, "_schemas", value)
        sound = (cluster.data(BROKER) / "_schemas-0" / SEGMENT).read_bytes()
        await run_tasks_until(lambda: path.exists() and path.read_bytes() == sound)
        await cluster.stop(OTHER_BROKER)
        path.write_bytes(b"\xff" * 20 + sound[20:] if is_readable else b"\xff" * len(sound))
        path.with_suffix(".index").unlink()
        await cluster.start(OTHER_BROKER)
        node = cluster.runs[OTHER_BROKER].node
        replica = node.replicas.find("_schemas", 0)
        await run_tasks_until(lambda: replica.log.log_end_offset == 3 and OTHER_BROKER in replica.image.isr)
        assert paths_in(str(path.parent))
        assert await copies_not_in_log(SimpleNamespace(broker=node)) == {}
        view = node.why.view()
        view.saved_copies = await node.why._saved_copies()
        view.saved_extents = {copy.path: extent_of(copy) for copy in view.saved_copies}
        [finding] = SavedRecords().sweep(view)
        assert "pykbroker load" not in finding.text
        assert ("has these records again" in finding.text) == is_readable


async def kill_the_leader_with_a_tail(cluster, *followers: int) -> None:
    """Creates topic "t" on BROKER and `followers`. Only BROKER, which stops, has the second of its two records."""
    await cluster.start(*followers)
    async with client_of(cluster.runs[BROKER].address) as client:
        topic = CreatableTopic("t", -1, -1, [CreatableReplicaAssignment(0, [BROKER, *followers])])
        await client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7)
        await run_tasks_until(lambda: cluster.runs[BROKER].node.replicas.find("t", 0))
        await produce(client, "t", b"acknowledged")
    await stop_leader(cluster, BROKER, successor=followers[0])
    with (cluster.data(BROKER) / "t-0" / SEGMENT).open("ab") as segment:
        segment.write(batch((NOW,), base_offset=1, leader_epoch=0))
    (cluster.data(BROKER) / ".kafka_cleanshutdown").unlink()


async def stop_leader(cluster, leader: int, *, successor: int) -> None:
    await cluster.stop(leader)
    controller = cluster.runs[1].node.server.controller
    await run_tasks_until(lambda: controller.image.topics.partition("t", 0).leader == successor)


async def reports_after_rejoining(cluster) -> list[str]:
    await cluster.start(BROKER)
    node = cluster.runs[BROKER].node
    replica = node.replicas.find("t", 0)
    await run_tasks_until(lambda: BROKER in replica.image.isr)
    assert replica.log.log_end_offset == 1
    await node.why.sweep()
    return [event.text for event in node.why.open_events() if event.rule == "saved_records"]


async def test_an_unacknowledged_tail_is_not_reported_after_several_failovers(tmp_path):
    async with cluster_in(tmp_path) as cluster:
        await kill_the_leader_with_a_tail(cluster, OTHER_BROKER, OTHER_BROKER + 1)
        await stop_leader(cluster, OTHER_BROKER, successor=OTHER_BROKER + 1)
        assert await reports_after_rejoining(cluster) == []


async def test_a_tail_that_may_be_acknowledged_is_reported_with_a_warning_about_duplicates(tmp_path):
    async with cluster_in(tmp_path) as cluster:
        await kill_the_leader_with_a_tail(cluster, OTHER_BROKER)
        await stop_leader(cluster, OTHER_BROKER, successor=NO_LEADER)  # it could lose its unflushed records now
        await cluster.start(OTHER_BROKER)
        [text] = await reports_after_rejoining(cluster)
    assert "offsets 1 to 1, which may have been acknowledged." in text
    assert "Check first that the topic lacks them" in text


async def test_records_that_an_eligible_leader_lacks_are_saved(tmp_path, caplog):
    async with cluster_in(tmp_path) as cluster:
        await cluster.start(OTHER_BROKER)
        leader = cluster.runs[BROKER].node
        async with client_of(cluster.runs[BROKER].address) as client:
            topic = CreatableTopic("t", -1, -1, [CreatableReplicaAssignment(0, [BROKER, OTHER_BROKER])])
            topic.configs = [CreatableTopicConfig("min.insync.replicas", "2")]
            await client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7)
            await run_tasks_until(lambda: leader.replicas.find("t", 0))
            await produce(client, "t", b"committed")
            await cluster.stop(OTHER_BROKER)
            await run_tasks_until(lambda: leader.replicas.find("t", 0).is_under_min_isr)
            await produce(client, "t", b"acknowledged", acks=1)
        await stop_leader(cluster, BROKER, successor=NO_LEADER)
        assert not Inspected(cluster.data(BROKER)).check()
        await cluster.start(OTHER_BROKER)
        [text] = await reports_after_rejoining(cluster)
    path = find(r"set data aside in (\S+)", text)
    assert f"saved the records in {path}" in caplog.text
    assert "`pykbroker load FILE` appends" in text
    assert [record.value for record in read_copy(path, None, pytest.fail).records] == [b"acknowledged"]
    assert not (cluster.data(BROKER) / "t-0" / "acknowledged-end").exists()


@pytest.mark.parametrize("suffix", ["txnindex", "index", "timeindex", "snapshot"])
@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_bytes(b"\1" * 7)], ids=["deleted", "garbage"])
def test_repair_rebuilds_derived_files(tmp_path, suffix, damage):
    folder = golden_directory("clean", tmp_path)[0]
    aborted = {path: path.read_bytes() for path in folder.glob("txn-0/*.txnindex") if path.stat().st_size}
    assert aborted
    for path in list(folder.glob(f"txn-0/*.{suffix}")):
        damage(path)
    assert check_dir.main(["--repair", str(folder)]) == 0
    assert {path: path.read_bytes() for path in aborted} == aborted


def test_repair_keeps_the_transaction_index_of_a_log_that_has_lost_batches(tmp_path):
    folder = golden_directory("clean", tmp_path)[0]
    index = min(path for path in folder.glob("txn-0/*.txnindex") if path.stat().st_size)
    before = index.read_bytes()
    index.with_suffix(".log").write_bytes(b"")
    assert check_dir.main(["--repair", str(folder)]) == 1
    assert index.read_bytes() == before


@pytest.mark.parametrize("voters", [(1,), (1, 2, 3)])
async def test_an_empty_quorum_state_can_be_deleted(tmp_path, voters):
    async with cluster_in(tmp_path, voters) as cluster:
        await cluster.stop()
        (cluster.data(1) / PARTITION / "quorum-state").write_bytes(b"")
        message = await cluster.error_of(1)
        assert "it is empty" in message
        assert "Delete it and start the node again" in message
        if others := voters[1:]:
            await cluster.start(*others, BROKER)  # a broker gets ready only under a leader
        os.unlink(find(r"(\S+) is not a valid quorum-state", message))
        await cluster.start(1, *([] if others else [BROKER]))
        await cluster.check_records()
    assert not Inspected(cluster.data(1)).check().defects
