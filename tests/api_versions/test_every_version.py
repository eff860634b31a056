"""Every version that ApiVersions advertises gives a successful response, in which all its fields have content.

A response cannot be encoded if it has a field that its version lacks, so such a fault shows only with enough state.
The cases are in the `*_cases` modules. A new API needs a case, and a new field needs state that fills it.
"""

import logging
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from pykbroker.broker.controller.apis import SERVED_BY_CONTROLLER
from pykbroker.broker.dispatch.responses import error_message
from pykbroker.broker.dispatch.served import ALL_APIS, ServedApi
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import API_TABLE, ApiInfo, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from tests.api_versions import (  # noqa: F401  # they fill CASES
    admin_cases,
    controller_cases,
    group_cases,
    record_cases,
    security_cases,
    share_cases,
)
from tests.api_versions.case import CASES, Ask
from tests.api_versions.cluster import Cluster, errors_of
from tests.api_versions.messages import empty_fields
from tests.api_versions.nodes import BROKER, LEADER, running

pytestmark = pytest.mark.slow

NODES = {"broker": BROKER, "controller": LEADER}
HANDLERS = {"broker": ALL_APIS, "controller": SERVED_BY_CONTROLLER}
APIS = [(listener, API_TABLE[key]) for listener, handlers in HANDLERS.items() for key in handlers]
# Kafka too advertises these versions and rejects their requests in such a cluster.
ALWAYS_REJECTED = {
    ("broker", "OffsetCommit"): {0},  # it keeps offsets in ZooKeeper
    ("broker", "OffsetFetch"): {0},
    ("broker", "StreamsGroupTopologyDescriptionUpdate"): {0},  # it needs a Java plug-in
    ("controller", "BrokerRegistration"): {0, 1},  # test_controller_node.py has them on Kafka 3.6
    ("controller", "DescribeCluster"): {0},  # it can only ask for brokers
    ("controller", "Fetch"): set(range(13)),  # the metadata log must be named by its id
}
# A successful response has no content in the fields with these endings.
ALWAYS_EMPTY = ("error_code", "error_message", "throttle_time_ms")


def started(folders: pytest.TempPathFactory, **settings: str) -> Iterator[Cluster]:
    with running(folders.mktemp("cluster"), **settings) as ports, ExitStack() as connections:
        yield Cluster(ports, connections)


@pytest.fixture(scope="module")
def latest(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    yield from started(tmp_path_factory)


@pytest.fixture(scope="module")
def kafka_3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    yield from started(tmp_path_factory, **{"pykbroker.kafka.version": "3.9"})


@pytest.fixture(autouse=True)
def _no_logged_bug(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    yield
    assert not [record.getMessage() for record in caplog.get_records("call") if record.levelno >= logging.ERROR]


def name_of(value: str | ApiInfo) -> str:
    return value if isinstance(value, str) else value.name


@pytest.mark.parametrize("listener", NODES)
def test_the_tested_apis_are_the_advertised_ones(latest: Cluster, listener: str) -> None:
    assert set(latest.advertised(NODES[listener])) == {api.name for on, api in APIS if on == listener}


@pytest.mark.parametrize(("listener", "api"), APIS, ids=name_of)
def test_each_advertised_version_succeeds(latest: Cluster, listener: str, api: ApiInfo) -> None:
    versions = set(latest.advertised(NODES[listener])[api.name])
    if api.key == ApiKey.PRODUCE:
        versions -= {0, 1, 2}  # they are advertised only for the sake of librdkafka
    check(latest, listener, api, versions)


@pytest.mark.parametrize(
    "api", [api for api in API_TABLE.values() if api.oldest_version < api.min_version], ids=name_of
)
def test_each_removed_version_succeeds_on_kafka_3(kafka_3: Cluster, api: ApiInfo) -> None:
    versions = set(kafka_3.advertised(BROKER)[api.name]) & set(range(api.min_version))
    assert versions
    check(kafka_3, "broker", api, versions)


def check(cluster: Cluster, listener: str, api: ApiInfo, versions: set[int]) -> None:
    for version in sorted(versions - ALWAYS_REJECTED.get((listener, api.name), set())):
        case, ask = CASES[listener, api.name], Ask(cluster, NODES[listener], api.name, version)
        case.run(cluster, ask)
        assert not all(map(errors_of, ask.responses)), f"v{version} has no successful response"
        unexplained = [
            path
            for path in empty_fields(api.name, version, ask.responses)
            if not path.endswith(ALWAYS_EMPTY) and path.rpartition(".")[2] not in case.may_be_empty(version)
        ]
        assert not unexplained, f"v{version} leaves fields empty: {unexplained}"
        check_error_response(listener, api, ask)


def check_error_response(listener: str, api: ApiInfo, ask: Ask) -> None:
    """Checks that the error of a request that fails as a whole reaches the client."""
    served = ServedApi(api, HANDLERS[listener][api.key], unstable=False, package=listener)
    served.load()
    error = KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "it failed")
    encoded = error_message(served, ask.requests[0], error, ask.version).encode(ask.version)
    response, _ = served.response_class.decode(encoded, ask.version)
    if not (api.key == ApiKey.DESCRIBE_LOG_DIRS and ask.version < 3):  # they have no field for it
        assert errors_of(response) == {error.code}, f"v{ask.version} loses the error: {response}"
