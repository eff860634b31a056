"""Tests the observer with recorded responses of Kafka controllers, and with hand-made ones for rare cases."""

import random
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.raft.control import Quorum
from pykbroker.broker.raft.metadata_loader import MetadataLoader
from pykbroker.broker.raft.opening import open_observer_log
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.observer import Observer, RaftRequest, WrongCluster
from pykbroker.broker.raft.replicated_log import MetadataLost, ReplicatedLog
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId, render
from pykbroker.clock import ManualClock
from pykbroker.ids import METADATA_TOPIC_ID, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages import fetch_snapshot
from pykbroker.protocol.messages.fetch import (
    EpochEndOffset,
    FetchableTopicResponse,
    FetchPartition,
    FetchRequest,
    FetchResponse,
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionData,
)
from pykbroker.protocol.messages.fetch import SnapshotId as WireSnapshotId
from pykbroker.protocol.metadata_records import frame_record, parse_record
from pykbroker.record.batch import iterate_batches
from pykbroker.record.builder import SimpleRecord, build_batch
from pykbroker.record.reader import iterate_records
from tests.broker.raft.conversations import Exchange, exchanges
from tests.support.metadata_logs import config, latest, setting

A, B, C = ("a", 1), ("b", 2), ("c", 3)
DIRECTORY = Uuid(b"d" * 16)
NOW = 1000.0
# In the dynamic quorum recording, broker 2 opens these connections after a restart (graceful, then killed).
RESTARTS = {10, 13}


def open_log(folder: Path) -> ReplicatedLog:
    folder.mkdir(exist_ok=True)
    return open_observer_log(str(folder), files=Files(), clock=ManualClock(), config=config())


class ObserverNode:
    """An observer with its log and its published metadata image."""

    def __init__(self, folder: Path, voters: Any = None, bootstrap: Any = (), **fields: Any) -> None:
        self.folder = folder
        self.log = open_log(folder)
        values = {"node_id": 2, "cluster_id": "c", "directory_id": DIRECTORY, **fields}
        voters = {100: A} if voters is None and not bootstrap else voters or {}
        values.setdefault("config", config())
        self.observer = Observer(voters=voters, bootstrap=bootstrap, log=self.log, rng=random.Random(1), **values)
        self.publisher = MetadataPublisher(values["cluster_id"])
        self.loader = MetadataLoader(self.log, self.publisher)
        self.now = NOW

    @property
    def image(self) -> MetadataImage:
        return self.publisher.image

    def ask(self) -> RaftRequest:
        self.now = max(self.now, self.observer.next_deadline())
        request = self.observer.next_request(self.now)
        assert request is not None
        return request

    def answer(self, response: Message) -> RaftRequest:
        """Delivers `response` for the next request, and returns that request."""
        request = self.ask()
        self.observer.on_response(request, response, self.now)
        self.loader.catch_up()
        return request

    def fail(self) -> RaftRequest:
        request = self.ask()
        self.observer.on_failure(request, "closed", self.now)
        return request

    def settings(self) -> list[str]:
        return sorted(name for values in self.image.configs.resources.values() for name in values)


def partition_of(request: RaftRequest) -> FetchPartition:
    assert isinstance(request.message, FetchRequest)
    return request.message.topics[0].partitions[0]


def batch(offset: int, *names: str, epoch: int = 1) -> bytes:
    entries = [SimpleRecord(None, frame_record(record, latest(record)), (), 5) for record in map(setting, names)]
    return bytes(build_batch(entries, base_offset=offset, leader_epoch=epoch))


def fetched(
    *batches: bytes, high_watermark: int = 0, error: int = 0, epoch: int = 1, leader: int = 100, **fields: Any
) -> FetchResponse:
    nodes = fields.pop("nodes", [NodeEndpoint(100, *A, None)])
    row = PartitionData(
        error_code=error,
        high_watermark=high_watermark,
        current_leader=LeaderIdAndEpoch(leader, epoch),
        records=b"".join(batches),
        **fields,
    )
    topic = FetchableTopicResponse(topic_id=METADATA_TOPIC_ID, partitions=[row])
    return FetchResponse(responses=[topic], node_endpoints=nodes)


