"""Calls that have checked nothing are reported, also if the test passes."""

import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker.cli.main import main
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.testing import KafkaBroker
from tests.support import http_broker
from tests.support.raw_client import RawClient
from tests.workbench.loading.test_partial_copies import GOLDEN

pytest_plugins = ["pytester"]
TYPO = "records(topic='ordres') matched nothing. The broker has seen no topic 'ordres'. Did you mean 'orders'?"


@pytest.fixture
def kafka(monkeypatch):
    with KafkaBroker(topics=["orders"]) as broker:
        yield broker
        monkeypatch.setenv("PYTEST_CURRENT_TEST", "")  # keeps the notices out of this suite's summary


def use_names(kafka):
    with RawClient(kafka.bootstrap_servers, client_id="shop") as client:
        client.ask(FindCoordinatorRequest(key="billing"), 2)
        client.ask(FindCoordinatorRequest(key_type=1, coordinator_keys=["payments"]), 4)


@pytest.mark.parametrize(
    ("call", "ending"),
    [
        (lambda kafka: kafka.records("ordres"), TYPO),
        (lambda kafka: kafka.records("orders", 1), "it has 1 partition, counted from 0."),
        (lambda kafka: kafka.wait_for_records("Orders", 0), "'orders'?"),
        (lambda kafka: kafka.poll_records("orders ", {}, 0), "'orders'?"),
        (lambda kafka: kafka.committed("biling", "orders"), "'billing'?"),
        (lambda kafka: kafka.committed("billing", "ordres"), "'orders'?"),
        (lambda kafka: kafka.coordinator("biling"), "'billing'?"),
        (lambda kafka: kafka.requests(topic="ordres"), "'orders'?"),
        (lambda kafka: kafka.requests(client_id="shpo"), "'shop'?"),
        (lambda kafka: kafka.fail("Produce", "NOT_ENOUGH_REPLICAS", topic="ordres").fired, "'orders'?"),
        (lambda kafka: kafka.hold("EndTxn", transactional_id="payment"), "'payments'?"),
        (lambda kafka: kafka.cut_off("shpo"), "'shop'?"),
        (lambda kafka: kafka.disconnect("Produce", topic="orders"), "No request of a client matched it."),
        (lambda kafka: kafka.slow_disk(1), "No request of a client matched it."),
    ],
)
def test_a_call_that_matches_nothing_is_reported_once(kafka, call, ending):
    call(kafka)
    call(kafka)
    use_names(kafka)
    kafka.clear()
    [notice] = kafka.notices()
    assert notice.endswith(ending)


def test_a_correct_test_gets_no_notice(kafka):
    assert kafka.records("bills", 1) == kafka.requests(client_id="shop") == []
    assert kafka.committed("billing", "bills") == {}
    kafka.delay("FindCoordinator", 0)
    kafka.disconnect("FindCoordinator", skip=5)
    with kafka.disconnect("Produce") as unexpected:
        use_names(kafka)
    assert unexpected.fired == 0
    kafka.delete_topic(kafka.create_topic("bills", 2))
    kafka.stop()
    assert kafka.notices() == []


def test_a_load_that_splits_a_key_or_lacks_schemas_is_reported_once(kafka, tmp_path):
    kafka.create_topic("split", 2)
    for partition in (0, 1):
        kafka.produce("split", "v", key="k", partition=partition)
    kafka.produce("orders", b"\0\0\0\0\x07\x06tea")
    for topic in ("split", "orders"):
        kafka.save(topic, tmp_path / topic)
        for _ in range(2):
            kafka.load(tmp_path / topic, "copy")
            kafka.delete_topic("copy")
    split, unknown = kafka.notices()
    assert split.startswith("Topic copy: the file has 1 key in several partitions")
    assert unknown.startswith("Topic copy: the records seem to have schema ids (7)")


def test_a_load_that_only_changes_retention_and_schema_ids_gets_no_notice(kafka, caplog):
    kafka.register_schema("other-value", '"string"')
    kafka.load(GOLDEN, "copy")
    assert "rewrote the schema id" in caplog.text
    assert kafka.notices() == []


