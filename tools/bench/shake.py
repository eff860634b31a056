"""Benchmarks `pytest --kafka-shake` on correct services: a consumer, a relay and a transactional one."""

import re
import subprocess
import sys
import time
from pathlib import Path
from statistics import median

NAME = "shake"
SERVICES = Path(__file__).resolve().parents[2] / "compat_tests" / "shake" / "services"
TESTS = ("test_mails", "test_shipments", "test_bills")
CLIENTS = ("confluent_kafka", "kafka_python", "aiokafka")
TYPICAL = "shake: median of all tests, s"
TARGETS = {TYPICAL: "≤ 15 s"}


def measure() -> dict[str, float]:
    figures = {f"shake: {test}[{client}], s": _seconds(f"{test}[{client}]") for test in TESTS for client in CLIENTS}
    return {**figures, TYPICAL: median(figures.values())}


def _seconds(test: str) -> float:
    """Times a whole pytest process that shakes one test. Raises RuntimeError unless the test passed every run."""
    command = [sys.executable, "-m", "pytest", "--kafka-shake", "-v", f"test_services.py::{test}"]
    started = time.perf_counter()
    done = subprocess.run(command, cwd=SERVICES, capture_output=True, text=True, check=False)
    seconds = time.perf_counter() - started
    if done.returncode or not re.search(r"0 unstable, .* 0 tests not shaken", done.stdout):
        raise RuntimeError(f"{test} did not pass every run:\n{done.stdout}{done.stderr}")
    return seconds