# Recorded conversations


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "client", "count"),
    [
        ("kraft-controller-static", "raft-client-1", 813),
        ("kraft-controller-dynamic", "raft-client-1", 431),
        ("kraft-controller-dynamic", "raft-client-2", 346),
        ("kraft-4.4-controller", "raft-client-1", 30),
        ("kraft-4.4-controller", "raft-client-2", 29),
    ],
)
def test_observer_sends_the_same_requests_as_a_kafka_broker(tmp_path: Path, name: str, client: str, count: int) -> None:
    recorded = [each for each in exchanges(name, client) if each.api_key == ApiKey.FETCH]
    assert len(recorded) == count
    node = started(tmp_path / "data", client, recorded[0])
    seen: set[int] = set()
    for each in recorded:
        if each.connection in RESTARTS - seen and client == "raft-client-2":
            node.log.close()
            node = started(tmp_path / "data", client, recorded[0])
            node.observer.leader = (each.response.node_endpoints[0].host, each.response.node_endpoints[0].port)
        seen.add(each.connection)
        node.now = each.time
        request = node.observer.next_request(each.time)
        assert request is not None
        assert request.message == each.request
        node.observer.on_response(request, each.response, each.time)
        node.loader.catch_up()
    assert node.loader.is_current
    served = b"".join(records_of(each) for each in recorded)
    assert node.image == replayed(node.image.cluster_id, served)
    written = (tmp_path / "data" / "__cluster_metadata-0" / f"{0:020}.log").read_bytes()
    assert written == without_repetition(served)
    node.log.close()


def started(folder: Path, client: str, first: Exchange) -> ObserverNode:
    assert isinstance(first.request, FetchRequest)
    directory = first.request.topics[0].partitions[0].replica_directory_id
    return ObserverNode(folder, node_id=int(client[-1]), cluster_id=first.request.cluster_id, directory_id=directory)


def records_of(exchange: Exchange) -> bytes:
    assert isinstance(exchange.response, FetchResponse)
    return bytes(exchange.response.responses[0].partitions[0].records or b"")


def without_repetition(served: bytes) -> bytes:
    """Asserts that no batch was served twice, as it would be if a killed broker had lost part of its log."""
    offsets = [header.base_offset for header, _ in iterate_batches(served)]
    assert offsets == sorted(set(offsets))
    return served


def replayed(cluster_id: str, served: bytes) -> MetadataImage:
    delta, last = MetadataDelta(MetadataImage.empty(cluster_id)), (-1, -1)
    for header, position in iterate_batches(served):
        last = header.last_offset, header.partition_leader_epoch
        if not header.is_control:
            for record in iterate_records(served, position):
                delta.replay(parse_record(record.value or b"")[0])
    return delta.apply(*last)


# Leader discovery


def test_leader_is_learned_from_the_first_response(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, bootstrap=[B])
    request = node.answer(fetched(error=ErrorCode.FENCED_LEADER_EPOCH, epoch=7))
    assert (request.where, partition_of(request).current_leader_epoch) == (B, 0)
    assert (node.observer.leader, node.observer.next_deadline()) == (A, node.now)
    request = node.ask()
    assert (request.where, partition_of(request).current_leader_epoch) == (A, 7)
    assert not node.observer.is_accepted


def test_address_of_a_static_voter_comes_from_the_config(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, voters={100: A, 101: B})
    node.answer(fetched(error=ErrorCode.NOT_LEADER_OR_FOLLOWER, epoch=3, leader=101, nodes=[]))
    assert node.observer.leader == B


@pytest.mark.parametrize(("kraft_version", "expected"), [(0, B), (1, A)])
def test_only_a_dynamic_quorum_overrides_a_configured_address(
    tmp_path: Path, kraft_version: int, expected: tuple[str, int]
) -> None:
    node = ObserverNode(tmp_path, voters={100: B})
    node.log.quorum = Quorum(kraft_version)
    node.answer(fetched(error=ErrorCode.FENCED_LEADER_EPOCH, epoch=7))
    assert node.observer.leader == expected
    node.answer(fetched(epoch=7))
    assert node.ask().where == expected


def test_leader_and_epoch_are_persisted_and_restored(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(error=ErrorCode.FENCED_LEADER_EPOCH, epoch=7))
    assert quorum_state.read(node.log.directory) is None, "the broker may still reject this leader"
    node.answer(fetched(epoch=7))
    text = (tmp_path / "__cluster_metadata-0" / "quorum-state").read_text()
    assert text == (
        '{"clusterId":"","leaderId":100,"leaderEpoch":7,"votedId":-1,"appliedOffset":0,'
        '"currentVoters":[{"voterId":100}],"data_version":0}'
    )
    assert partition_of(ObserverNode(tmp_path).ask()).current_leader_epoch == 7


