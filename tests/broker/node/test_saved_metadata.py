"""A follower's precautionary copies of its metadata, and the partitions that a leader's snapshot lacks."""

import shutil
from pathlib import Path
from zipfile import ZipFile

import pytest
import trio

from pykbroker.broker.log.directory.saved_copies import save_copy
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.node.saved_metadata import find_losses
from pykbroker.broker.node.stray_partitions import describe_strays
from pykbroker.broker.raft.quorum.origin import PRECAUTION
from pykbroker.broker.raft.snapshots.snapshot_generator import snapshot_job
from pykbroker.ids import Uuid
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.protocol.persisted.metadata.access_control_entry_record import AccessControlEntryRecord
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.protocol.persisted.metadata.remove_topic_record import RemoveTopicRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from pykbroker.record.builder import SimpleRecord, build_batch
from pykbroker.workbench.web.diagnostics.notes import describe_saved_metadata
from tests.broker.node.recovering_cluster import BROKER, OTHER_BROKER, Cluster, cluster_in, find, logged
from tests.broker.node.test_observer_server import client_of
from tests.support.metadata_logs import PARTITION
from tests.support.waiting import run_tasks_until

TOPIC = Uuid.random()
ONE_PARTITION = [TopicRecord(name="t", topic_id=TOPIC), PartitionRecord(topic_id=TOPIC, partition_id=0)]
SECOND_PARTITION = PartitionRecord(topic_id=TOPIC, partition_id=1)
REMOVAL = RemoveTopicRecord(topic_id=TOPIC)


@pytest.fixture
def log(tmp_path: Path) -> Path:
    (tmp_path / PARTITION).mkdir()
    return tmp_path / PARTITION


def segment(records: list[Message]) -> bytes:
    return bytes(build_batch([SimpleRecord(None, frame_record(record, 0), (), 5) for record in records]))


def saved(folder: Path, offset: int, records: list[Message], reason: str = PRECAUTION) -> str:
    return save_copy(Files(), str(folder), offset, [(f"{0:020}.log", [segment(records)])], reason)


def losses(folder: Path, *records: Message) -> dict[str, str]:
    delta = MetadataDelta(MetadataImage.empty("c"))
    for record in records:
        delta.replay(record)
    return find_losses(str(folder), delta.apply(9, 1))


@pytest.mark.parametrize(
    ("own", "current", "loss"),
    [
        (ONE_PARTITION, ONE_PARTITION, ""),
        (ONE_PARTITION, [], "topic t"),
        ([*ONE_PARTITION, SECOND_PARTITION], ONE_PARTITION, "topic t"),
        ([*ONE_PARTITION, REMOVAL], [], ""),
        ([AccessControlEntryRecord(id=TOPIC, principal="User:a")], [], "an ACL of User:a"),
    ],
)
def test_copy_is_needed_for_what_the_cluster_lacks(log: Path, own: list, current: list, loss: str) -> None:
    path = saved(log, 1, own)
    assert losses(log, *current) == {path: loss}


def test_copy_is_not_needed_for_a_topic_that_a_record_deletes(log: Path) -> None:
    path = saved(log, 1, ONE_PARTITION)
    (log / f"{7:020}.log").write_bytes(segment([REMOVAL]))
    assert losses(log) == {path: ""}


def test_only_the_newest_copy_of_a_loss_is_needed_also_among_those_of_release_0_5(log: Path) -> None:
    with ZipFile(old := log / "saved-9-0123abcd.zip", "w") as archive:
        archive.writestr(f"{0:020}.log", segment(ONE_PARTITION))
    new = saved(log, 10, ONE_PARTITION)
    assert losses(log) == {str(old): "", new: "topic t"}


def test_unreadable_copies_and_those_with_other_reasons_are_left_alone(log: Path) -> None:
    (log / "saved-9-0123abcd.zip").write_bytes(b"no archive")
    saved(log, 1, [REMOVAL], "The log was damaged.")
    assert losses(log) == {}


