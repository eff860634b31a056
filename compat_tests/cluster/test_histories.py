"""Checks the history of random clients on a local cluster whose brokers are killed, paused and stopped."""

from pathlib import Path

import pytest

from compat_tests.cluster.histories import cluster_in, run

pytestmark = pytest.mark.own_broker
EVENTS = 3
# To run other seeds, use `python -m compat_tests.cluster.histories`.
SEED = 2


def test_history_has_no_anomalies(tmp_path: Path) -> None:
    with cluster_in(tmp_path) as cluster:
        workload = run(cluster, SEED, EVENTS)
    print(workload.figures())
    assert workload.committed() > EVENTS