def test_a_dynamic_quorum_has_no_voters_in_the_file(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, bootstrap=[A])
    node.log.quorum = Quorum(1)
    node.answer(fetched(error=ErrorCode.FENCED_LEADER_EPOCH, epoch=7))
    node.answer(fetched(epoch=7))
    assert quorum_state.read(node.log.directory) == quorum_state.QuorumState(100, 7, version=1)


def test_all_voters_are_tried_while_there_is_no_leader(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, voters={100: A, 101: B, 102: C})
    node.answer(fetched(error=ErrorCode.NOT_LEADER_OR_FOLLOWER, epoch=4, leader=-1))
    assert node.observer.leader is None
    asked = {node.fail().where for _ in range(3)}
    assert asked == {A, B, C}


def test_response_from_an_older_epoch_is_ignored(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, voters={100: A, 101: B})
    node.answer(fetched(error=ErrorCode.FENCED_LEADER_EPOCH, epoch=7))
    node.answer(fetched(error=ErrorCode.UNKNOWN_LEADER_EPOCH, epoch=6, leader=101))
    assert (node.observer.leader, node.observer.epoch) == (A, 7)
    assert node.observer.next_deadline() > node.now
    node.answer(fetched(batch(0, "x", epoch=6), high_watermark=1, epoch=6))
    assert node.log.end_offset == 0, "records of a deposed leader were taken"


def test_on_leader_is_called_when_the_leader_changes(tmp_path: Path) -> None:
    node, calls = ObserverNode(tmp_path), []
    node.observer.on_leader = lambda: calls.append(node.observer.leader)
    node.answer(fetched(error=ErrorCode.FENCED_LEADER_EPOCH, epoch=7))
    node.answer(fetched(epoch=7))
    node.answer(fetched(error=ErrorCode.NOT_LEADER_OR_FOLLOWER, epoch=8, leader=101, nodes=[NodeEndpoint(101, *B)]))
    assert calls == [A, B]


# Failures


def test_failures_alternate_between_the_leader_and_another_voter(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, voters={100: A, 101: B})
    node.answer(fetched(high_watermark=0))
    assert node.observer.leader == A
    assert [node.fail().where for _ in range(4)] == [A, B, A, B]


def test_backoff_grows_to_a_limit_and_resets_after_a_response(tmp_path: Path) -> None:
    node, pauses = ObserverNode(tmp_path), []
    for _ in range(9):
        node.fail()
        pauses.append(round(node.observer.next_deadline() - node.now, 3))
    assert pauses == [0.02, 0.04, 0.08, 0.16, 0.25, 0.25, 0.25, 0.25, 0.25]
    assert node.observer.next_request(node.now) is None
    node.answer(fetched())
    assert node.observer.next_deadline() == node.now
    node.fail()
    assert node.observer.next_deadline() == pytest.approx(node.now + 0.02)


