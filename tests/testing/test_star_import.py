"""`from pykbroker.testing import *`, with and without pytest."""

import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker import testing

ROOT = Path(__file__).resolve().parents[2]
NAMES = set(testing.__all__) - {"kafka_fixture"}


def imported_names(setup: str) -> set[str]:
    program = f"{setup}\nfrom pykbroker.testing import *\nprint(*dir())"
    output = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True)
    return {name for name in output.split() if not name.startswith("_")}


def test_without_pytest_everything_except_kafka_fixture_is_imported() -> None:
    assert imported_names("__import__('sys').modules['pytest'] = None") == NAMES


@pytest.mark.slow
def test_with_pytest_the_fixture_factory_is_imported_too() -> None:
    assert imported_names("") == NAMES | {"kafka_fixture"}
