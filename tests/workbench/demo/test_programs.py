"""How the demo's programs handle errors."""

import time
from contextlib import contextmanager

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import ClientError
from pykbroker.workbench.demo import shop
from pykbroker.workbench.demo.programs import Program, Seller, Service
from tests.support.waiting import eventually


@pytest.fixture
def kit():
    with KafkaBroker(topics=["orders"]) as broker:
        yield broker


@contextmanager
def running(program):
    program.start()
    try:
        yield program
    finally:
        program.stop()


def fail(error):
    raise error


def test_a_failed_job_stops_the_whole_program():
    error = ValueError("injected")

    class Failing(Program):
        def _jobs(self):
            return [self.stopping.wait, lambda: fail(error)]

    program = Failing("", "billing", "orders")
    program.start()
    assert program.has_ended_by(time.monotonic() + 60)
    assert (program.failure, program.runs) == (error, False)


@pytest.mark.slow
@pytest.mark.parametrize("api", ["OffsetFetch", "ListOffsets", "OffsetCommit"])
def test_a_service_recovers_from_an_outage_that_outlasts_the_retries_of_its_client(kit, monkeypatch, api):
    monkeypatch.setitem(shop.SETTINGS, "default.api.timeout.ms", "0")
    monkeypatch.setitem(shop.SETTINGS, "request.timeout.ms", "30000")
    kit.produce("orders", b'{"id": 7}')
    fault = kit.fail(api, "REQUEST_TIMED_OUT", times=1)
    with running(Service(kit.bootstrap_servers, "billing", "orders", skips_repeats=True)) as service:
        eventually(lambda: kit.committed("billing", "orders") == {0: 1})
    assert (service.failure, service.done, fault.fired) == (None, {7: 1}, 1)


@pytest.mark.slow
def test_a_service_stops_at_an_error_that_is_not_retriable(kit):
    kit.fail("JoinGroup", "GROUP_AUTHORIZATION_FAILED")
    with running(Service(kit.bootstrap_servers, "billing", "orders")) as service:
        eventually(lambda: not service.runs)
    assert "GROUP_AUTHORIZATION_FAILED" in str(service.failure)


@pytest.mark.slow
def test_a_rejected_order_is_not_confirmed(kit):
    kit.fail("Produce", "TOPIC_AUTHORIZATION_FAILED")
    with running(Seller(kit.bootstrap_servers, "shop", "orders")) as seller:
        eventually(lambda: not seller.runs)
    with pytest.raises(ClientError, match="TOPIC_AUTHORIZATION_FAILED"):
        seller.confirm()
    assert (seller.placed[0], seller.confirmed, seller.total) == (1, set(), 0)
