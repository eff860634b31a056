"""A restarted broker meets a leader whose log may have another origin. The simulation covers the voters."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.origin import SplitCluster
from pykbroker.broker.raft.replicated_log import MetadataLost
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import EpochEndOffset, FetchResponse, SnapshotId
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.record.builder import SimpleRecord, build_batch
from tests.broker.raft.test_observer import SNAPSHOT, WANTED, ObserverNode, batch, fetched, partition_of, piece
from tests.support.metadata_logs import config

COMMITTED = batch(1, "b", epoch=2)


@pytest.fixture
def node(tmp_path: Path) -> Iterator[ObserverNode]:
    before = ObserverNode(tmp_path)
    before.answer(fetched(batch(0, "a"), COMMITTED, batch(2, "c", epoch=2), batch(3, "d", epoch=3), epoch=4))
    before.log.close()
    node = ObserverNode(tmp_path, checks_origin=True)
    yield node
    node.log.close()


def test_probe_is_sent_at_the_start_and_after_a_failure(node: ObserverNode) -> None:
    assert partition_of(node.answer(fetched(COMMITTED, epoch=4))).fetch_offset == 1
    node.answer(fetched(diverging_epoch=EpochEndOffset(2, 2), epoch=4))
    assert partition_of(node.fail()).fetch_offset == 2
    assert node.ask().probe


@pytest.mark.parametrize(
    "response",
    [
        fetched(batch(1, "other", epoch=2), epoch=4),
        fetched(batch(1, "b", epoch=9), epoch=9),
        fetched(high_watermark=1, epoch=4),
        fetched(snapshot_id=SnapshotId(50, 1), epoch=4),
        fetched(diverging_epoch=EpochEndOffset(4, 0), high_watermark=-1, epoch=4),
    ],
)
def test_leader_without_the_committed_batch_is_fatal(node: ObserverNode, response: FetchResponse) -> None:
    with pytest.raises(SplitCluster, match="another origin"):
        node.answer(response)
    assert node.log.end_offset == 4
    assert quorum_state.read(node.log.directory).leader_epoch == 3


def test_leader_that_has_not_committed_is_probed_again(node: ObserverNode) -> None:
    node.answer(fetched(high_watermark=-1, epoch=4))
    assert not node.answer(fetched(batch(4, "e", epoch=4), high_watermark=5, epoch=4)).probe
    assert (node.log.end_offset, node.ask().probe.offset) == (4, 1)


def test_uncommitted_log_with_another_first_batch_is_not_continued(tmp_path: Path) -> None:
    """The leader has this node's last epoch too, so an ordinary fetch would find no divergence."""
    before = ObserverNode(tmp_path)
    before.answer(fetched(batch(0, "a", epoch=2), batch(1, "b", epoch=3), epoch=3, high_watermark=0))
    before.log.close()
    node = ObserverNode(tmp_path, checks_origin=True)
    assert node.answer(fetched(batch(0, "other", epoch=1), epoch=3)).probe
    assert partition_of(node.ask()).fetch_offset == 0
    node.log.close()


def test_two_leaders_in_one_epoch_are_fatal(node: ObserverNode) -> None:
    node.answer(fetched(COMMITTED, epoch=4))
    with pytest.raises(SplitCluster, match="two leaders in epoch 4, nodes 100 and 101"):
        node.answer(fetched(error=ErrorCode.NOT_LEADER_OR_FOLLOWER, epoch=4, leader=101))


def test_metadata_that_cannot_be_compared_is_saved_and_can_be_restored(node: ObserverNode, tmp_path: Path) -> None:
    node.answer(fetched(snapshot_id=SnapshotId(50, 2), log_start_offset=50, epoch=4))
    assert not node.ask().probe
    [archive] = Path(node.log.directory).glob("saved-*.zip")
    shutil.unpack_archive(archive, tmp_path / "restored" / archive.parent.relative_to(tmp_path))
    restored = ObserverNode(tmp_path / "restored")
    assert (restored.log.end_offset, restored.log.known_commit()) == (4, (2, 2))
    assert restored.log.read_uncommitted(0, 10_000) == node.log.read_uncommitted(0, 10_000)
    restored.log.close()


