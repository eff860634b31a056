"""A node has only a snapshot, whose time is not in the leader's log. Sound data of release 0.8.1 can look so."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path

import pytest

from pykbroker.broker.raft.metadata_fetch import fetch
from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.quorum.leader_state import LeaderState
from pykbroker.broker.raft.quorum.origin import Probe, SplitCluster
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.broker.raft.snapshots.snapshot_fetch import fetch_snapshot
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.fetch import SnapshotId as WireSnapshotId
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.protocol.persisted.metadata.access_control_entry_record import AccessControlEntryRecord
from pykbroker.protocol.persisted.metadata.register_broker_record import RegisterBrokerRecord
from pykbroker.protocol.persisted.metadata.register_controller_record import RegisterControllerRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from pykbroker.record.builder import SimpleRecord, build_batch
from tests.broker.raft.test_metadata_log import lead
from tests.broker.raft.test_observer import A, ObserverNode, batch, fetched
from tests.support.metadata_logs import NOW, PARTITION, config, latest, open_log, setting

FIRST, SECOND, OTHER = (TopicRecord(name=name, topic_id=Uuid(name.encode() * 16)) for name in "abc")
RECORDS = [FIRST, setting("s"), SECOND, setting("t"), setting("u")]  # at the offsets 1 to 5
OWN = SnapshotId(5, 3)


def write_snapshot(directory: Path, snapshot_id: SnapshotId, records: Sequence[Message], timestamp: int) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    values = [frame_record(record, latest(record)) for record in records]
    snapshot.write(str(directory / snapshot_id.file_name), values, epoch=3, timestamp=timestamp, now_ms=NOW)


@pytest.fixture
def leader(tmp_path: Path) -> Iterator[MetadataLog]:
    with closing(open_log(tmp_path / "leader")) as log:
        lead(log, 3)
        for record in RECORDS:
            log.append([record], latest)
        lead(log, 5)
        log.sync()
        yield log


def trim(leader: MetadataLog, start: int, newest: int) -> None:
    """Makes the log begin at `start`, with snapshots there and at `newest`."""
    for end in {start, newest} - {0}:
        write_snapshot(Path(leader.directory), SnapshotId(end, 3), RECORDS[: end - 1], NOW)
        leader.snapshot_written(SnapshotId(end, 3))
    leader.stored.increment_log_start_offset(start)


def node_with(tmp_path: Path, records: Sequence[Message]) -> ObserverNode:
    write_snapshot(tmp_path / "node" / PARTITION, OWN, records, NOW + 1)
    small = config(controller_quorum_fetch_max_bytes=1, controller_quorum_fetch_snapshot_max_bytes=100)
    return ObserverNode(tmp_path / "node", checks_origin=True, config=small)


def follow(node: ObserverNode, log: MetadataLog) -> None:
    state = LeaderState(log, 100, "c", {})
    leader = state.leader("CONTROLLER", A)
    for _ in range(30):
        request = node.ask()
        if request.api_key == ApiKey.FETCH:
            response = fetch(state, leader, request.message, 18, NOW).response
        else:
            response = fetch_snapshot(state, leader, request.message, 1)
        node.observer.on_response(request, response, node.now)
    node.loader.catch_up()


def files_of(node: ObserverNode) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in Path(node.log.directory).iterdir()}


@pytest.mark.parametrize(("start", "newest"), [(0, 0), (0, 6), (2, 2), (2, 5), (2, 6)])
def test_a_snapshot_of_the_leaders_log_is_continued(tmp_path: Path, leader: MetadataLog, start, newest) -> None:
    trim(leader, start, newest)
    node = node_with(tmp_path, RECORDS[:4])
    with closing(node.log):
        follow(node, leader)
        assert (node.log.high_watermark, node.settings()) == (7, ["s", "t", "u"])
        assert ("a" in node.image.topics, "b" in node.image.topics) == (True, True)


@pytest.mark.parametrize(("start", "newest"), [(0, 0), (0, 6), (2, 2), (2, 5)])
def test_a_snapshot_of_another_log_stops_the_node(tmp_path: Path, leader: MetadataLog, start, newest) -> None:
    trim(leader, start, newest)
    node = node_with(tmp_path, [FIRST, OTHER])
    with closing(node.log):
        before = files_of(node)
        with pytest.raises(SplitCluster, match=r"node 100, has another origin.*keeps its data"):
            follow(node, leader)
        assert files_of(node) == before


@pytest.mark.parametrize(
    "record",
    [
        RegisterBrokerRecord(broker_id=2, incarnation_id=OTHER.topic_id),
        RegisterControllerRecord(controller_id=100, incarnation_id=OTHER.topic_id),
        AccessControlEntryRecord(id=OTHER.topic_id),
    ],
)
def test_logs_with_the_same_topics_differ_in_other_ids(tmp_path: Path, leader: MetadataLog, record: Message) -> None:
    node = node_with(tmp_path, [FIRST, SECOND, record])
    with closing(node.log), pytest.raises(SplitCluster, match="another origin"):
        follow(node, leader)


@pytest.mark.parametrize("is_same_log", [True, False])
def test_a_later_batch_of_another_epoch_decides_nothing(tmp_path: Path, leader: MetadataLog, is_same_log: bool) -> None:
    node = node_with(tmp_path, RECORDS[:4] if is_same_log else [OTHER])
    with closing(node.log):
        node.log.append_as_follower(bytearray(batch(5, "uncommitted", epoch=4)), 4)
        if is_same_log:
            follow(node, leader)
            assert node.settings() == ["s", "t", "u"]
        else:
            with pytest.raises(SplitCluster, match="another origin"):
                follow(node, leader)


def test_a_newer_snapshot_of_the_leader_replaces_the_metadata_whole(tmp_path: Path, leader: MetadataLog) -> None:
    trim(leader, 2, 6)
    node = node_with(tmp_path, [OTHER])
    with closing(node.log):
        follow(node, leader)
        assert [name in node.image.topics for name in "abc"] == [True, True, False]
        assert len(list(Path(node.log.directory).glob("saved-*.zip"))) == 1


def test_the_search_asks_kafka_for_its_log_start_with_the_snapshots_epoch(tmp_path: Path, leader: MetadataLog) -> None:
    trim(leader, 2, 2)
    state = LeaderState(leader, 100, "c", {})
    node = node_with(tmp_path, RECORDS[:4])
    with closing(node.log):
        last = build_batch([SimpleRecord(None, b"", (), NOW)], base_offset=4, leader_epoch=3)
        to_snapshot = fetched(snapshot_id=WireSnapshotId(2, 3), log_start_offset=2, epoch=5)
        node.answer(fetched(last, log_start_offset=2, epoch=5))
        node.answer(to_snapshot)
        while (request := node.ask()).api_key == ApiKey.FETCH_SNAPSHOT:
            node.answer(fetch_snapshot(state, state.leader("CONTROLLER", A), request.message, 1))
        assert node.answer(to_snapshot).probe == Probe(2)
        assert node.ask().probe == Probe(2, 3)
