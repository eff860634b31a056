"""Under the loss check, a test's waits and readers give the same results as without it."""

import shutil

import pytest

from compat_tests.shake.planted_bugs import SERVICES
from compat_tests.shake.shaking import TIMEOUT
from compat_tests.shake.test_loss_check import check_as_named

pytestmark = [pytest.mark.own_broker, pytest.mark.full, pytest.mark.timeout(2 * TIMEOUT)]

TESTS = """
from threading import Event, Thread

import pytest
from on_confluent_kafka import bill
from test_losses import BILLING, careful, careless, serving

pytestmark = pytest.mark.kafka(topics=["orders", "bills", "dead"], service=BILLING)


@pytest.mark.kafka(brokers=3, service={"after_failure": "waits"})
def test_held_exactly_once_on_three_brokers(kafka):
    stopping = Event()
    service = Thread(target=bill, args=(kafka.client_config() | {"log_level": 0}, stopping))
    service.start()
    try:
        kafka.produce("orders", "tea")
        kafka.wait_until_consumed("billing", "orders", timeout=60)
        assert [record.text for record in kafka.records("bills")] == ["tea"]
    finally:
        stopping.set()
        service.join()


def restart_and_order(kafka, handle):
    for is_restarted in (False, True):
        with serving(kafka, handle):
            kafka.wait_until_assigned("billing", timeout=60)
            if is_restarted:
                kafka.produce("orders", "tea")
                kafka.produce("orders", "rum")
                kafka.wait_until_consumed("billing", "orders", timeout=60)


def test_held_after_a_restart_without_a_commit(kafka):
    restart_and_order(kafka, careful)
    assert len(kafka.records("bills")) == 2


def test_lost_after_a_restart_although_the_test_is_weak(kafka):
    restart_and_order(kafka, careless)
    assert kafka.records("dead") == []
"""


def test_right_services_pass_and_a_lossy_one_fails(tmp_path):
    project = shutil.copytree(SERVICES, tmp_path / "services")
    (project / "test_waits.py").write_text(TESTS, encoding="utf-8")
    assert "3 tests, 1 lost, 0 not proven, 2 held, 0 not applicable, 0 not checked\n" in check_as_named(
        project, "test_waits.py"
    )