def test_long_outage_and_its_end_are_each_logged_once(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    node = ObserverNode(tmp_path)
    for _ in range(20):
        node.fail()
    assert caplog.text.count("No controller has responded for") == 1
    node.answer(fetched())
    assert caplog.text.count("The controllers are responding again") == 1


@pytest.mark.parametrize("error", [ErrorCode.INVALID_REQUEST, ErrorCode.UNKNOWN_SERVER_ERROR])
def test_error_response_is_recorded_and_retried(tmp_path: Path, error: ErrorCode) -> None:
    node = ObserverNode(tmp_path)
    node.answer(FetchResponse(error_code=error))
    assert (node.observer.last_failure, node.observer.next_deadline() > node.now) == (
        f"a:1: the controller returned {error.name}",
        True,
    )
    node.answer(fetched(error=error))
    assert node.observer.last_failure == f"a:1: Fetch returned {error.name}"
    node.answer(FetchResponse())
    assert node.observer.last_failure == "a:1: the response lacks the metadata partition"


def test_wrong_cluster_id_at_startup_is_fatal(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    with pytest.raises(WrongCluster, match=r"controller at a:1 belongs to another cluster .* cluster\.id is c\."):
        node.answer(FetchResponse(error_code=ErrorCode.INCONSISTENT_CLUSTER_ID))


def test_wrong_cluster_id_after_joining_is_retried(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched())
    node.answer(FetchResponse(error_code=ErrorCode.INCONSISTENT_CLUSTER_ID))
    assert "INCONSISTENT_CLUSTER_ID" in node.observer.last_failure


def test_a_damaged_batch_is_fetched_again(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    damaged = bytearray(batch(0, "x"))
    damaged[-1] ^= 1
    node.answer(fetched(bytes(damaged), high_watermark=1))
    assert (node.log.end_offset, node.image.offset) == (0, -1)
    assert "corrupt" in node.observer.last_failure
    node.answer(fetched(batch(0, "x"), high_watermark=1))
    assert node.settings() == ["x"]


def test_duplicate_batch_is_a_retriable_failure(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(batch(0, "x"), high_watermark=1))
    node.answer(fetched(batch(0, "x"), high_watermark=1))
    assert "Unexpected offset" in node.observer.last_failure
    node.answer(fetched(batch(1, "y"), high_watermark=2))
    assert node.settings() == ["x", "y"]


# Records


def test_only_records_below_the_high_watermark_are_published(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(batch(0, "a"), batch(1, "b"), high_watermark=1))
    assert (node.settings(), node.log.end_offset, node.loader.is_current) == (["a"], 2, True)
    request = node.answer(fetched(high_watermark=2))
    assert (partition_of(request).fetch_offset, partition_of(request).high_watermark) == (2, 1)
    assert node.settings() == ["a", "b"]


def test_nothing_is_published_after_a_restart_until_the_leader_responds(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(batch(0, "a"), batch(1, "b"), high_watermark=1))
    node.log.close()
    node = ObserverNode(tmp_path)
    partition = partition_of(node.ask())
    assert (partition.fetch_offset, partition.last_fetched_epoch, partition.high_watermark) == (2, 1, -1)
    assert not node.loader.catch_up()
    node.answer(fetched(high_watermark=1))
    assert node.settings() == ["a"]


def test_diverging_epoch_truncates_uncommitted_records(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(batch(0, "a"), batch(1, "b"), batch(2, "c"), high_watermark=1))
    node.answer(fetched(epoch=2, diverging_epoch=EpochEndOffset(epoch=1, end_offset=2)))
    assert node.log.end_offset == 2
    node.answer(fetched(batch(2, "d", epoch=2), high_watermark=3, epoch=2))
    assert node.settings() == ["a", "b", "d"]


def test_committed_metadata_is_never_truncated(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(batch(0, "a"), batch(1, "b"), high_watermark=2))
    with pytest.raises(
        MetadataLost, match=r"ends at offset 1, this node has committed metadata up to 2.*__cluster_met"
    ):
        node.answer(fetched(epoch=2, diverging_epoch=EpochEndOffset(epoch=1, end_offset=1)))
    assert node.log.end_offset == 2


# Snapshots

WANTED = WireSnapshotId(end_offset=40, epoch=3)
SNAPSHOT = b"".join(render([frame_record(setting(name), 0) for name in ("s", "t")], epoch=3, timestamp=9, now_ms=9))


def piece(
    position: int, data: bytes, size: int = len(SNAPSHOT), error: int = 0
) -> fetch_snapshot.FetchSnapshotResponse:
    row = fetch_snapshot.FetchSnapshotResponsePartitionSnapshot(
        error_code=error,
        snapshot_id=fetch_snapshot.SnapshotId(40, 3),
        current_leader=fetch_snapshot.LeaderIdAndEpoch(100, 3),
        size=size,
        position=position,
        unaligned_records=data,
    )
    topic = fetch_snapshot.FetchSnapshotResponseTopicSnapshot("__cluster_metadata", [row])
    return fetch_snapshot.FetchSnapshotResponse(topics=[topic])


def test_snapshot_is_fetched_in_chunks_and_the_log_continues_after_it(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(epoch=3, high_watermark=41, snapshot_id=WANTED))
    request = node.answer(piece(0, SNAPSHOT[:100]))
    assert request.api_key == ApiKey.FETCH_SNAPSHOT
    message = request.message
    assert isinstance(message, fetch_snapshot.FetchSnapshotRequest)
    assert (message.replica_id, message.cluster_id, message.topics[0].name) == (2, "c", "__cluster_metadata")
    assert message.topics[0].partitions[0].snapshot_id == fetch_snapshot.SnapshotId(40, 3)
    assert message.topics[0].partitions[0].replica_directory_id == DIRECTORY
    request = node.answer(piece(100, SNAPSHOT[100:]))
    assert isinstance(request.message, fetch_snapshot.FetchSnapshotRequest)
    assert request.message.topics[0].partitions[0].position == 100
    assert (node.settings(), node.image.offset, node.image.epoch) == (["s", "t"], 39, 3)
    partition = partition_of(node.ask())
    assert (partition.fetch_offset, partition.last_fetched_epoch) == (40, 3)
    assert node.log.latest_snapshot() == SnapshotId(40, 3)
    path = Path(node.log.snapshot_path(SnapshotId(40, 3)))
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (SNAPSHOT, 0o400)
    node.answer(fetched(batch(40, "u", epoch=3), epoch=3, high_watermark=41))
    assert node.settings() == ["s", "t", "u"]


def test_snapshot_replaces_the_current_image(tmp_path: Path) -> None:
    node, recorded = ObserverNode(tmp_path), []
    node.answer(fetched(batch(0, "a"), high_watermark=1))

    class Listener:
        def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
            recorded.append((delta.base.offset, image.offset, sorted(delta.changed_configs)))

    node.publisher.subscribe(Listener())
    node.answer(fetched(epoch=3, high_watermark=41, snapshot_id=WANTED))
    node.answer(piece(0, SNAPSHOT))
    assert node.settings() == ["s", "t"]
    assert recorded[1:] == [(0, 39, [(2, "t")])]


def test_a_restart_begins_with_the_snapshot(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(epoch=3, high_watermark=41, snapshot_id=WANTED))
    node.answer(piece(0, SNAPSHOT))
    node.log.close()
    node = ObserverNode(tmp_path)
    partition = partition_of(node.ask())
    assert (partition.fetch_offset, partition.last_fetched_epoch) == (40, 3)
    assert node.loader.catch_up()
    assert (node.settings(), node.image.offset) == (["s", "t"], 39)


@pytest.mark.parametrize(
    "wrong",
    [
        fetch_snapshot.FetchSnapshotResponse(error_code=-1),
        piece(0, b"", error=ErrorCode.SNAPSHOT_NOT_FOUND),
        piece(7, SNAPSHOT),
        piece(0, b""),
        piece(0, SNAPSHOT, size=10),
        piece(0, SNAPSHOT[:-1], size=len(SNAPSHOT) - 1),
    ],
    ids=["top-level -1", "not found", "another position", "nothing", "more than its size", "no footer"],
)
def test_failed_snapshot_download_starts_over(tmp_path: Path, wrong: Message) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(epoch=3, high_watermark=41, snapshot_id=WANTED))
    node.answer(wrong)
    assert node.log.end_offset == 0
    assert not [name for name in (tmp_path / "__cluster_metadata-0").iterdir() if ".checkpoint" in name.name]
    assert node.ask().api_key == ApiKey.FETCH
    node.answer(fetched(epoch=3, high_watermark=41, snapshot_id=WANTED))
    node.answer(piece(0, SNAPSHOT))
    assert node.settings() == ["s", "t"]


def test_snapshot_download_resumes_after_a_lost_connection(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path)
    node.answer(fetched(epoch=3, high_watermark=41, snapshot_id=WANTED))
    node.answer(piece(0, SNAPSHOT[:100]))
    assert node.fail().api_key == ApiKey.FETCH_SNAPSHOT
    assert node.answer(fetched(epoch=3, high_watermark=41, snapshot_id=WANTED)).api_key == ApiKey.FETCH
    node.answer(piece(100, SNAPSHOT[100:]))
    assert node.settings() == ["s", "t"]


def test_a_majority_with_an_older_epoch_is_reported_as_lost_data(tmp_path: Path) -> None:
    node = ObserverNode(tmp_path, voters={100: A, 101: B, 102: C})
    node.answer(fetched(batch(0, "a", epoch=3), epoch=3, high_watermark=1))
    asked = set()
    while len(asked) < 2:
        assert not node.observer.view(node.now).misconfigured
        asked.add(node.answer(fetched(error=ErrorCode.UNKNOWN_LEADER_EPOCH, epoch=1)).where)
    assert "they have lost their data" in node.observer.view(node.now).misconfigured[0]
    node.answer(fetched(epoch=3, high_watermark=1))
    assert not node.observer.view(node.now).misconfigured
