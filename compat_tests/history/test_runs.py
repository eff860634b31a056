"""Checks a few short random histories. The modules `runs` and `kills` run more seeds and kills."""

from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest

from compat_tests.history import kills
from compat_tests.history.runs import SETTINGS, Run, kill_again, run
from tests.support.brokers import pykbroker
from tests.support.seeds import SEED

SECONDS = 3.0
MIN_COMMITTED = 6  # committed transactions


def assert_enough_commits(workload: Run) -> None:
    """Asserts that the run committed enough transactions to be meaningful."""
    assert workload.committed() >= MIN_COMMITTED, workload.figures()


def test_history_without_faults_has_no_anomalies(bootstrap: str, unique: Callable[[str], str]) -> None:
    """Jepsen's analysis of Bufstream showed that runs without faults find bugs too."""
    print(f"seed {SEED}")
    assert_enough_commits(run(bootstrap, str(SEED), unique(str(SEED)), SECONDS, None, at_least=MIN_COMMITTED))


@pytest.mark.own_broker
def test_history_with_broker_kills_has_no_anomalies(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    with pykbroker(tmp_path / "data", *SETTINGS) as broker:

        def kill(random: Random) -> None:
            kill_again(broker, random, 2, SECONDS)

        assert_enough_commits(run(broker.bootstrap, str(SEED), str(SEED), SECONDS, kill, at_least=MIN_COMMITTED))


@pytest.mark.own_broker
def test_pipeline_is_exactly_once_while_the_broker_is_killed(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    assert_enough_commits(kills.run(tmp_path, 2, SEED, at_least=MIN_COMMITTED))
