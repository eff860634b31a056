"""Sets the date of broker processes, so that nothing in stored data expires as the years pass."""

import os
import time
from pathlib import Path

import pytest

# Python imports sitecustomize at startup. This one shifts the wall clock of the broker's process.
SHIFTED_CLOCK = """
import time

real_time_ns = time.time_ns
time.time_ns = lambda: real_time_ns() + {shift_ns}
time.time = lambda: time.time_ns() / 1e9
"""


def set_broker_clock(now_ms: int, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Makes the wall clock of brokers that start later continue from `now_ms`."""
    folder.mkdir()
    (folder / "sitecustomize.py").write_text(SHIFTED_CLOCK.format(shift_ns=now_ms * 1_000_000 - time.time_ns()))
    monkeypatch.setenv("PYTHONPATH", str(folder), prepend=os.pathsep)
