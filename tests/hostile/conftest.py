"""All hostile tests share one broker, which must stay healthy whatever a test does to it."""

from collections.abc import Iterator

import pytest

from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from tests.hostile.broker_process import WatchedBroker
from tests.support.raw_client import RawClient

BUG_MARKERS = ("Traceback", "because of a bug", " failed", "CRITICAL")


@pytest.hookimpl(tryfirst=True)
def pytest_itemcollected(item: pytest.Item) -> None:
    if "shared_broker" in item.fixturenames:
        item.add_marker(pytest.mark.unix)  # WatchedBroker counts file descriptors


@pytest.fixture(scope="session")
def shared_broker(tmp_path_factory: pytest.TempPathFactory) -> Iterator[WatchedBroker]:
    broker = WatchedBroker(tmp_path_factory.mktemp("hostile"))
    yield broker
    assert broker.process.stop() == 0


@pytest.fixture
def broker(shared_broker: WatchedBroker) -> Iterator[WatchedBroker]:
    """Checks after the test that old and new connections are served, memory stayed bounded, and no bug was logged."""
    broker = shared_broker
    broker.begin_test()
    request = ApiVersionsRequest(client_software_name="witness", client_software_version="1")
    before = broker.forget_peak()
    with RawClient(broker.bootstrap) as witness:
        assert witness.ask(request, 3).error_code == 0
        yield broker
        assert witness.ask(request, 3).error_code == 0
    assert broker.is_serving()
    grown = broker.peak() - before
    assert grown < broker.allowance, f"{before >> 20} MiB before, {grown >> 20} MiB more at the peak"
    assert not [line for line in broker.process.errors.read_text().splitlines() if is_complaint(line)]


def is_complaint(line: str) -> bool:
    """Returns whether a log line shows a broker bug. INFO lines, such as one on a failed group member, do not count."""
    return " INFO " not in line and any(sign in line for sign in BUG_MARKERS)
