"""Runs jobs concurrently. Many tests mostly wait, so further jobs start while the CPUs have time left."""

import os
import time
from collections.abc import Callable, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path

from tools.testrun.jobs import Duration
from tools.testrun.summary import Summary

CORE_IDS = os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else set(range(os.cpu_count() or 1))
CORES = len(CORE_IDS)
CPU_TIMES = Path("/proc/stat")
MIN_JOBS = CORES + 1
MAX_JOBS = CORES + 4  # a job may run several JVMs, so this also limits the memory
SAMPLE_SECONDS = 3
MIN_IDLE_CORES = 0.5


def run(jobs: Mapping[str, Callable[[], Summary]]) -> tuple[Summary, dict[str, Duration]]:
    """Starts the jobs in their order, and prints a line for each when it ends. Returns their total and their times."""
    total, durations, waiting = Summary(), {}, list(jobs)
    running: set[Future[tuple[str, Summary, float]]] = set()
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
                name, summary, seconds = future.result()
                total.add(summary)
                durations[name] = Duration(seconds, summary.cpu_seconds)
    return total, durations


def idle_seconds() -> float:
    """Returns the idle time of the usable cores since the boot. Only Linux reports it, so others run MIN_JOBS."""
    if not CPU_TIMES.exists():
        return 0.0
    names = {f"cpu{core}" for core in CORE_IDS}
    rows = [line.split() for line in CPU_TIMES.read_text(encoding="ascii").splitlines()]
    return sum(int(row[4]) for row in rows if row[0] in names) / os.sysconf("SC_CLK_TCK")


def _run_and_report(name: str, job: Callable[[], Summary]) -> tuple[str, Summary, float]:
    began = time.monotonic()
    summary = job()
    seconds, result = time.monotonic() - began, "FAILED" if summary.failed else "ok"
    counts = f"{summary.passed} passed, {summary.cpu_seconds:.0f} s of CPU"
    print(f"{seconds:6.0f} s  {name}: {result} ({counts})\n", end="", flush=True)
    return name, summary, seconds
