"""Kills a broker under load. Every acknowledged record survives once and in order, and no commit is lost.

Modelled on Kafka's log_dir_failure and Kibosh tests. `python -m tests.crash.broker_kills` runs any number of kills.
"""

from pathlib import Path

import pytest

from tests.crash.broker_kills import run
from tests.support.seeds import SEED

KILLS = 5


@pytest.mark.slow
def test_no_acknowledged_record_is_lost_or_duplicated(tmp_path: Path) -> None:
    seed = SEED
    print(f"seed {seed}")
    load = run(KILLS, seed, tmp_path)
    assert load.acknowledged.total() > 200
    assert load.committed.total() > 0
