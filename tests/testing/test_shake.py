"""`pytest --kafka-shake` and its markers, in separate pytest runs. The mishaps are tested elsewhere."""

import os
import pty
import subprocess
import sys
import threading
from contextlib import suppress
from xml.etree import ElementTree

import pytest

from pykbroker.testing.shake.survivors import Survivors
from tests.testing.test_plugin import run as run  # the fixture

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]  # A test starts up to 43 brokers, in other processes.
pytest_plugins = ["pytester"]

# write() sends one request without retries, so write-unconfirmed makes it fail. The other mishaps are left out for
# speed.
PRELUDE = """
import pytest
from confluent_kafka import Producer
from pykbroker.workbench.shake.mishaps import NAMES

pytestmark = pytest.mark.kafka(topics=["bills"], shake_except=[name for name in NAMES if name != "write-unconfirmed"])

def write(kafka, **settings):
    errors = []
    producer = Producer(kafka.client_config() | {"retries": 0, "linger.ms": 0} | settings)
    producer.produce("bills", b"1", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(30) == 0
    return errors[0] is None
"""
MISHAP = "write-unconfirmed topic=bills nth=1"
NO_ASYNC = ("-p", "no:trio", "-p", "no:anyio", "-p", "no:asyncio", "-p", "no:hypothesispytest")


@pytest.mark.full
def test_a_finding_is_reported_once_and_its_marker_replays_it(run, pytester, monkeypatch):
    monkeypatch.setenv("COLUMNS", "200")
    module = f"""{PRELUDE}
from itertools import count
from weakref import WeakSet
runs, clients = count(1), WeakSet()

class Client: pass

@pytest.fixture(scope="module")
def shared():
    print("module setup")
    yield
    open("ended", "x").close()
    raise OSError("module teardown")

@pytest.fixture
def fresh():
    return []

#MARKER
def test_bills(kafka, shared, fresh):
    clients.add(client := Client())
    assert len(clients) == 1  # the frames of the failed runs are freed
    fresh.append(1)
    print("run", next(runs), fresh)
    assert write(kafka), "no bill"
"""
    result = run(module, "--kafka-shake", "--junitxml=junit.xml", "-o", "junit_logging=all", *NO_ASYNC)
    result.assert_outcomes(failed=1, errors=1)
    marker = f'@pytest.mark.kafka(mishap="{MISHAP}")'
    result.stdout.fnmatch_lines(
        [
            "*_ ERROR at teardown of test_bills _*",
            "E * OSError: module teardown",
            "*_ test_bills _*",
            "Passes on a healthy Kafka, but failed 3 of 3 times under this mishap:",
            "  *bills*",
            f"To replay it:  {marker}",
            "E * AssertionError: no bill",
            "run 4 [[]1]",
            "*What the broker saw (kafka)*",
            "FAILED *::test_bills - under write-unconfirmed: AssertionError: no bill*",
            "kafka-shake: 1 test, 5 runs, 1 broke, 0 unstable, 0 mishaps not reached, 0 tests not shaken",
        ]
    )
    result.stdout.no_re_match_line("run [1235]|.*FileExistsError")
    [failure] = ElementTree.parse(pytester.path / "junit.xml").iter("failure")
    assert failure.get("message").startswith("under write-unconfirmed")
    assert marker in failure.text

    others = """
from pykbroker.workbench.admin.shaken_waits import extra_wait_seconds

@pytest.mark.kafka(mishap="write-unconfirmed topic=other")
def test_not_reached(kafka): write(kafka)

@pytest.mark.kafka(mishap="write-unconfirmd")
def test_typo(kafka): pass

@pytest.mark.kafka(shake=False)
def test_unshaken(kafka): assert write(kafka)

@pytest.mark.kafka(mishap="write-unconfirmed")
def test_survives(kafka):
    assert write(kafka, **{"enable.idempotence": True, "retries": 5})
    assert kafka._call(extra_wait_seconds) >= 5
"""
    result = run(module.replace("#MARKER", marker).replace("raise OSError", "print").replace('"x"', '"w"') + others)
    result.assert_outcomes(failed=3, passed=2)
    result.stdout.fnmatch_lines(
        [
            "Failed under this mishap:",
            "FAILED *::test_bills - under write-unconfirmed: AssertionError: no bill*",
            "FAILED *::test_not_reached - write-unconfirmed topic=other: The mishap was not reached*",
            "FAILED *::test_typo - *'write-unconfirmd'*",
        ]
    )
    result.stdout.no_fnmatch_line("kafka-shake:*")


