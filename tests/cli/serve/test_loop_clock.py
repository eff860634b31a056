"""The event loop's clock does not advance while the process is suspended."""

from collections.abc import Callable
from typing import ClassVar

import pytest

from pykbroker.broker.node.loop_clock import MAX_ITERATION_SECONDS, LoopClock
from pykbroker.clock import SystemClock


class Machine:
    now = 100.0

    def monotonic(self) -> float:
        return self.now


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> Machine:
    """Replaces the system's monotonic clock, and keeps the skipped time from leaking into other tests."""
    machine = Machine()

    class Fresh(SystemClock):
        monotonic: ClassVar[Callable[[], float]] = staticmethod(machine.monotonic)
        left_out = 0.0

    monkeypatch.setattr("pykbroker.clock.time.monotonic", machine.monotonic)
    monkeypatch.setattr("pykbroker.broker.node.loop_clock.SystemClock", Fresh)
    machine.clock = Fresh
    return machine


def test_the_clock_follows_system_time_in_normal_operation(machine: Machine) -> None:
    clock = LoopClock()
    for _ in range(3):
        assert clock.current_time() == machine.now
        assert clock.deadline_to_sleep_time(machine.now + 50) == 50
        machine.now += 50.5
    assert clock.current_time() == 251.5
    assert machine.clock.left_out == 0


def test_time_spent_suspended_is_skipped(machine: Machine) -> None:
    clock = LoopClock()
    clock.current_time()
    clock.deadline_to_sleep_time(100.5)  # The loop sleeps until this deadline.
    machine.now += 8 * 3600
    assert clock.current_time() == 100.5 + MAX_ITERATION_SECONDS
    assert machine.clock().monotonic() == 100.5 + MAX_ITERATION_SECONDS, "the broker's other times agree"
    machine.now += 0.25
    assert clock.current_time() == 100.75 + MAX_ITERATION_SECONDS
    machine.now += 15
    assert clock.current_time() == 100.75 + 2 * MAX_ITERATION_SECONDS, "stopped a second time, while it worked"


def test_a_wakeup_before_the_deadline_is_not_a_suspension(machine: Machine) -> None:
    clock = LoopClock()
    clock.current_time()
    clock.deadline_to_sleep_time(float("inf"))
    machine.now += 3600
    assert clock.current_time() == 3700


def test_the_clock_still_advances_when_every_iteration_is_slow(machine: Machine) -> None:
    clock = LoopClock()
    clock.current_time()
    for turn in range(1, 10):
        machine.now += 1.5 * MAX_ITERATION_SECONDS
        assert clock.current_time() == 100 + turn * MAX_ITERATION_SECONDS