@pytest.mark.parametrize("is_stored", [True, False])
def test_a_stored_partition_proves_that_its_metadata_was_committed(tmp_path: Path, is_stored: bool) -> None:
    topic_id = Uuid.random()
    (tmp_path / "t-0").mkdir()
    (tmp_path / "t-0/0.log").write_bytes(b"records")
    (tmp_path / "t-0/partition.metadata").write_text(
        f"version: 0\ntopic_id: {topic_id if is_stored else Uuid.random()}"
    )
    record = SimpleRecord(None, frame_record(PartitionRecord(topic_id=topic_id, partition_id=0), 0), (), 5)
    node = ObserverNode(tmp_path, checks_origin=True, config=config(log_dirs=[str(tmp_path)]))
    node.answer(fetched(batch(0, "a"), bytes(build_batch([record], base_offset=1, leader_epoch=1))))
    node.answer(fetched(error=ErrorCode.FENCED_LEADER_EPOCH, epoch=7))
    node.answer(fetched(batch(0, "a"), epoch=7))
    diverging = fetched(diverging_epoch=EpochEndOffset(1, 1), epoch=7)
    if is_stored:
        with pytest.raises(MetadataLost, match=r"lost committed metadata.*t-0"):
            node.answer(diverging)
        assert quorum_state.read(node.log.directory).leader_epoch == 1, "the right log's leader would reject epoch 7"
    else:
        node.answer(diverging)
    assert node.log.end_offset == (2 if is_stored else 1)
    node.log.close()


def copies_of(node: ObserverNode) -> list[Path]:
    return list(Path(node.log.directory).glob("saved-*.zip"))


def test_log_that_ends_inside_another_log_of_the_same_epoch_is_fatal(node: ObserverNode) -> None:
    node.answer(fetched(snapshot_id=SnapshotId(50, 3), log_start_offset=3, epoch=4))
    with pytest.raises(SplitCluster, match=r"another origin.*offset 3"):
        node.answer(fetched(batch(3, "other", epoch=3), epoch=4))
    assert node.log.end_offset == 4


def test_log_with_an_equal_later_batch_is_continued_without_a_copy(node: ObserverNode) -> None:
    node.answer(fetched(snapshot_id=SnapshotId(50, 3), log_start_offset=3, epoch=4))
    assert partition_of(node.answer(fetched(batch(3, "d", epoch=3), epoch=4))).fetch_offset == 3
    assert (node.ask().probe, partition_of(node.ask()).fetch_offset, copies_of(node)) == (None, 4, [])


def test_log_whose_later_batch_has_another_epoch_is_saved_and_replaced(node: ObserverNode) -> None:
    node.answer(fetched(snapshot_id=SnapshotId(50, 4), log_start_offset=3, epoch=4))
    node.answer(fetched(batch(3, "other", epoch=4), epoch=4))
    assert (node.ask().api_key, len(copies_of(node))) == (ApiKey.FETCH_SNAPSHOT, 1)


@pytest.mark.parametrize(("snapshot_end", "third_probe"), [(2, (2, 2)), (50, (3, 4))])
def test_logs_are_compared_if_kafka_sends_a_snapshot_for_its_log_start(node, snapshot_end, third_probe) -> None:
    for _ in range(2):
        node.answer(fetched(snapshot_id=SnapshotId(snapshot_end, 2), log_start_offset=2, epoch=4))
    asked = partition_of(node.ask())
    assert node.ask().probe
    assert (asked.fetch_offset, asked.last_fetched_epoch) == third_probe


def test_running_node_at_the_end_of_the_leaders_snapshot_reloads(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, checks_origin=True)
    node.answer(fetched(batch(0, *["own"] * 40, epoch=3), epoch=3, high_watermark=40))
    node.fail()
    node.answer(fetched(snapshot_id=WANTED, log_start_offset=40, epoch=3))
    node.answer(piece(0, SNAPSHOT))
    assert (node.settings(), len(copies_of(node))) == (["s", "t"], 1)
    node.answer(fetched(batch(40, "u", epoch=3), epoch=3, high_watermark=41))
    assert node.settings() == ["s", "t", "u"]
    node.log.close()


def test_node_whose_committed_batch_is_only_in_its_snapshot_compares_the_next(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, checks_origin=True)
    node.answer(fetched(snapshot_id=WANTED, epoch=3))
    node.answer(piece(0, SNAPSHOT))
    node.answer(fetched(batch(40, "own", epoch=3), epoch=3, high_watermark=40))
    node.fail()
    node.answer(fetched(batch(39, "other", epoch=3), epoch=3))
    with pytest.raises(SplitCluster, match="offset 40"):
        node.answer(fetched(batch(40, "other", epoch=3), epoch=3))
    node.log.close()


@pytest.mark.parametrize(("times", "is_confirmed"), [([9], True), ([5, 9], True), ([5], False), ([5, 12], False)])
def test_node_with_only_a_snapshot_probes_again_if_the_leader_lacks_its_time(tmp_path, times, is_confirmed) -> None:
    node = ObserverNode(tmp_path, checks_origin=True)
    node.answer(fetched(snapshot_id=WANTED, epoch=3))
    node.answer(piece(0, SNAPSHOT))
    node.fail()
    records = enumerate((SimpleRecord(None, b"", (), time) for time in times), 39)
    response = fetched(*(build_batch([record], base_offset=at, leader_epoch=3) for at, record in records), epoch=3)
    assert node.answer(response).probe
    assert (node.ask().probe is None) == is_confirmed
    node.log.close()