def test_a_full_disk_that_never_fires_is_reported(kafka):
    kafka.stop()  # a running broker may write a checkpoint at any time
    kafka.full_disk()
    assert kafka.notices() == ["full_disk() never fired. Nothing was written to that disk."]


def test_an_isr_fault_that_never_fires_is_reported(monkeypatch):
    with KafkaBroker(brokers=2) as kafka:
        monkeypatch.setenv("PYTEST_CURRENT_TEST", "")
        kafka.below_min_isr(kafka.create_topic("orders", replicas=2, settings={"min.insync.replicas": 2}))
        assert kafka.notices() == ["below_min_isr('orders') never fired. No client wrote there with acks=all."]


def test_consume_reports_an_absent_key_and_a_new_group(kafka, capfd):
    def consume(option):
        assert main(["consume", "orders", "-e", option, "-b", kafka.bootstrap_servers]) == 0
        out, err = capfd.readouterr()
        return out, err.partition(".")[0]

    kafka.produce("orders", "tea", key="ann")
    assert consume("--key=ann") == ("tea\n", "")
    assert consume("--key=Ann") == ("", "No records with this key there")
    notice = "The group g has no offsets for orders yet, so it starts at the earliest offset"
    assert consume("--group=g") == ("tea\n", notice)
    assert consume("--group=g") == ("", "")


def test_unsetting_a_misspelled_config_gives_a_warning(kafka, capsys):
    unset = "--unset=retention.msec", "--unset=segment.ms"
    assert main(["topics", "alter", "orders", *unset, "-b", kafka.bootstrap_servers]) == 0
    [warning] = capsys.readouterr().err.splitlines()
    assert warning.endswith("Did you mean retention.ms?")


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("-p", "xdist.plugin", "-n1")], ids=["plain", "xdist"])
def test_the_summary_of_pytest_has_the_notices_of_passed_tests(pytester, monkeypatch, options):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).resolve().parents[3]))
    pytester.makepyfile(
        test_it="""
        def test_shared(kafka_session):
            assert kafka_session.records("absent") == []

        def test_own(kafka):
            kafka.create_topic("orders")
            assert kafka.records("ordres") == []
        """
    )
    result = pytester.runpytest_subprocess("-p", "pykbroker.testing.plugin", "-Werror", *options)
    result.assert_outcomes(passed=2)
    assert result.outlines.count(f"pykbroker notice: test_it.py::test_own: {TYPO}") == 1
    result.stdout.fnmatch_lines(["pykbroker notice: records(topic='absent')*"])


@pytest.mark.slow
def test_a_script_prints_the_notices_of_closed_and_unclosed_brokers():
    script = """
from pykbroker.testing import KafkaBroker
with KafkaBroker(topics=["orders"], process=True) as kafka:
    kafka.records("ordres")
KafkaBroker(topics=["orders"]).start().records("ordres")
"""
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert (done.stdout, done.stderr) == ("", f"pykbroker notice: {TYPO}\n" * 2)


@pytest.mark.slow
def test_run_prints_the_notices_of_all_its_kits():
    script = """
import os
from tests.support.http_broker import HttpPort
api = HttpPort(os.environ["PYKBROKER_HTTP_URL"])
deleted, left = (api.call("kits", test=name)["path"] for name in ("deleted", "left"))
for path in ("/api", deleted, left):
    assert api.ask(f"{path}/records", {"topic": "ordres"}) == (200, [])
assert api.ask(deleted, method="DELETE") == (200, None)
"""
    command = [sys.executable, "-m", "pykbroker", "run", "--topic=orders", "--", sys.executable, "-c", script]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert sorted(done.stderr.splitlines()) == [f"pykbroker notice: {kit}{TYPO}" for kit in ("deleted: ", "left: ", "")]


@pytest.mark.slow
def test_brokers_in_separate_processes_report_their_names():
    with http_broker.served("--brokers=2") as api:
        api.call("create_topic", name="orders")
        assert api.call("records", topic="ordres") == api.call("records", topic="orders") == []
        assert api.call("notices") == [TYPO]
