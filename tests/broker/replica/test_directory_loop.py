"""The loop that moves replicas between log directories and reports their locations with AssignReplicasToDirs."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock

from pykbroker.broker.log.directory.saved_copies import CopyFinder, save_copy
from pykbroker.broker.log.log_manager import LogDirectory
from pykbroker.broker.replica.directory_loop import RETRY_PAUSE, DirectoryLoop, assignment_request, codes
from pykbroker.broker.replica.replication_quota import ReplicationQuota
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition, TopicPartition, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.assign_replicas_to_dirs import (
    AssignReplicasToDirsRequest,
    AssignReplicasToDirsResponse,
    AssignReplicasToDirsResponseDirectoryData,
    AssignReplicasToDirsResponsePartitionData,
    AssignReplicasToDirsResponseTopicData,
)
from pykbroker.record.builder import build_batch
from tests.broker.replica.test_directory_move import T0, TwoDirectories, batch


class Controller:
    """A fake controller that applies assignments to the image, after first returning the errors in `refusals`."""

    def __init__(self, stand: TwoDirectories) -> None:
        self.stand = stand
        self.assignments: list[tuple[Uuid, int]] = []
        self.refusals: list[KafkaError | int] = []
        self.on_call: Callable[[], None] = lambda: None

    async def call(self, api_key: int, request: Message) -> Message:
        assert api_key == ApiKey.ASSIGN_REPLICAS_TO_DIRS
        assert isinstance(request, AssignReplicasToDirsRequest)
        assert (request.broker_id, request.broker_epoch) == (1, 77)
        await trio.lowlevel.checkpoint()
        self.on_call()
        error = self.refusals.pop(0) if self.refusals else 0
        if isinstance(error, KafkaError):
            raise error
        for directory in request.directories:
            for topic in directory.topics:
                for partition in topic.partitions:
                    self.assignments.append((directory.id, partition.partition_index))
                    if not error:
                        self._assign(topic.topic_id, partition.partition_index, directory.id)
        return AssignReplicasToDirsResponse(error_code=error)

    def _assign(self, topic_id: Uuid, index: int, directory: Uuid) -> None:
        topic = self.stand.image.topics.by_id(topic_id)
        assert topic is not None
        changed = topic.partitions[index]._replace(directories=(directory,))
        self.stand.set_topic(topic._replace(partitions={**topic.partitions, index: changed}))


@pytest.fixture
def stand(tmp_path: Path) -> Iterator[TwoDirectories]:
    stand = TwoDirectories(tmp_path)
    stand.create("t")
    yield stand
    stand.close()


@pytest.fixture
def controller(stand: TwoDirectories) -> Controller:
    return Controller(stand)


@pytest.fixture
def quota() -> ReplicationQuota:
    return ReplicationQuota(2**63 - 1, windows=11, window_seconds=1)


@pytest.fixture
def loop(stand: TwoDirectories, controller: Controller, quota: ReplicationQuota) -> DirectoryLoop:
    return DirectoryLoop(stand.directories, controller, stand.metadata, 1, lambda: 77, quota)


async def advance_until(holds: Callable[[], bool]) -> None:
    while not holds():  # noqa: ASYNC110  # the time is virtual, and a thread may have to end
        await trio.sleep(0.01)


def place(stand: TwoDirectories) -> LogDirectory | None:
    return stand.logs.directory_of(T0)


async def test_replica_directories_are_reported_to_the_controller(
    stand: TwoDirectories, controller: Controller, loop: DirectoryLoop, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    nursery.start_soon(loop.run)
    await advance_until(lambda: bool(controller.assignments))
    assert controller.assignments == [(stand.one.id, 0)]
    stand.create("u", partitions=2)
    stand.directories.on_change()
    await advance_until(lambda: len(controller.assignments) == 3)
    assert {directory for directory, _ in controller.assignments[1:]} == {stand.one.id, stand.two.id}


@pytest.mark.parametrize("error", [KafkaError(ErrorCode.STALE_BROKER_EPOCH), int(ErrorCode.UNKNOWN_TOPIC_ID)])
async def test_a_rejected_assignment_is_retried(
    controller: Controller,
    loop: DirectoryLoop,
    nursery: trio.Nursery,
    autojump_clock: MockClock,
    error: KafkaError | int,
) -> None:
    controller.refusals = [error, error]
    start = trio.current_time()
    nursery.start_soon(loop.run)
    await advance_until(lambda: not controller.refusals and bool(controller.assignments))
    await advance_until(lambda: loop._directories.misplaced(controller.stand.metadata()) == {})
    assert trio.current_time() - start >= 2 * RETRY_PAUSE


async def test_saved_copies_move_with_their_log(
    stand: TwoDirectories, loop: DirectoryLoop, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    save_copy(stand.logs.files, stand.partition("t").log.directory, 0, [("0.log", [b"records"])], "A reason.")
    finder, paths = CopyFinder(), [stand.one.path, stand.two.path]
    finder.refresh(paths)
    nursery.start_soon(loop.run)
    stand.directories.alter(T0, stand.two.path)
    await advance_until(lambda: place(stand) is stand.two)
    finder.refresh(paths)
    assert [(Path(copy.path).parent, copy.reason) for copy in finder.copies] == [(Path(paths[1], "t-0"), "A reason.")]


async def test_a_move_is_reported_to_the_controller_before_it_completes(
    stand: TwoDirectories, controller: Controller, loop: DirectoryLoop, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    partition = stand.partition("t")
    partition.append(batch(), -1, stand.clock.wall_ms())
    places = []

    def on_call() -> None:
        places.append(place(stand))
        partition.append(batch(), -1, stand.clock.wall_ms())

    nursery.start_soon(loop.run)
    await advance_until(lambda: bool(controller.assignments))
    controller.on_call = on_call
    stand.directories.alter(T0, stand.two.path)
    await advance_until(lambda: not stand.directories.moves)
    assert (places, place(stand)) == ([stand.one], stand.two)
    assert controller.assignments == [(stand.one.id, 0), (stand.two.id, 0)]
    assert partition.log.log_end_offset == 2, "what was appended while the controller thought is there"


async def test_a_move_cancelled_during_the_request_reports_the_old_directory(
    stand: TwoDirectories, controller: Controller, loop: DirectoryLoop, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    nursery.start_soon(loop.run)
    await advance_until(lambda: bool(controller.assignments))
    controller.on_call = lambda: stand.directories.alter(T0, stand.one.path)
    stand.directories.alter(T0, stand.two.path)
    await advance_until(lambda: len(controller.assignments) == 3)
    assert (place(stand), stand.futures()) == (stand.one, [])
    assert [directory for directory, _ in controller.assignments] == [stand.one.id, stand.two.id, stand.one.id]


async def test_a_move_waits_while_the_controller_rejects_it(
    stand: TwoDirectories, controller: Controller, loop: DirectoryLoop, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    nursery.start_soon(loop.run)
    await advance_until(lambda: bool(controller.assignments))
    controller.refusals = [int(ErrorCode.UNKNOWN_SERVER_ERROR)] * 3
    stand.directories.alter(T0, stand.two.path)
    await advance_until(lambda: len(controller.refusals) == 1)
    assert place(stand) is stand.one
    await advance_until(lambda: not stand.directories.moves)
    assert place(stand) is stand.two


async def test_an_unwritable_target_goes_offline_and_the_replica_stays(
    stand: TwoDirectories,
    controller: Controller,
    loop: DirectoryLoop,
    nursery: trio.Nursery,
    autojump_clock: MockClock,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def broken(*_: object) -> None:
        raise OSError(28, "full")

    monkeypatch.setattr(stand.logs, "begin_copy", broken)
    stand.directories.alter(T0, stand.two.path)
    nursery.start_soon(loop.run)
    await advance_until(lambda: not stand.directories.moves)
    assert (place(stand), stand.one.is_online, stand.two.is_online) == (stand.one, True, False)
    await advance_until(lambda: bool(controller.assignments))


@pytest.fixture
def no_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Runs thread jobs inline, because the mock clock does not wait for threads."""

    async def run_sync(function: Callable[..., object], *args: object, abandon_on_cancel: bool = False) -> object:
        await trio.lowlevel.checkpoint()
        return function(*args)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)


