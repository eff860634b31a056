"""The kit's wait methods during a run with a mishap."""

from contextlib import suppress

import pytest

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin import shaken_waits
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.operation import OPERATIONS
from pykbroker.workbench.shake.runs import operations
from tests.support.internal_operations import internal

pytestmark = pytest.mark.slow


@pytest.fixture
def shaken():
    with KafkaBroker() as kafka:
        internal(kafka).use_shaken_waits(0.02)
        yield kafka


def test_each_timeout_is_extended_unless_it_is_zero(shaken, monkeypatch):
    monkeypatch.setattr(shaken_waits, "RECOVERY_SECONDS", 0.01)
    for wait, arguments in (
        (shaken.wait_for_records, ["bills"]),
        (shaken.wait_for_records, ["bills", 1, bool]),
        (shaken.wait_until_consumed, ["mailer"]),
        (shaken.wait_until_assigned, ["mailer"]),
        (shaken.wait_for_request, ["Produce"]),
    ):
        with pytest.raises(TimeoutError, match=r"not within 0\.04 s"):
            wait(*arguments, timeout=0.01)
        with pytest.raises(TimeoutError, match="not within 0 s"):
            wait(*arguments, timeout=0)


@pytest.mark.parametrize(
    "wait",
    [
        pytest.param(lambda kafka: kafka.wait_for_records("bills", timeout=0.01), id="records"),
        pytest.param(lambda kafka: kafka.wait_for_records("bills", where=bool, timeout=0.01), id="where"),
        pytest.param(lambda kafka: kafka.wait_until_quiet(0.01), id="quiet"),
    ],
)
def test_a_wait_is_recorded_until_it_returns_or_times_out(shaken, monkeypatch, wait):
    async def within(cluster, *arguments):
        seen.append((cluster.part(shaken_waits.ShakenWaits), MACHINE.monotonic()))
        return await original(cluster, *arguments)

    seen, original = [], LocalCluster.within
    monkeypatch.setattr(shaken_waits, "RECOVERY_SECONDS", 0.01)
    monkeypatch.setattr(LocalCluster, "within", within)
    before = MACHINE.monotonic()
    with suppress(TimeoutError):
        wait(shaken)
    waits, _ = seen[0]
    assert all(waits.was_waiting(time) for _, time in seen)
    assert not any(map(waits.was_waiting, (before - 0.1, MACHINE.monotonic())))


@pytest.mark.parametrize("where", [None, lambda record: record.value != b"other"])
def test_wait_for_records_includes_records_that_arrive_while_clients_settle(shaken, monkeypatch, where):
    async def settle(cluster):
        await OPERATIONS["produce"](cluster, "bills", b"late")

    monkeypatch.setattr(operations, "settle_after_mishap", settle)
    internal(shaken).use_shaken_waits()
    shaken.produce("bills", b"first")
    assert [record.value for record in shaken.wait_for_records("bills", 1, where)] == [b"first", b"late"]


@pytest.mark.parametrize("where", [None, lambda record: record.value != b"other"])
def test_a_duplicate_does_not_complete_the_count_of_a_wait(monkeypatch, where):
    calls = []

    async def settle(cluster):
        async def copies(topic):
            calls.append(topic)
            if len(calls) == 1:  # only a wait that goes on can see this record
                await OPERATIONS["produce"](cluster, topic, b"slow")
            return [(0, 1)]

        cluster.part(shaken_waits.ShakenWaits).copies = copies

    monkeypatch.setattr(operations, "settle_after_mishap", settle)
    with KafkaBroker() as kafka:
        internal(kafka).use_shaken_waits()
        for _ in range(2):
            kafka.produce("bills", b"fast")
        assert [record.value for record in kafka.wait_for_records("bills", 2, where)] == [b"fast", b"fast", b"slow"]
