"""Benchmarks shaking on correct services, and the loss check also on services that lose records."""

import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median

NAME = "shake"
SERVICES = Path(__file__).resolve().parents[2] / "compat_tests" / "shake" / "services"
TESTS = ("test_mails", "test_shipments", "test_bills")
CLIENTS = ("confluent_kafka", "kafka_python", "aiokafka")
TYPICAL = "shake: median of all tests, s"
SLOWEST = "loss check: largest share of its budget"
TARGETS = {TYPICAL: "≤ 15 s", SLOWEST: "≤ 1"}
# Each of these tests writes one topic. The budget is three plain runs, plus 10 s for each test and topic.
LOSS_TESTS = (
    *(f"test_services.py::{test}[{client}]" for test in TESTS[1:] for client in CLIENTS),
    "test_losses.py::test_lost_if_the_error_is_ignored",
    "test_losses.py::test_lost_by_an_automatic_commit",
    "test_losses.py::test_lost_after_the_last_retry",
    "test_losses.py::test_held_by_a_dead_letter_after_the_commit",
)


def measure() -> dict[str, float]:
    figures = {f"shake: {test}[{client}], s": _shake(f"{test}[{client}]") for test in TESTS for client in CLIENTS}
    return {**figures, TYPICAL: median(figures.values()), **_check_losses()}


def _shake(test: str) -> float:
    return _seconds(r"0 broke, 0 unstable, .* 0 tests not shaken", "--kafka-shake", f"test_services.py::{test}")


def _check_losses() -> dict[str, float]:
    figures: dict[str, float] = {}
    shares = []
    with tempfile.TemporaryDirectory() as folder:
        (project := Path(folder, "pykbroker.toml")).write_text('[service]\ngroups = "*ing"\nwrites = "*s"\n')
        for test in LOSS_TESTS:
            name, result = test.partition("::")[2], "1 lost" if "::test_lost" in test else "1 held"
            plain = _seconds("1 passed", test)
            checked = _seconds(result, "--kafka-loss-check", f"--kafka-project={project}", test)
            figures |= {f"plain: {name}, s": plain, f"loss check: {name}, s": checked}
            shares.append(checked / (3 * plain + 10))
    return {**figures, SLOWEST: max(shares)}


def _seconds(expected: str, *arguments: str) -> float:
    """Times a whole pytest process. Raises RuntimeError unless its output matches `expected`."""
    started = time.perf_counter()
    command = [sys.executable, "-m", "pytest", "-v", *arguments]
    done = subprocess.run(command, cwd=SERVICES, capture_output=True, text=True, check=False)
    seconds = time.perf_counter() - started
    if not re.search(expected, done.stdout):
        raise RuntimeError(f"pytest {' '.join(arguments)} did not print {expected!r}:\n{done.stdout}{done.stderr}")
    return seconds
