"""Runs the suites in shop/ as a user would, with a user's plugins and commands."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.own_broker
PYTEST = ("pytest", "-q", "--tb=native", "-p", "no:cacheprovider")


def run(*command: str) -> str:
    shop = Path(__file__).with_name("shop")
    done = subprocess.run([sys.executable, "-m", *command], cwd=shop, capture_output=True, text=True, timeout=110)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.full
@pytest.mark.parametrize("service", ["on_kafka_python", "on_confluent_kafka", "on_aiokafka", "on_faststream"])
def test_each_test_passes_and_finds_its_planted_bug(service: str) -> None:
    assert re.search(r"^4 passed, \d+ deselected, 4 xfailed", run(*PYTEST, "-k", service), re.MULTILINE)


@pytest.mark.full
def test_pytest_asyncio_and_pytest_trio_work_under_xdist() -> None:
    assert "4 passed" in run(*PYTEST, "-n", "2", "test_event_loops.py", "test_with_unittest.py")


def test_the_kit_works_under_unittest() -> None:
    assert "Ran 2 tests" in run("unittest", "test_with_unittest")
