from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.cluster_asker import ClusterAsker, GroupAsker, ShareAsker
from tests.support.requests.restricted import SETTINGS, Restricted, in_memory


@pytest.fixture
def cluster_stand(tmp_path: Path) -> Iterator[MemoryCluster]:
    stand = MemoryCluster(tmp_path)
    yield stand
    stand.close()


@pytest.fixture
def cluster(cluster_stand: MemoryCluster) -> ClusterAsker:
    return ClusterAsker(cluster_stand)


@pytest.fixture
def coordinated(tmp_path: Path) -> Iterator[ClusterAsker]:
    """A cluster with small internal topics, for the transaction and share state tests."""
    stand = MemoryCluster(
        tmp_path,
        offsets_topic_num_partitions="2",
        transaction_state_log_num_partitions="2",
        share_coordinator_state_topic_num_partitions="2",
    )
    yield ClusterAsker(stand)
    stand.close()


@pytest.fixture
def sharing(tmp_path: Path) -> Iterator[ShareAsker]:
    """A cluster for the ShareFetch and ShareAcknowledge tests."""
    stand = MemoryCluster(tmp_path, share_coordinator_state_topic_num_partitions="1")
    yield ShareAsker(stand)
    stand.close()


@pytest.fixture
def restricted(tmp_path: Path) -> Iterator[Restricted]:
    """A cluster with an authorizer, for the ACL tests."""
    stand = MemoryCluster(tmp_path, **{name.replace(".", "_"): value for name, value in SETTINGS.items()})
    yield in_memory(GroupAsker(stand))
    stand.close()
