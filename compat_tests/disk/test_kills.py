"""pykbroker and Kafka are killed in turn under load, and each takes over the other's directory without loss."""

from pathlib import Path

import pytest

from compat_tests.disk.alternate_kills import run
from tests.support.seeds import SEED

pytestmark = [pytest.mark.java, pytest.mark.own_broker]
KILLS = 2  # of each broker


def test_each_broker_recovers_the_directory_of_the_other(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    assert run(KILLS, SEED, tmp_path).acknowledged.total() > 500
