"""`pytest --kafka-shake` on suites that stop early, cache their clients, or use other processes and threads."""

import signal

import pytest

from pykbroker.workbench.shake.mishaps import NAMES
from tests.testing.test_plugin import run as run  # the fixture
from tests.testing.test_shake import NO_ASYNC, PRELUDE
from tests.testing.test_shake_brokers import IMPORTS, verdicts

pytestmark = [pytest.mark.full, pytest.mark.slow, pytest.mark.timeout(600)]
pytest_plugins = ["pytester"]

SHAKE = ("--kafka-shake", "--kafka-shake-report", "shake.json", *NO_ASYNC)


@pytest.mark.parametrize(
    ("ending", "options"),
    [("os._exit(1)", ["-n1"]), ("raise KeyboardInterrupt", []), ("pytest.exit('enough')", [])],
)
def test_no_test_is_lost_when_the_process_stops_during_the_shaking(run, pytester, ending, options):
    module = f"""{PRELUDE}
import os

def test_shared(kafka_session): assert write(kafka_session)

def test_own(kafka):
    if not write(kafka):
        {ending}
"""
    result = run(module, *SHAKE, "--junitxml=junit.xml", *options)
    assert result.ret != 0
    assert result.parseoutcomes()["passed"] == 2
    assert verdicts(pytester) == {"test_shared": "not-shaken", "test_own": "not-shaken"}
    assert 'name="test_shared"' in (pytester.path / "junit.xml").read_text()


def test_maxfail_stops_before_the_waiting_tests_are_shaken(run, pytester):
    module = f"""{PRELUDE}
def test_shared(kafka_session): assert write(kafka_session)
def test_red(): assert False
"""
    run(module, *SHAKE, "-x").assert_outcomes(passed=1, failed=1)
    assert verdicts(pytester) == {"test_shared": "not-shaken"}


def test_a_record_that_a_cached_producer_has_queued_does_not_prevent_shaking(run, pytester):
    module = f"""{PRELUDE}
addresses, queue = {{}}, []

def test_cached(kafka_session):
    queue.append("record")
    assert addresses.setdefault("kafka", kafka_session.bootstrap_servers) == kafka_session.bootstrap_servers
    while queue:
        queue.pop()
        write(kafka_session)
    assert len(kafka_session.records("bills")) == 1
"""
    run(module, *SHAKE).assert_outcomes(passed=1)
    assert verdicts(pytester) == {"test_cached": "passed"}


@pytest.mark.parametrize("scope", ["module", "session"])
def test_the_last_test_gets_the_error_of_a_wider_teardown(run, scope):
    module = f"""{IMPORTS}
@pytest.fixture(scope="{scope}")
def shared():
    with KafkaBroker() as broker:
        yield broker
    raise OSError("disk full")

def test_first(shared): write(shared)
def test_last(): pass
"""
    result = run(module, *SHAKE)
    result.assert_outcomes(passed=2, errors=1)
    result.stdout.fnmatch_lines(
        ["*ERROR at teardown of test_last*", "*test_first: not shaken: a teardown fails when it runs again (OSError*"]
    )


def test_options_take_lists_and_reach_other_threads_and_processes(run):
    module = """
import subprocess, sys
from concurrent.futures import ThreadPoolExecutor
from confluent_kafka import Consumer, TopicPartition
from pykbroker.testing import KafkaBroker

WRITE = '''
import sys, confluent_kafka
errors, producer = [], confluent_kafka.Producer({"bootstrap.servers": sys.argv[1], "retries": 0})
producer.produce("bills", b"1", on_delivery=lambda error, _: errors.append(error))
sys.exit(producer.flush(30) or bool(errors[0]))
'''

def test_elsewhere():
    with ThreadPoolExecutor() as pool:
        broker = pool.submit(KafkaBroker(topics=["bills"]).start).result()
        try:
            subprocess.run([sys.executable, "-c", WRITE, broker.bootstrap_servers], check=True)
        finally:
            pool.submit(broker.close).result()

def test_tombstone(kafka):
    kafka.produce("orders", "1")
    consumer = Consumer(kafka.client_config() | {"group.id": "shop", "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition("orders", 0, 0)])
    try:
        assert consumer.poll(30).value() is not None
    finally:
        consumer.close()
"""
    others = ",".join(name for name in NAMES if name not in ("write-unconfirmed", "tombstone"))
    result = run(module, *SHAKE, "--kafka-shake-also", "undecodable-record, tombstone", "--kafka-shake-except", others)
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(['To replay it: *"write-unconfirmed *', 'To replay it: *"tombstone *'])
    result.stdout.no_fnmatch_line("*undecodable-record*")


def test_sigterm_ends_pytest_only_after_the_waiting_tests_are_reported(pytester):
    pytester.makepyfile(f"""{PRELUDE}
import signal
from pykbroker.testing.shake import termination

termination.GRACE_SECONDS = 600  # A busy machine is slow to write the report.

def test_shared(kafka_session): assert write(kafka_session)
def test_stopped(): signal.raise_signal(signal.SIGTERM)
""")
    result = pytester.runpytest_subprocess(*SHAKE)
    assert result.ret == -signal.SIGTERM
    result.assert_outcomes(passed=1)
    assert verdicts(pytester) == {"test_shared": "not-shaken"}


def test_a_test_that_another_plugin_repeats_counts_as_not_shaken(run, pytester):
    pytester.makeconftest("""
def pytest_configure(config):
    config.pluginmanager.register(type("Plugin", (), {})(), "rerunfailures")
    config.addinivalue_line("markers", "flaky: is repeated")
""")
    module = f"""{PRELUDE}
attempts = iter(range(9))

@pytest.mark.flaky
def test_repeated(kafka): assert write(kafka) and next(attempts)
"""
    run(module, *SHAKE).assert_outcomes(passed=1)
    assert verdicts(pytester) == {"test_repeated": "not-shaken"}
