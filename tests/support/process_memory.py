"""The resident memory of a process, in bytes. Only Linux can reset the peak, so other systems use the current size."""

import sys
from pathlib import Path

import psutil

HAS_PEAK = sys.platform == "linux"


def resident(pid):
    return _status(pid, "VmRSS") if HAS_PEAK else psutil.Process(pid).memory_info().rss


def peak(pid):
    return _status(pid, "VmHWM") if HAS_PEAK else resident(pid)


def forget_peak(pid):
    """Resets the peak, and returns the current size."""
    if HAS_PEAK:
        Path(f"/proc/{pid}/clear_refs").write_text("5")
    return resident(pid)


def _status(pid, name):
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in lines if line.startswith(name))