def fill(stand: TwoDirectories, segments: int) -> int:
    """Adds `segments` closed segments of about 40 kB to t-0, and returns the log's size."""
    log = stand.partition("t").log
    for _ in range(segments):
        stand.partition("t").append(build_batch([(None, bytes(40_000), [], 1)]), -1, stand.clock.wall_ms())
        log.roll(stand.clock.wall_ms())
    return log.size


async def test_a_move_is_throttled_and_a_new_rate_applies_immediately(
    stand: TwoDirectories,
    loop: DirectoryLoop,
    quota: ReplicationQuota,
    nursery: trio.Nursery,
    autojump_clock: MockClock,
    no_threads: None,
) -> None:
    """The rate is replica.alter.log.dirs.io.max.bytes.per.second."""
    size = fill(stand, 10)
    quota.rate = 10_000
    start = trio.current_time()
    nursery.start_soon(loop.run)
    stand.directories.alter(T0, stand.two.path)
    await trio.sleep(size / 10_000 / 2)
    move = stand.directories.moves[T0]
    assert place(stand) is stand.one
    assert copied(stand) == pytest.approx(size / 2, rel=0.3)
    assert stand.directories.is_wanted(move)
    quota.rate = 2**63 - 1
    await advance_until(lambda: not stand.directories.moves)
    assert place(stand) is stand.two
    assert trio.current_time() - start == pytest.approx(size / 10_000 / 2 + 1, abs=1)


