"""Trio's clock is stopped in every test that does not opt out."""

import subprocess
import sys
import time
from pathlib import Path

import pytest
import trio
from hypothesis import given, settings, strategies
from trio.testing import MockClock

from pykbroker.clock import SystemClock
from tests.support.brokers import ROOT
from tests.support.stopped_clock import START
from tests.support.waiting import advancing_while_idle, eventually, run_tasks_until

HANGING = """
import pytest, trio

@pytest.mark.timeout(3, func_only=True)
async def test_hangs():
    await trio.sleep(0.001)

async def test_follows():
    await trio.sleep(0)
"""


async def clocks_move() -> tuple[bool, bool]:
    """Returns whether Trio's clock and SystemClock move while real time passes."""
    loop, system, real = trio.current_time(), SystemClock.monotonic(), time.monotonic()
    eventually(lambda: time.monotonic() > real + 0.001)
    return trio.current_time() > loop, SystemClock.monotonic() > system


async def test_the_clocks_are_stopped_by_default() -> None:
    assert await clocks_move() == (False, False)


def test_the_clocks_are_stopped_only_while_a_synchronous_test_runs_trio() -> None:
    assert trio.run(clocks_move) == (False, False)
    assert SystemClock.monotonic() <= time.monotonic() <= SystemClock.monotonic()


@settings(max_examples=2)
@given(seconds=strategies.integers(0, 9))
async def test_the_clocks_are_stopped_under_hypothesis(seconds: int) -> None:
    trio.lowlevel.current_clock().jump(seconds)
    assert SystemClock.monotonic() == START + seconds, "each example has a clock of its own"
    assert await clocks_move() == (False, False)


@pytest.mark.real_clock("it tests the marker")
async def test_the_marker_lets_the_clocks_run() -> None:
    assert await clocks_move() == (True, True)


async def test_the_system_clock_follows_the_tests_own_clock(mock_clock: MockClock) -> None:
    mock_clock.jump(5)
    assert trio.current_time() == SystemClock.monotonic() == 5


async def test_advancing_while_idle_fires_timers_but_waits_for_threads() -> None:
    with advancing_while_idle():
        idle_passes = iter([False] * 5 + [True])
        await trio.to_thread.run_sync(trio.from_thread.run, run_tasks_until, lambda: next(idle_passes))
        assert trio.current_time() == START
        await trio.sleep(0.02)


@pytest.mark.slow
def test_a_timeout_shows_where_the_test_waits_and_spares_the_next_test(tmp_path: Path) -> None:
    (tmp_path / "test_hanging.py").write_text(HANGING)
    (tmp_path / "pytest.ini").write_text("[pytest]\ntrio_mode = true")
    plugins = ["-p", "tests.support.stopped_clock", "-p", "no:asyncio", "-p", "no:anyio"]
    command = [sys.executable, "-m", "pytest", *plugins, str(tmp_path)]
    output = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout
    assert "line 6, in test_hangs\n    await trio.sleep(0.001)" in output
    assert "1 failed, 1 passed" in output
