"""Runs the tests of tests/broker/handlers over a socket. With --oracle, Apache Kafka confirms their responses."""

from collections.abc import Iterator

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from tests.support.brokers import oracle, pykbroker
from tests.support.raw_client import RawClient
from tests.support.requests.restricted import CLIENT_HOST, SETTINGS, Restricted, acls_of
from tests.support.requests.socket_asker import SocketAsker


@pytest.fixture
def asker(bootstrap: str) -> Iterator[SocketAsker]:
    asker = SocketAsker(bootstrap)
    yield asker
    asker.client.close()


@pytest.fixture
def coordinated(asker: SocketAsker) -> SocketAsker:
    """The broker for the transaction and share state tests."""
    return asker


@pytest.fixture
def sharing(asker: SocketAsker) -> SocketAsker:
    """The broker for the ShareFetch and ShareAcknowledge tests."""
    return asker


@pytest.fixture
def cluster(asker: SocketAsker) -> SocketAsker:
    """The broker for the topic and cluster tests."""
    return asker


@pytest.fixture(scope="module")
def guarded(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Yields the address of a broker with an authorizer."""
    settings = [f"{name}={value}" for name, value in SETTINGS.items()]
    if given := request.config.getoption("--bootstrap"):
        with RawClient(given) as client:
            if client.ask(acls_of(None), 3).error_code == ErrorCode.SECURITY_DISABLED:
                pytest.skip(f"the broker at {given} has no authorizer; it needs {', '.join(settings)}")
        yield given
    elif request.config.getoption("--oracle"):
        with oracle(*settings) as address:
            yield address
    else:
        with pykbroker(tmp_path_factory.mktemp("guarded") / "data", *settings) as broker:
            yield broker.bootstrap


@pytest.fixture
def restricted(guarded: str) -> Iterator[Restricted]:
    """An administrator and a restricted client, for the ACL tests."""
    admin, client = SocketAsker(guarded), SocketAsker(guarded, CLIENT_HOST)
    yield Restricted(admin, client)
    admin.client.close()
    client.client.close()