def trim(cluster: Cluster) -> None:
    """Makes the controller delete its log up to a new snapshot, as it does after seven days."""
    server = cluster.runs[1].node.server
    log = server._log
    log.snapshot_written(snapshot_job(server._shared.publisher.newest, log, 0)())
    assert log.trim(max_bytes=0, max_ms=-1, now_ms=0)


def copies(cluster: Cluster) -> list[Path]:
    return list(cluster.metadata(BROKER).glob("saved-*"))


@pytest.mark.slow
@pytest.mark.parametrize("is_behind", [False, True])
async def test_ordinary_restart_leaves_no_copy_and_no_warning(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, is_behind: bool
) -> None:
    caplog.set_level("INFO", "pykbroker.raft")
    async with cluster_in(tmp_path) as cluster:
        trim(cluster)
        await cluster.stop(BROKER)
        if is_behind:
            await cluster.start(OTHER_BROKER)
            trim(cluster)
        await cluster.start(BROKER)
        await logged(caplog, "because nothing in it is lost")
        assert (copies(cluster), describe_saved_metadata(cluster.metadata(BROKER))) == ([], None)
        assert not [
            record for record in caplog.records if record.name == "pykbroker.raft" and record.levelname != "INFO"
        ]
        await cluster.check_records()


@pytest.mark.slow
async def test_deleted_topic_is_not_set_aside(tmp_path: Path) -> None:
    async with cluster_in(tmp_path) as cluster:
        async with client_of(cluster.runs[BROKER].address) as client:
            await client.ask(DeleteTopicsRequest(topics=[DeleteTopicState(name="kept")], timeout_ms=10_000), 6)
        await run_tasks_until(lambda: not (cluster.data(BROKER) / "kept-0").exists())
        assert [path.name[-7:] for path in cluster.data(BROKER).glob("kept-*")] == ["-delete"]


@pytest.mark.slow
async def test_empty_topic_that_a_restored_controller_lacks_is_saved(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with cluster_in(tmp_path) as cluster:
        backup = shutil.copytree(cluster.data(1), tmp_path / "backup")
        await cluster.create("empty", is_empty=True)
        await cluster.stop()
        shutil.rmtree(cluster.data(1))
        shutil.copytree(backup, cluster.data(1))
        await cluster.start(1, BROKER)
        await logged(caplog, "has metadata that the cluster lacks: topic empty.")


@pytest.mark.slow
async def test_serving_broker_sets_aside_what_another_log_lacks_and_gets_it_back(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with cluster_in(tmp_path / "first") as cluster:
        async with trio.open_nursery() as nursery:
            other = Cluster(tmp_path / "second", nursery, [1], is_dynamic=False)
            other.cluster_id, other.settings = cluster.cluster_id, {1: {"internal.metadata.log.segment.bytes": "1000"}}
            await other.start(1, OTHER_BROKER)
            for number in range(16):
                await other.create(f"other-{number}", OTHER_BROKER)
            trim(other)
            await other.stop()
        await cluster.stop(1)
        shutil.rmtree(cluster.data(1))
        other.data(1).rename(cluster.data(1))
        await cluster.start(1)
        message = await logged(caplog, "has metadata that the cluster lacks: topic kept.")
        await run_tasks_until(lambda: not (cluster.data(BROKER) / "kept-0").exists())
        [copy], [stray] = copies(cluster), cluster.data(BROKER).glob("kept-*-stray")
        assert str(copy) in describe_saved_metadata(cluster.metadata(BROKER))
        assert await cluster.runs[BROKER].node.why._saved_copies() == [], "it is only a note, like the strays"
        image = cluster.runs[BROKER].node.image
        assert str(stray) in describe_strays([str(cluster.data(BROKER))], image, BROKER, cluster.metadata(BROKER))

        await cluster.stop()
        moved = cluster.move_away(cluster.metadata(BROKER))
        shutil.unpack_archive(moved / Path(find(r"^(\S+) has metadata", message)).name, cluster.metadata(BROKER))
        stray.rename(stray.with_name("kept-0"))
        cluster.copy_to_controllers(message)
        await cluster.start(1, BROKER)
        await cluster.check_records()
