"""Measures the CPU time and the memory of commands. Needs Linux."""

import resource
import subprocess
import time
from pathlib import Path

from tools.bench.processes import ROOT


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def peak_memory_of(command: list[str]) -> float:
    """Runs a command, and returns its peak resident memory in MB."""
    peak = 0
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.DEVNULL) as process:
        # The command's own high-water mark is polled, because ru_maxrss includes the memory of its parent.
        while process.poll() is None:
            status = Path(f"/proc/{process.pid}/status").read_text().splitlines()
            peak = next((int(line.split()[1]) for line in status if line.startswith("VmHWM:")), peak)
            time.sleep(0.01)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    return peak / 1024
