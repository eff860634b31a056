"""`pytest --kafka-versions`, in a separate pytest run."""

import os

import pytest

from tests.support.brokers import ROOT

pytestmark = pytest.mark.slow
pytest_plugins = ["pytester"]

HELPERS = r"""
import socket, pytest
from pykbroker.workbench.admin.upgrade.observation import observe_removed
from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method

def use(kafka, request):
    with socket.create_connection(tuple(kafka.bootstrap_servers.split(":"))) as client:
        client.sendall(bytes.fromhex("00000015 0002 0000 00000001 0003 6f6c64 ffffffff 00000000"))  # ListOffsets v0
        assert bool(client.recv(100)) == ("4.4" not in request.node.name)
    assert f"[kafka-{method(observe_removed)(kafka).version}]" in request.node.name
"""
SUITE = """
@pytest.fixture(scope="session")
def application(kafka_session):
    return kafka_session

@pytest.fixture(scope="module")
def own():
    with KafkaBroker() as kafka:
        yield kafka

def test_fresh(kafka, request, pykbroker_kafka_version):
    use(kafka, request)
    kafka.clear()
    assert pykbroker_kafka_version in request.node.name

def test_shared(application, request):
    use(application, request)

def test_unmarked():
    KafkaBroker().start().close()

@pytest.mark.kafka
def test_own(own, request):
    use(own, request)

@pytest.mark.kafka(version="3.6")
def test_pinned(kafka):
    pass

def test_without_kafka():
    pass
"""


@pytest.fixture
def run(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT), prepend=os.pathsep)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")

    def run_module(text, *arguments):
        pytester.makepyfile(test_it=text)
        return pytester.runpytest_subprocess("-p", "pykbroker.testing.plugin", *arguments)

    return run_module


@pytest.mark.parametrize("more", [(), ("-p", "xdist.plugin", "-n", "1")], ids=["alone", "xdist"])
def test_each_kind_of_fixture_gets_each_release(run, more):
    result = run(HELPERS + SUITE, "--kafka-versions", "v2.8.2, 3.9-ZooKeeper,4.4,2.8,", *more)
    result.assert_outcomes(passed=12)
    assert result.ret == 1
    lines = [f"Kafka {version}: 3 passed" for version in ("2.8", "3.9-zookeeper")]
    lines += ["Kafka 4.4: failed, because the broker rejected ListOffsets v0 (the tests: 3 passed)"]
    lines += ["These would stop*", "  client old used the request version ListOffsets v0"]
    result.stdout.fnmatch_lines([*lines, "Incomplete: the broker of test_it.py::test_unmarked has*"], consecutive=True)


def test_shaken_runs_keep_their_release(run):
    test = """
from confluent_kafka import Producer

def test_shared(kafka_session, pykbroker_kafka_version):
    assert method(observe_removed)(kafka_session).version == pykbroker_kafka_version
    kafka_session.create_topic("t")
    producer = Producer(kafka_session.client_config() | {"enable.idempotence": True})
    producer.produce("t", b"x")
    assert producer.flush(60) == 0
    print(pykbroker_kafka_version, "has run")
"""
    shake = "--kafka-shake", "--kafka-shake-except", "write-outage"
    result = run(HELPERS + test, "-s", "--kafka-versions=3.9,4.4", *shake)
    result.assert_outcomes(passed=2)
    assert result.stdout.str().count("3.9 has run") == result.stdout.str().count("4.4 has run") > 1
    result.stdout.fnmatch_lines(["Kafka 3.9: 1 passed", "Kafka 4.4: 1 passed", "No client has used*"])


@pytest.mark.parametrize("fixture", ["", "kafka"])
def test_a_run_that_observes_no_client_fails(run, fixture):
    result = run(f"def test_it({fixture}): pass", "--kafka-versions", "3.9")
    assert result.ret == 1
    result.stdout.fnmatch_lines(["Kafka 3.9: *not tested*", "It is not known*"])


def test_a_test_that_fails_only_on_kafka_4_is_named(run):
    result = run("def test_it(kafka): kafka.produce('t', b'x', timestamp=2**50)", "--kafka-versions", "3.9,4.4")
    result.stdout.fnmatch_lines(["These would stop*", "  test_it.py::test_it* failed on Kafka 4.4, but passed*"])


def test_a_projects_own_option_keeps_its_meaning(run, pytester):
    pytester.makeconftest("def pytest_addoption(parser): parser.addoption('--kafka-versions')")
    result = run("def test_it(pytestconfig): assert pytestconfig.option.kafka_versions == 'x'", "--kafka-versions", "x")
    assert result.ret == 0
