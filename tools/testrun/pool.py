"""Runs jobs concurrently. Many tests mostly wait, so further jobs start while the CPUs have time left."""

import os
import time
from collections.abc import Callable, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path

from tools.testrun.summary import Summary

CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
MIN_JOBS = CORES + 1
MAX_JOBS = CORES + 4  # a job may run several JVMs, so this also limits the memory
SAMPLE_SECONDS = 3
MIN_IDLE_CORES = 0.5


def run(jobs: Mapping[str, Callable[[], Summary]]) -> Summary:
    """Starts the jobs in their order, prints a line for each when it ends, and returns their total."""
    total, waiting = Summary(), list(jobs)
    running: set[Future[Summary]] = set()
    has_idle_time = False
    with ThreadPoolExecutor(MAX_JOBS) as threads:
        while waiting or running:
            wanted = min(MAX_JOBS, max(MIN_JOBS, len(running) + has_idle_time))
            while waiting and len(running) < wanted:
                name = waiting.pop(0)
                running.add(threads.submit(_run_and_report, name, jobs[name]))
            idle_before = idle_seconds()
            ended, running = wait(running, SAMPLE_SECONDS, FIRST_COMPLETED)
            has_idle_time = idle_seconds() - idle_before >= MIN_IDLE_CORES * SAMPLE_SECONDS
            for future in ended:
                total.add(future.result())
    return total


def idle_seconds() -> float:
    """Returns the idle time of all CPUs since the boot. Only Linux reports it, so other systems run MIN_JOBS."""
    file = Path("/proc/uptime")
    return float(file.read_text(encoding="ascii").split()[1]) if file.exists() else 0.0


def _run_and_report(name: str, job: Callable[[], Summary]) -> Summary:
    began = time.monotonic()
    summary = job()
    cpu = f", {summary.cpu_seconds:.0f} s of CPU" if summary.cpu_seconds else ""
    result = "FAILED" if summary.failed else "ok"
    print(f"{time.monotonic() - began:6.0f} s  {name}: {result} ({summary.passed} passed{cpu})\n", end="", flush=True)
    return summary