def copied(stand: TwoDirectories) -> int:
    (future,) = stand.futures()
    return sum(file.stat().st_size for file in Path(stand.two.path, future).glob("*.log*"))


async def test_consecutive_moves_of_small_logs_are_throttled_too(
    stand: TwoDirectories,
    loop: DirectoryLoop,
    quota: ReplicationQuota,
    nursery: trio.Nursery,
    autojump_clock: MockClock,
    no_threads: None,
) -> None:
    stand.create("u", partitions=4)
    for index in range(4):
        records = build_batch([(None, bytes(40_000), [], 1)])
        stand.partition("u", index).append(records, -1, stand.clock.wall_ms())
    quota.rate = 10_000
    start = trio.current_time()
    nursery.start_soon(loop.run)
    for index in range(4):
        tp = TopicPartition("u", index)
        target = stand.two if stand.logs.directory_of(tp) is stand.one else stand.one
        stand.directories.alter(tp, target.path)
    await advance_until(lambda: not stand.directories.moves)
    assert trio.current_time() - start == pytest.approx(12, abs=1), "the last one begins when its turn has come"


async def test_a_throttled_move_can_be_cancelled(
    stand: TwoDirectories,
    loop: DirectoryLoop,
    quota: ReplicationQuota,
    nursery: trio.Nursery,
    autojump_clock: MockClock,
) -> None:
    fill(stand, 3)
    quota.rate = 1
    nursery.start_soon(loop.run)
    stand.directories.alter(T0, stand.two.path)
    await advance_until(lambda: bool(stand.futures()))
    stand.directories.alter(T0, stand.one.path)
    await trio.sleep(2)
    assert (stand.futures(), stand.directories.moves) == ([], {})
    quota.rate = 2**63 - 1
    stand.directories.alter(T0, stand.two.path)
    await advance_until(lambda: place(stand) is stand.two)


async def test_a_move_interrupted_by_a_shutdown_is_restarted(
    stand: TwoDirectories, loop: DirectoryLoop, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    stand.logs.interrupted_copies = {T0: stand.two}
    nursery.start_soon(loop.run)
    await advance_until(lambda: place(stand) is stand.two)


def test_assignments_are_grouped_by_directory_and_topic() -> None:
    one, two, topic, other = (Uuid(bytes([number]) * 16) for number in (1, 2, 3, 4))
    keys = [TopicIdPartition(topic, "t", 0), TopicIdPartition(other, "u", 5), TopicIdPartition(topic, "t", 1)]
    request = assignment_request(9, 8, {one: keys, two: keys[:1]})
    assert (request.broker_id, request.broker_epoch) == (9, 8)
    assert [
        (row.id, [(each.topic_id, [part.partition_index for part in each.partitions]) for each in row.topics])
        for row in request.directories
    ] == [(one, [(topic, [0, 1]), (other, [5])]), (two, [(topic, [0])])]


def test_codes_collects_top_level_and_partition_errors() -> None:
    rows = [AssignReplicasToDirsResponsePartitionData(0, 0), AssignReplicasToDirsResponsePartitionData(1, 3)]
    topics = [AssignReplicasToDirsResponseTopicData(partitions=rows)]
    directories = [AssignReplicasToDirsResponseDirectoryData(topics=topics)]
    assert codes(AssignReplicasToDirsResponse(error_code=5, directories=directories)) == {5, 0, 3}
