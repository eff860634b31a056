"""Moving replicas between log directories: which requests are accepted, and how a move proceeds."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from pykbroker.broker.log.directory.log_copy import CopyError
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import METADATA_VERSION, FeaturesImage, MetadataImage
from pykbroker.broker.metadata.local_changes import LocalChanges
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.replica import directory_move
from pykbroker.broker.replica.directory_move import DirectoryMove, ReplicaDirectories
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.feature_levels import LATEST_PRODUCTION_METADATA_VERSION as LEVEL
from pykbroker.record.builder import build_batch
from tests.broker.controller.images import broker
from tests.broker.handlers.broker.test_fetch_waiting import Client
from tests.support.memory_replicas import NODE_ID, MemoryBroker, UnsyncedFiles, partition_image

T0 = TopicPartition("t", 0)


class TwoDirectories(MemoryBroker):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.logs.release()
        paths = [str(folder / "one"), str(folder / "two")]
        self.logs = LogManager(paths, clock=self.clock, files=UnsyncedFiles())
        self.logs.open(node_id=NODE_ID, cluster_id=None, new_cluster_id=lambda: str(Uuid.random()))
        self.logs.load(self.config_for)
        self.replicas = ReplicaManager(node_id=NODE_ID, logs=self.logs, clock=self.clock, config_for=self.config_for)
        self.changes = 0
        self.directories.on_change = self._changed
        self.one, self.two = self.logs.directories

    def _changed(self) -> None:
        self.changes += 1

    @property
    def directories(self) -> ReplicaDirectories:
        return self.replicas.directories

    def error_code_of(self, tp: TopicPartition, path: str) -> int:
        with pytest.raises(KafkaError) as caught:
            self.directories.alter(tp, path)
        return caught.value.code

    def started(self) -> DirectoryMove:
        """Starts moving t-0 to the second directory, and returns the move."""
        self.directories.alter(T0, self.two.path)
        move = self.directories.moves[T0]
        self.directories.start(move)
        return move

    def futures(self) -> list[str]:
        return [name for name in os.listdir(self.two.path) if name.endswith("-future")]

    def metadata(self, version: int = LEVEL, *, is_registered: bool = True) -> MetadataImage:
        directories = (self.one.id, self.two.id) if is_registered else ()
        return MetadataImage.empty()._replace(
            topics=self.image.topics,
            features=FeaturesImage({METADATA_VERSION: version}),
            brokers={NODE_ID: broker(NODE_ID, directories=directories)},
        )


@pytest.fixture
def stand(tmp_path: Path) -> Iterator[TwoDirectories]:
    stand = TwoDirectories(tmp_path)
    stand.create("t")
    assert stand.logs.directory_of(T0) is stand.one
    yield stand
    stand.close()


def batch() -> bytearray:
    return build_batch([(b"k", b"v", [], 1_700_000_000_000)])


def test_moving_to_the_current_directory_does_nothing(stand: TwoDirectories) -> None:
    stand.directories.alter(T0, stand.one.path)
    assert (stand.directories.moves, stand.changes) == ({}, 0)


def test_a_completed_move_keeps_all_records(stand: TwoDirectories) -> None:
    partition = stand.partition("t")
    partition.append(batch(), -1, stand.clock.wall_ms())
    move = stand.started()
    assert (stand.directories.next_move(), stand.changes) == (move, 1)
    assert stand.directories.is_wanted(move)
    partition.append(batch(), -1, stand.clock.wall_ms())
    assert move.copy is not None
    assert move.copy.next_round() is None
    stand.directories.finish(move)
    assert stand.logs.directory_of(T0) is stand.two
    assert partition.log is stand.logs.get(T0)
    assert (partition.log.log_end_offset, partition.log.high_watermark) == (2, 2)
    assert (stand.directories.next_move(), stand.futures()) == (None, [])
    partition.append(batch(), -1, stand.clock.wall_ms())
    assert partition.log.high_watermark == 3


def test_a_completed_move_wakes_the_partitions_waiters(stand: TwoDirectories) -> None:
    class Waiter:
        woken = 0

        def on_append(self, partition: object, size: int) -> None:
            raise AssertionError

        def on_change(self) -> None:
            self.woken += 1

    waiter = Waiter()
    stand.partition("t").waiters.add(waiter)
    move = stand.started()
    assert move.copy is not None
    assert move.copy.next_round() is None
    stand.directories.finish(move)
    assert waiter.woken == 1


@pytest.mark.parametrize("has_session", [False, True])
async def test_a_consumer_that_waits_during_a_move_gets_the_next_record(
    stand: TwoDirectories, autojump_clock: MockClock, has_session: bool
) -> None:
    """The consumer's partition is idle, and an append to the new log cannot release the old log's idle readers."""
    consumer = Client(stand, stand.partition("t").topic_id)
    await consumer.fetch(max_wait_ms=0, session_epoch=0 if has_session else -1)
    session = {"session_id": consumer.response.session_id, "session_epoch": 1} if has_session else {}
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: consumer.fetch(**session))
        await wait_all_tasks_blocked()
        assert stand.partition("t").log.idle_readers
        move = stand.started()
        assert move.copy.next_round() is None
        stand.directories.finish(move)
        await wait_all_tasks_blocked()
        stand.partition("t").append(batch(), -1, stand.clock.wall_ms())
    assert (consumer.at, len(consumer.row.records)) == (0, len(batch()))


def test_repeating_the_request_keeps_the_move(stand: TwoDirectories) -> None:
    move = stand.started()
    stand.directories.alter(T0, stand.two.path)
    assert stand.directories.moves == {T0: move}
    assert stand.directories.is_wanted(move)


def test_requesting_the_source_directory_cancels_the_move(stand: TwoDirectories) -> None:
    move = stand.started()
    assert len(stand.futures()) == 1
    stand.directories.alter(T0, stand.one.path)
    assert (stand.directories.moves, stand.futures()) == ({}, [])
    assert not stand.directories.is_wanted(move)
    stand.directories.cancel(move)


def test_a_recreated_topic_does_not_move(stand: TwoDirectories) -> None:
    stand.directories.alter(T0, stand.two.path)
    (move,) = stand.directories.moves.values()
    stand.delete("t")
    stand.create("t")
    assert not stand.directories.is_wanted(move), "it is another partition"


def test_the_number_of_preferred_directories_is_bounded(stand: TwoDirectories, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(directory_move, "MAX_PREFERRED", 3)
    for index in (1, 2, 3, 1, 4, 5):
        stand.error_code_of(TopicPartition("t", index), stand.two.path)
    assert [tp.partition for tp in stand.logs.preferred] == [1, 4, 5]


def test_a_topic_that_is_deleted_does_not_move(stand: TwoDirectories) -> None:
    move = stand.started()
    stand.delete("t")
    assert not stand.directories.is_wanted(move)
    stand.directories.cancel(move)
    assert stand.futures() == []


@pytest.mark.parametrize(("length", "code"), [(213, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION), (214, 17)])
def test_topic_name_too_long_for_the_future_directory_is_rejected(
    stand: TwoDirectories, length: int, code: int
) -> None:
    assert stand.error_code_of(TopicPartition("n" * length, 0), stand.one.path) == code


def test_unknown_directories_are_rejected(stand: TwoDirectories) -> None:
    for path in ("/nowhere", "", stand.one.path + "/", os.path.relpath(stand.one.path)):
        assert stand.error_code_of(T0, path) == ErrorCode.LOG_DIR_NOT_FOUND


def test_an_offline_target_directory_is_rejected(stand: TwoDirectories) -> None:
    stand.logs.fail(stand.two, OSError("broken"))
    assert stand.error_code_of(T0, stand.two.path) == ErrorCode.KAFKA_STORAGE_ERROR
    stand.directories.alter(T0, stand.one.path)


def test_nothing_moves_while_any_directory_is_offline(tmp_path: Path) -> None:
    stand = TwoDirectories(tmp_path)
    stand.logs._paths.append(str(tmp_path / "three"))
    stand.logs.release()
    stand.logs.open(node_id=NODE_ID, cluster_id=None, new_cluster_id=lambda: "")
    stand.create("t")
    stand.logs.fail(stand.logs.directories[2], OSError("broken"))
    other = next(each for each in stand.logs.directories[:2] if each is not stand.logs.directory_of(T0))
    assert stand.error_code_of(T0, other.path) == ErrorCode.KAFKA_STORAGE_ERROR
    stand.close()


def test_a_missing_replica_is_rejected_but_its_directory_is_remembered(stand: TwoDirectories) -> None:
    unknown, elsewhere = TopicPartition("new", 0), TopicPartition("t", 1)
    topic = stand.image.topics.get("t")
    assert topic is not None
    away = partition_image(2, 0)._replace(replicas=(2,), isr=(2,))
    partitions = {**topic.partitions, 1: away}
    stand.image.topics = type(stand.image.topics)(
        {topic.id: topic._replace(partitions=partitions)}, {"t": topic._replace(partitions=partitions)}
    )
    for _ in stand.replicas.apply(LocalChanges({}, {}, set(), set()), stand.image):
        pass
    assert stand.error_code_of(elsewhere, stand.two.path) == ErrorCode.REPLICA_NOT_AVAILABLE
    assert stand.error_code_of(unknown, stand.one.path) == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert stand.error_code_of(unknown, stand.two.path) == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    stand.create("u")
    stand.create("new")
    assert stand.logs.directory_of(unknown) is stand.two


@pytest.mark.parametrize("side", ["one", "two"])
def test_a_disk_that_fails_takes_its_directory_offline(stand: TwoDirectories, side: str) -> None:
    move = stand.started()
    failing = getattr(stand, side)
    stand.directories.fail(move, CopyError(f"{failing.path}/t-0/file", OSError(5, "broken")))
    assert [directory.is_online for directory in stand.logs.directories] == [side == "two", side == "one"]
    assert stand.directories.moves == {}


def test_an_invalid_copy_takes_no_directory_offline(stand: TwoDirectories) -> None:
    move = stand.started()
    stand.directories.fail(move, CopyError(f"{stand.two.path}/t-0", ValueError("too short")))
    assert all(directory.is_online for directory in stand.logs.directories)
    assert (stand.directories.moves, stand.futures()) == ({}, [])


def test_missing_files_of_a_cancelled_move_take_no_directory_offline(stand: TwoDirectories) -> None:
    move = stand.started()
    stand.directories.cancel(move)
    stand.directories.fail(move, CopyError(f"{stand.two.path}/t-0", FileNotFoundError(2, "gone")))
    assert all(directory.is_online for directory in stand.logs.directories)


def test_a_move_interrupted_by_a_shutdown_is_restarted(stand: TwoDirectories) -> None:
    stand.logs.interrupted_copies = {T0: stand.two, TopicPartition("gone", 0): stand.two}
    stand.directories.resume()
    assert list(stand.directories.moves) == [T0]
    assert stand.logs.interrupted_copies == {}


def test_a_replica_is_misplaced_until_the_metadata_has_its_directory(stand: TwoDirectories) -> None:
    found = stand.directories.misplaced(stand.metadata())
    assert [(directory, [str(key.topic_partition) for key in keys]) for directory, keys in found.items()] == [
        (stand.one.id, ["t-0"])
    ]
    assert stand.directories.misplaced(stand.metadata(16)) == {}, "nor can it be told"
    topic = stand.image.topics.get("t")
    assert isinstance(topic, TopicImage)
    known = {0: topic.partitions[0]._replace(directories=(stand.one.id,))}
    stand.set_topic(topic._replace(partitions=known))
    assert stand.directories.misplaced(stand.metadata()) == {}


def test_unregistered_directories_are_not_reported(stand: TwoDirectories) -> None:
    """After a metadata.version upgrade, the controller would treat them as lost and their replicas as offline."""
    assert stand.directories.misplaced(stand.metadata(is_registered=False)) == {}
    assert stand.directories.misplaced(stand.metadata()).keys() == {stand.one.id}, "it is not forgotten"


def test_confirmed_assignments_are_not_checked_again(stand: TwoDirectories) -> None:
    """A broker has thousands of replicas, so rechecking all of them on each metadata change would be slow."""
    directories = stand.directories
    assert stand.create("u", partitions=3)
    told = directories.misplaced(stand.metadata())
    assert directories.unconfirmed == {key.topic_partition for keys in told.values() for key in keys}
    for name in ("t", "u"):
        topic = stand.image.topics.get(name)
        assert topic is not None
        lying = {index: stand.logs.directory_of(TopicPartition(name, index)) for index in topic.partitions}
        known = {
            index: state._replace(directories=(place.id,))
            for (index, state), place in zip(topic.partitions.items(), lying.values(), strict=True)
            if place is not None
        }
        stand.set_topic(topic._replace(partitions=known))
    assert directories.misplaced(stand.metadata()) == {}
    assert directories.unconfirmed == set()
    stand.elect("u", NODE_ID, 1, index=2)
    assert {tp.topic for tp in directories.unconfirmed} == {"u"}
    # When metadata.version starts to support directories, all replicas are checked.
    directories.misplaced(stand.metadata())
    before = MetadataDelta(stand.metadata(16))
    directories.on_metadata_update(before, stand.metadata())
    assert len(directories.unconfirmed) == 4


def test_a_cancelled_move_reports_the_source_directory_again(stand: TwoDirectories) -> None:
    """The controller may already have recorded the target directory."""
    move = stand.started()
    topic = stand.image.topics.get("t")
    assert topic is not None
    stand.set_topic(topic._replace(partitions={0: topic.partitions[0]._replace(directories=(stand.two.id,))}))
    assert stand.directories.misplaced(stand.metadata()) == {}
    before = stand.changes
    stand.directories.cancel(move)
    assert stand.changes == before + 1
    assert list(stand.directories.misplaced(stand.metadata())) == [stand.one.id]


def test_a_moving_replica_is_not_misplaced(stand: TwoDirectories) -> None:
    stand.started()
    assert stand.directories.misplaced(stand.metadata()) == {}
