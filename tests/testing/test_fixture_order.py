"""With `pykbroker_env`, the broker runs for as long as the application's fixture, or pytest says why it does not."""

import pytest

pytestmark = pytest.mark.slow
pytest_plugins = ["pytester"]

APPLICATION = """
import os, socket
import pytest
from pykbroker.testing import kafka_fixture

def connect():
    socket.create_connection(tuple(os.environ["SERVERS"].split(":"))).close()

def application():
    connect()
    yield
    connect()
"""


@pytest.fixture
def run(pytester):
    def run_modules(**texts):
        pytester.makeini("[pytest]\npykbroker_env = SERVERS")
        pytester.makepyfile(**{name: APPLICATION + text for name, text in texts.items()})
        return pytester.runpytest_subprocess("--disable-plugin-autoload", "-p", "pykbroker.testing.plugin")

    return run_modules


def test_the_kit_starts_before_the_application_and_closes_after_it(run):
    test = "\n@pytest.mark.parametrize('case', [1, 2])\ndef test_it(app, case, kafka): pass"
    result = run(
        test_named="app = pytest.fixture(application, name='app')" + test,
        test_autouse="app = pytest.fixture(application, name='app', autouse=True)" + test,
        test_shared="app = pytest.fixture(application, name='app', scope='module')\nkafka = kafka_fixture()" + test,
        test_wrapped="app = pytest.fixture(application, name='app')\n@pytest.fixture\ndef kafka(kafka): yield" + test,
    )
    result.assert_outcomes(passed=8)
    result.stdout.no_fnmatch_line("*pykbroker notice*")


def test_a_marker_that_an_earlier_fixture_adds_still_applies(run):
    module = """
@pytest.fixture(autouse=True)
def topics(request):
    request.node.add_marker(pytest.mark.kafka(topics=["orders"]))

@pytest.mark.parametrize("case", [1, 2])
def test_it(kafka, case):
    assert list(kafka.topics()) == ["orders"]
"""
    run(test_marker=module).assert_outcomes(passed=2)


def test_an_application_with_a_wider_scope_is_named(run):
    consuming = """
from confluent_kafka import Consumer

@pytest.fixture(scope="module")
def service():
    yield Consumer({"bootstrap.servers": os.environ["SERVERS"], "group.id": "billing", "enable.auto.commit": False})

def test_without_a_member(service, kafka): pass

def test_with_a_member(service, kafka):
    service.subscribe([kafka.create_topic()])
    while not service.assignment():
        service.poll(0.1)
"""
    connecting = "app = pytest.fixture(application, name='app', scope='session')\ndef test_it(app, kafka): pass"
    without = "client = pytest.fixture(application, name='client')\ndef test_it(client): pass"
    result = run(test_consuming=consuming, test_connecting=connecting, test_without=without)
    result.assert_outcomes(passed=2, errors=2)
    result.stdout.fnmatch_lines(["No broker ran at the address*`client`*the argument `kafka`*"])
    result.stdout.fnmatch_lines(['*test_with_a_member: *consumers of billing*`service`*kafka_fixture(scope="module")*'])
    result.stdout.fnmatch_lines(['No broker ran yet. If the fixture `app` *kafka_fixture(scope="session")*'])
