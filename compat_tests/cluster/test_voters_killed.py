"""A cluster with three voters keeps working when any node is killed."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from compat_tests.cluster.quorum import DYNAMIC, STATIC, Quorum
from compat_tests.cluster.voter_faults import Node, clusters, lose_each_node

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(600)]


@contextmanager
def killed(_number: int, node: Node) -> Iterator[None]:
    node.kill()
    yield
    node.start()


@pytest.mark.full
@clusters((0, STATIC), (1, DYNAMIC))
def test_nothing_acknowledged_is_lost_when_each_node_is_killed(quorum: Quorum, kafkas: int, kind: str) -> None:
    lose_each_node(quorum, kafkas, kind, killed)
