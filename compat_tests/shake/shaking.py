"""Runs pytest and `pykbroker run` as a user does. PYKBROKER_SHAKES=N tries every mishap, in N rounds."""

import os
import re
import subprocess
import sys
from collections.abc import Collection
from pathlib import Path

from compat_tests.shake.planted_bugs import Bug
from pykbroker.workbench.shake.mishaps import NAMES

IS_COMPLETE = "PYKBROKER_SHAKES" in os.environ
ROUNDS = range(int(os.environ.get("PYKBROKER_SHAKES", "1")))
TIMEOUT = 900 if IS_COMPLETE else 300


def run(folder: Path, module: str, *arguments: str, expect: int) -> str:
    command = [sys.executable, "-m", module, *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=TIMEOUT)
    output = done.stdout + done.stderr
    print(output)  # pytest shows it in full if the test fails
    assert done.returncode == expect
    return output


def all_but(mishaps: Collection[str]) -> list[str]:
    return [] if IS_COMPLETE else [name for name in NAMES if name not in mishaps]


def left_out_for(bug: Bug) -> list[str]:
    return all_but([bug.mishap]) or list(bug.found_earlier_by)


def assert_all_shaken(output: str) -> None:
    assert re.search(r"kafka-shake: .* 0 broke, \d+ unstable, \d+ mishaps? not reached, 0 tests not shaken", output)
    # A correct service may stop at a failed write, which is a doubt. Only the complete run tries that mishap.
    assert not re.search(r"unstable under|doubt: (?!write-failed)", output)
    assert IS_COMPLETE or " 0 unstable" in output
