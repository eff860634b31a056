"""More brokers are advised only if they would help."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.state.replicas import too_many_replicas_advice

INVALID = ErrorCode.INVALID_REPLICATION_FACTOR


@pytest.mark.parametrize(("replicas", "brokers"), [(2, 3), (3, 3), (5, 5)])
def test_the_advised_cluster_has_enough_brokers(replicas, brokers):
    assert f"`pykbroker up --brokers {brokers}`" in too_many_replicas_advice(INVALID, replicas)


def test_a_huge_cluster_is_not_advised():
    assert "--brokers" not in too_many_replicas_advice(INVALID, 1000)


@pytest.mark.parametrize(
    ("code", "replicas"), [(INVALID, -2), (INVALID, 0), (INVALID, 1), (ErrorCode.TOPIC_ALREADY_EXISTS, 3)]
)
def test_another_cause_gets_no_advice(code, replicas):
    assert too_many_replicas_advice(code, replicas) is None