@pytest.mark.full
def test_every_kind_of_test_is_shaken_or_counted_under_xdist(run, monkeypatch):
    monkeypatch.setenv("COLUMNS", "200")
    module = f"""{PRELUDE}
import unittest
from itertools import count
flaky_runs, stateful_runs = count(1), count(1)

@pytest.mark.xdist_group("changes the id")
@pytest.mark.parametrize("is_strict", [True, False])
def test_parameters(kafka, is_strict): assert write(kafka) or not is_strict

class TestClass:
    def test_instance_is_new(self, kafka):
        assert vars(self) == {{}}
        self.result = write(kafka)

class Old(unittest.TestCase):
    @pytest.fixture(autouse=True)
    def broker(self, kafka): self.kafka = kafka
    def test_unittest(self): self.assertTrue(write(self.kafka))

@pytest.mark.asyncio
async def test_asyncio(kafka):
    write(kafka)
    assert len(await kafka.aio.wait_for_records("bills", where=bool)) == 1

@pytest.mark.trio
async def test_trio(kafka): assert write(kafka)

@pytest.mark.kafka(process=True)
def test_process(kafka): write(kafka)

def test_cluster(kafka_cluster): write(kafka_cluster)

@pytest.fixture
def results():
    yield (results := [])
    assert all(results)

def test_teardown(kafka, results): results.append(write(kafka))

def test_flaky(kafka):
    write(kafka)
    assert next(flaky_runs) != 2

def test_stateful(kafka):
    write(kafka)
    assert next(stateful_runs) == 1

@pytest.mark.kafka(shake=False)
def test_opted_out(kafka): write(kafka)

def test_session(kafka_session): pass

def test_red(kafka): assert not write(kafka)

def test_closes(kafka): kafka.close()

def test_subtests(kafka, subtests):
    with subtests.test(): assert write(kafka)

def test_without_kafka(): pass
"""
    result = run(module, "--kafka-shake", "-v", "-n", "2", "--dist", "loadgroup", "-p", "no:anyio")
    result.assert_outcomes(passed=12, failed=5)
    result.stdout.fnmatch_lines_random(
        [
            *(f"FAILED *{name}* - under write-unconfirmed: *" for name in ("True", "unittest", "trio", "teardown")),
            "*::test_flaky: unstable under write-unconfirmed *: it failed 1 of 2 times",
            "*::test_stateful: unstable under *without a mishap",
            "*::test_opted_out: not shaken: it is marked shake=False",
            "*::test_session: not shaken: it uses no client",
            "*::test_red: not shaken: it does not pass on a healthy Kafka",
            "*::test_closes: not shaken: it uses no client",
            "*::test_subtests: not shaken: it has subtests*",
            "kafka-shake: 16 tests, 43 runs, 4 broke, 2 unstable, 0 mishaps not reached, 5 tests not shaken*",
        ]
    )


