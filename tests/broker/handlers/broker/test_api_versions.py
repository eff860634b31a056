"""ApiVersions, with Apache Kafka's responses. pykbroker advertises a subset of Kafka's APIs."""

import json
from functools import cache
from typing import Any

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.describe_cluster import DescribeClusterRequest
from tests.support.golden_data import golden_path
from tests.support.requests.asker import Asker

VERSIONS = range(6)
METADATA_VERSION = 33
# The API keys that must be advertised. The response may list more.
SERVED = {0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 18, 19, 20, 21, 22, 23, 32, 33, 35, 37, 42, 44, 47, 60, 75}


def versions(asker: Asker, version: int, name: str = "test", software_version: str = "1.0") -> Any:
    request = ApiVersionsRequest(client_software_name=name, client_software_version=software_version)
    return asker.ask(request, version)


def of_node(asker: Asker, cluster_id: str | None, node_id: int) -> Any:
    """Sends ApiVersions v5 with the cluster id and node id that the client expects."""
    request = ApiVersionsRequest(
        client_software_name="test", client_software_version="1", cluster_id=cluster_id, node_id=node_id
    )
    return asker.ask(request, 5)


@cache
def advertised_by_kafka() -> dict[int, tuple[int, int]]:
    reference = json.loads(golden_path("reference", "api-versions.json").read_text())
    return {int(key): (low, high) for key, (low, high) in reference["broker"]["apis"].items()}


@pytest.mark.since_4_4
@pytest.mark.parametrize("version", VERSIONS)
def test_version_ranges_are_within_those_of_kafka(cluster: Asker, version: int) -> None:
    response = versions(cluster, version)
    assert (response.error_code, response.throttle_time_ms) == (0, 0)
    rows = {row.api_key: (row.min_version, row.max_version) for row in response.api_keys}
    assert len(rows) == len(response.api_keys)
    for key, (low, high) in rows.items():
        its_low, its_high = advertised_by_kafka()[key]
        assert (low, high <= its_high) == (its_low, True), key
    assert rows.keys() >= SERVED


@pytest.mark.since_4_4
@pytest.mark.parametrize("version", VERSIONS)
def test_supported_and_finalized_features_by_version(cluster: Asker, version: int) -> None:
    response = versions(cluster, version)
    finalized = {row.name: (row.min_version_level, row.max_version_level) for row in response.finalized_features}
    supported = {row.name: (row.min_version, row.max_version) for row in response.supported_features}
    assert response.zk_migration_ready is False
    if version < 3:
        assert (finalized, supported, response.finalized_features_epoch) == ({}, {}, -1)
        return
    assert response.finalized_features_epoch > 0
    assert finalized["metadata.version"] == (METADATA_VERSION, METADATA_VERSION)
    assert finalized["eligible.leader.replicas.version"] == (1, 1)
    assert supported["metadata.version"] == (7, METADATA_VERSION)
    if version == 3:
        assert set(supported) == {"metadata.version"}, "its clients trip over a lowest level of 0"
    else:
        assert supported["kraft.version"] == (0, 1)
        assert supported["eligible.leader.replicas.version"] == (0, 1)
        assert supported.keys() >= finalized.keys()


@pytest.mark.parametrize("version", [3, 4, pytest.param(5, marks=pytest.mark.since_4_4)])
@pytest.mark.parametrize(
    ("name", "software_version"),
    [("", "1"), ("x", ""), ("-x", "1"), ("x-", "1"), (".x", "1"), ("a b", "1"), ("x", "1_0"), ("x", "é"), ("x\n", "1")],
)
def test_invalid_client_software_names_are_rejected(
    cluster: Asker, version: int, name: str, software_version: str
) -> None:
    response = versions(cluster, version, name, software_version)
    assert (response.error_code, response.api_keys) == (ErrorCode.INVALID_REQUEST, [])
    assert (response.supported_features, response.finalized_features) == ([], [])
    assert response.finalized_features_epoch == -1


@pytest.mark.parametrize("version", [3, 4, pytest.param(5, marks=pytest.mark.since_4_4)])
@pytest.mark.parametrize(("name", "software_version"), [("a.b-c", "1-2.3"), ("a", "1"), ("a--b", "v1..2")])
def test_valid_client_software_names_are_accepted(
    cluster: Asker, version: int, name: str, software_version: str
) -> None:
    assert versions(cluster, version, name, software_version).error_code == 0


@pytest.mark.since_4_4
def test_wrong_cluster_or_node_id_requires_a_rebootstrap(cluster: Asker) -> None:
    """KIP-1242. The connection remains usable after the error."""
    me = cluster.ask(DescribeClusterRequest(), 0)
    cluster_id, node_id = me.cluster_id, me.brokers[0].broker_id
    assert of_node(cluster, cluster_id, node_id).error_code == 0
    assert of_node(cluster, None, -1).error_code == 0
    for other in ((cluster_id, node_id + 1), ("another", node_id), ("", node_id), (cluster_id, -2)):
        response = of_node(cluster, *other)
        assert (response.error_code, response.api_keys) == (ErrorCode.REBOOTSTRAP_REQUIRED, [])
    for half in ((cluster_id, -1), (None, node_id), ("", -1)):
        response = of_node(cluster, *half)
        assert (response.error_code, response.api_keys) == (ErrorCode.INVALID_REQUEST, [])
    assert versions(cluster, 5).error_code == 0
