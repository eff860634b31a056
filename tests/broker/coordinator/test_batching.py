"""Tests lingering writes: responses wait for the shared append, and a failed append rolls back all its operations."""

from math import inf
from typing import Any

import pytest
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator import batching
from pykbroker.broker.coordinator.batching import BatchingContext
from pykbroker.broker.coordinator.context import Settings
from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.runtime_loop import CoordinatorRuntime
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.record.batch import parse_header
from tests.broker.coordinator.group.consumer.test_simulation import Run
from tests.broker.coordinator.group.plays import (
    SETTINGS,
    TP,
    Commit,
    GroupPlay,
    commit,
    commit_answered,
    committed,
    in_state,
    join,
    reload,
)
from tests.broker.coordinator.memory_log import MemoryLog
from tests.broker.coordinator.test_runtime_loop import TrioClock, committing
from tests.support.playbook import after, answered, nothing
from tests.support.seeds import seeds

check_log = GroupPlay.check_log


class LingeringPlay(GroupPlay):
    """A scenario whose writes linger for 10 ms."""

    decide_commit = staticmethod(lambda shard, version, request: shard.commit_offsets(version, request))

    def _open(self, steps: float = inf) -> Any:
        settings = SETTINGS._replace(linger=0.01)
        context = BatchingContext(TP, self.epoch, self.new_shard, self.log, self.clock, settings, Commit)
        while steps > 0 and context.load_step():
            steps -= 1
        return context

    def check_log(self) -> None:
        """Compares memory with the log, unless records are still lingering."""
        if has_written(self):
            check_log(self)


def has_written(play: GroupPlay) -> bool:
    return not play.context._gathered


def sizes(play: GroupPlay) -> list[int]:
    """Returns the record count of each batch."""
    return [parse_header(batch).record_count for batch in play.log.batches.get(TP, [])]


def test_writes_within_the_linger_time_share_one_append() -> None:
    play = LingeringPlay()
    play << commit("x", 5) << after(0.009) << commit("y", 6) >> nothing
    assert sizes(play) == []
    play >> committed(None)
    play << after(0.002) >> commit_answered("x") >> commit_answered("y") >> committed(6)
    assert sizes(play) == [2]
    play << commit("x", 7) << after(0.02) >> commit_answered("x")
    assert sizes(play) == [2, 1]
    play << reload >> committed(7)


def test_group_forms_with_lingering_writes() -> None:
    play = LingeringPlay()
    play << join("a", version=1) << after(3.1) >> answered("a", generation_id=1) >> in_state("CompletingRebalance")


def test_full_batch_is_written_without_lingering(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(batching, "MAX_BATCH_BYTES", 200)
    play = LingeringPlay()
    for number in range(9):
        play << commit("x", number)
    assert play.context.next_deadline() < play.clock.monotonic()
    play << after(0)
    assert sizes(play) == [9]


def test_records_are_split_to_fit_max_message_bytes() -> None:
    play = LingeringPlay()
    play.log.max_message_bytes = 250
    for number in range(4):
        play << commit("x", number)
    play << after(0.01) >> committed(3)
    assert sum(sizes(play)) == 4
    assert len(sizes(play)) > 1


def test_failed_append_fails_and_rolls_back_all_lingering_writes() -> None:
    play = LingeringPlay()
    play << commit("x", 5) << after(0.01) >> commit_answered("x")
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << commit("x", 6) << commit("y", 7) << after(0.01)
    play >> commit_answered("x", E.NOT_ENOUGH_REPLICAS) >> commit_answered("y", E.NOT_ENOUGH_REPLICAS)
    while play.context.load_step():
        pass
    play >> committed(5)


def test_lingering_write_fails_when_leadership_is_lost() -> None:
    play = LingeringPlay()
    play << commit("x", 5) << reload >> commit_answered("x", E.NOT_LEADER_OR_FOLLOWER) >> committed(None)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
def test_group_simulation_keeps_its_invariants_with_lingering_writes(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("_open", "check_log"):
        monkeypatch.setattr(GroupPlay, name, vars(LingeringPlay)[name])
    check = Run.check
    monkeypatch.setattr(Run, "check", lambda run: check(run) if has_written(run.play) else None)
    Run(seed).run()


async def test_runtime_appends_when_the_linger_time_ends(nursery: trio.Nursery, autojump_clock: object) -> None:
    log, clock = MemoryLog(), TrioClock()
    settings = Settings("group", 0, 5.0, 1 << 20, linger=0.02)
    runtime: CoordinatorRuntime[GroupShard] = CoordinatorRuntime(
        TP.topic, lambda: GroupShard(BrokerConfig(), clock), log, clock, settings
    )
    runtime.elect(0, 1)
    nursery.start_soon(runtime.run)
    began = trio.current_time()
    async with trio.open_nursery() as writers:
        for offset in range(3):
            writers.start_soon(runtime.write, 0, committing(offset))
    assert trio.current_time() - began == pytest.approx(0.02)
    assert [parse_header(batch).record_count for batch in log.batches[TP]] == [3]
    nursery.cancel_scope.cancel()