def test_a_hanging_run_is_ended_and_surviving_threads_are_reported(run, pytester):
    pytester.makeini("[pytest]\npykbroker_env = SERVERS\ntimeout = 1000\ntimeout_method = thread")
    module = f"""{PRELUDE}
import asyncio, threading, trio
from pykbroker.system.alarm import Alarm

limits, after = [], Alarm.after

def record(self, seconds):
    limits.append((self, seconds))
    return after(self, seconds)

Alarm.after = record

def test_hangs(kafka):
    if not write(kafka):
        alarm, seconds = limits[-1]
        assert 1000 < seconds < 1020  # each run gets the time of pytest-timeout, and more for the mishap
        assert not any("pytest_timeout" in thread.name for thread in threading.enumerate())
        threading.Thread(target=threading.Event().wait, name="poller", daemon=True).start()
        with after(alarm, 0.01):  # the run's own alarm, but sooner
            threading.Event().wait()

@pytest.mark.kafka(mishap="write-unconfirmed")
def test_hangs_in_trio(kafka):
    write(kafka)

    @trio.run
    async def hang():
        with after(limits[-1][0], 0.01):
            await trio.sleep_forever()

@pytest.mark.asyncio
@pytest.mark.kafka(mishap="write-unconfirmed")
async def test_hangs_in_asyncio(kafka):
    write(kafka)
    try:
        with after(limits[-1][0], 0.01):
            await asyncio.Event().wait()
    finally:
        await asyncio.sleep(0)
        print("the clients were closed")

def test_trio_still_works():
    trio.run(trio.sleep, 0)
"""
    result = run(module, "--kafka-shake", "-p", "no:trio", "-p", "no:anyio", "-p", "no:hypothesispytest")
    result.assert_outcomes(failed=3, passed=1)
    result.stdout.fnmatch_lines(
        [
            "Passes on a healthy Kafka, but failed 3 of 3 times under this mishap:",
            "E * the run was ended at its time limit of *",
            "*_ test_hangs_in_trio _*",
            "*the run was ended at its time limit of *",
            "*_ test_hangs_in_asyncio _*",
            "*the run was ended at its time limit of *",
            "*Captured stdout call*",
            "the clients were closed",
            "*::test_hangs: warning: threads outlived a run and can reach the brokers of later runs*: poller. *",
        ]
    )


@pytest.mark.full
@pytest.mark.parametrize(
    ("options", "progress"), [([], f"test_bills: 1/1 {MISHAP}"), (["-n", "1"], "0 runs done, running test_bills")]
)
def test_a_terminal_shows_the_progress(run, pytester, options, progress):
    pytester.makepyfile(f"{PRELUDE}\ndef test_bills(kafka): write(kafka)")
    ours, theirs = pty.openpty()
    command = [sys.executable, "-m", "pytest", "--kafka-shake", "-p", "no:cacheprovider", *NO_ASYNC, *options]
    with subprocess.Popen(command, stdout=theirs, env=os.environ | {"TERM": "xterm"}) as process:
        os.close(theirs)
        screen = b""
        with open(ours, "rb", buffering=0) as terminal, suppress(OSError):  # Linux ends the output with EIO
            while more := terminal.read(4096):
                screen += more
    assert process.returncode == 0
    assert f"kafka-shake: {progress}" in screen.decode()


def test_the_debugger_ends_the_time_limit_of_a_run(run):
    module = f"""{PRELUDE}
from pykbroker.system.alarm import Alarm

@pytest.mark.kafka(mishap="write-unconfirmed")
def test_debugged(kafka, pytestconfig, monkeypatch):
    write(kafka)
    cancelled = []
    with monkeypatch.context() as patch:
        patch.setattr(Alarm, "cancel", lambda alarm: cancelled.append(alarm))
        pytestconfig.hook.pytest_enter_pdb(config=pytestconfig, pdb=None)
    assert len(cancelled) == 1
"""
    run(module, *NO_ASYNC).assert_outcomes(passed=1)


def test_only_the_exceptions_of_surviving_threads_are_hidden(monkeypatch):
    reported, may_fail = [], threading.Event()
    monkeypatch.setattr(threading, "excepthook", lambda crash: reported.append(crash.thread.name))

    def fail():
        may_fail.wait()
        raise OSError("the broker is closed")

    survivor, later = (threading.Thread(target=fail, name=name, daemon=True) for name in ("survivor", "later"))
    survivors, before = Survivors(), threading.enumerate()
    survivors.install()
    survivor.start()
    survivors.check(before, is_port_fixed=False)
    later.start()
    may_fail.set()
    survivor.join()
    later.join()
    survivors.uninstall()
    assert reported == ["later"]
