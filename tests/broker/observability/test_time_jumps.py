"""One clear log line reports that the machine slept, the process was suspended, or the clock was set."""

import logging

import pytest

from pykbroker.broker.observability.slow import SlowReports
from pykbroker.broker.observability.time_jumps import TimeJumps, Times, format_duration, read_times
from pykbroker.clock import ManualClock

HOUR = 3600.0


class Machine:
    """Simulates the clocks of a machine."""

    def __init__(self) -> None:
        self.times = Times(100.0, 500.0, 1_700_000_000.0, 0.0, 7.0)

    def read(self) -> Times:
        return self.times

    def _pass(self, seconds: float, **changes: float) -> None:
        now = self.times
        self.times = Times(now.awake + seconds, now.since_boot + seconds, now.wall + seconds, now.left_out, now.cpu)
        self.times = self.times._replace(**changes)

    def run(self, seconds: float = 1.0, cpu: float = 0.01) -> None:
        self._pass(seconds, cpu=self.times.cpu + cpu)

    def sleep(self, seconds: float) -> None:
        self._pass(seconds, awake=self.times.awake)

    def stop_process(self, seconds: float) -> None:
        self._pass(seconds, left_out=self.times.left_out + seconds - 1)

    def set_clock(self, seconds: float) -> None:
        self.times = self.times._replace(wall=self.times.wall + seconds)


@pytest.fixture
def machine() -> Machine:
    return Machine()


@pytest.fixture
def jumps(machine: Machine, caplog: pytest.LogCaptureFixture) -> TimeJumps:
    caplog.set_level(logging.INFO, "pykbroker")
    return TimeJumps(machine.read)


def test_machine_sleep_is_logged_once(machine: Machine, jumps: TimeJumps, caplog: pytest.LogCaptureFixture) -> None:
    machine.sleep(8 * HOUR + 180)
    machine.run()
    for _ in range(3):
        jumps.explain_delay()
        machine.run()
    assert caplog.messages == [
        "This machine slept for 8 h 3 min. That time does not count towards sessions and timeouts",
    ]


def test_suspended_process_is_not_reported_as_a_blocked_event_loop(
    machine: Machine, jumps: TimeJumps, caplog: pytest.LogCaptureFixture
) -> None:
    slow = SlowReports(ManualClock(), jumps)
    machine.stop_process(30)
    slow("Produce v10 #3", 30)  # the request was in flight
    assert jumps.explain_delay()
    machine.run()
    assert jumps.explain_delay(), "the other server of this process asks a little later"
    assert caplog.messages == [
        "This process was suspended for about 29 s: it was stopped, or it got no CPU time. "
        "That time does not count towards sessions and timeouts",
    ]
    machine.run(5)
    assert not jumps.explain_delay()


def test_request_that_uses_the_cpu_for_long_is_named(
    machine: Machine, jumps: TimeJumps, caplog: pytest.LogCaptureFixture
) -> None:
    slow = SlowReports(ManualClock(), jumps)
    machine.run(6, cpu=5.9)
    machine.times = machine.times._replace(left_out=5)
    slow("Produce v10 #3", 6)
    assert not jumps.explain_delay()
    assert caplog.messages == ["The event loop was blocked for 6000 ms by Produce v10 #3"]


@pytest.mark.parametrize(
    ("seconds", "said"), [(-2 * HOUR, "back by 2 h"), (26 * HOUR, "forward by 1 d 2 h"), (-90, "back by 1 min 30 s")]
)
def test_wall_clock_change_is_logged(
    seconds: float, said: str, machine: Machine, jumps: TimeJumps, caplog: pytest.LogCaptureFixture
) -> None:
    machine.set_clock(seconds)
    machine.run()
    jumps.explain_delay()
    assert caplog.messages == [
        f"The clock of this machine was set {said}. Timestamps follow it, timeouts do not",
    ]


def test_small_jumps_are_not_logged(machine: Machine, jumps: TimeJumps, caplog: pytest.LogCaptureFixture) -> None:
    machine.set_clock(-1.5)  # an NTP adjustment
    machine.run(1.7)
    jumps.explain_delay()
    machine.stop_process(1.5)
    jumps.explain_delay()
    assert caplog.messages == []


def test_real_clocks_do_not_go_backwards() -> None:
    first, second = read_times(), read_times()
    assert all(earlier <= later for earlier, later in zip(first, second, strict=True))


@pytest.mark.parametrize(("seconds", "text"), [(0.2, "0 s"), (59.6, "1 min"), (3601, "1 h"), (90_000, "1 d 1 h")])
def test_duration_is_formatted_in_rounded_units(seconds: float, text: str) -> None:
    assert format_duration(seconds) == text
