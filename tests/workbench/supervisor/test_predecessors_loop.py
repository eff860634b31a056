"""Waiting for a broker of an earlier supervisor to release its data directory."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import trio
import trio.testing

from pykbroker.workbench.supervisor.predecessors_loop import PREDECESSOR_TIMEOUT, is_served, wait_for_end

HOLD = """
import sys
from pykbroker.broker.log.directory.log_dir import DirectoryLock

lock = DirectoryLock(sys.argv[1])
print()
input()
"""


@pytest.fixture
def holder(tmp_path: Path) -> Iterator[subprocess.Popen[str]]:
    """A process that holds the directory lock of tmp_path."""
    command = [sys.executable, "-c", HOLD, str(tmp_path)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        process.stdout.readline()
        yield process
        process.kill()


async def test_there_is_no_wait_for_a_broker_that_has_exited(
    tmp_path: Path, holder: subprocess.Popen[str], autojump_clock: trio.testing.MockClock
) -> None:
    assert is_served(str(tmp_path))
    holder.kill()
    holder.wait()
    assert not is_served(str(tmp_path))
    assert await wait_for_end(str(tmp_path), lambda: True, pytest.fail)
    assert await wait_for_end(str(tmp_path / "never made"), lambda: True, pytest.fail)
    assert trio.current_time() == 0


async def test_the_wait_lasts_until_the_old_broker_exits(
    tmp_path: Path, holder: subprocess.Popen[str], autojump_clock: trio.testing.MockClock
) -> None:
    logged = []

    def is_needed() -> bool:
        if trio.current_time() > 2:
            holder.kill()
            holder.wait()
        return True

    assert await wait_for_end(str(tmp_path), is_needed, lambda: logged.append("waiting"))
    assert logged == ["waiting"]
    assert 2 < trio.current_time() < 3


@pytest.mark.slow
async def test_the_wait_times_out_if_the_lock_is_never_released(
    tmp_path: Path, holder: subprocess.Popen[str], autojump_clock: trio.testing.MockClock
) -> None:
    assert not await wait_for_end(str(tmp_path), lambda: True, lambda: None)
    assert trio.current_time() == pytest.approx(PREDECESSOR_TIMEOUT, abs=0.2)


async def test_the_wait_ends_when_the_new_broker_is_no_longer_needed(
    tmp_path: Path, holder: subprocess.Popen[str], autojump_clock: trio.testing.MockClock
) -> None:
    assert not await wait_for_end(str(tmp_path), lambda: trio.current_time() < 1, lambda: None)
    assert trio.current_time() < 2
