"""A shared kit in a thread neither disturbs the tests that do not use it, nor is stopped by them."""

import builtins
import io
import logging
import os
import random
import shutil
import socket
import subprocess
import sys
import threading
import time
import uuid
from contextlib import closing, contextmanager
from importlib import import_module
from inspect import isroutine
from pathlib import Path
from unittest import mock

import pytest
from confluent_kafka import Consumer
from pyfakefs.fake_filesystem_unittest import Patcher

from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.testing import KafkaBroker
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.diagnostics.why_loop import LOG

pytestmark = pytest.mark.own_broker
# These only compute a path, and every library calls them.
PURE = {"fspath", "fsencode", "fsdecode", "join", "split", "splitext", "dirname", "basename", "normpath", "isabs"}


@contextmanager
def calls_of_other_threads():
    """Wraps the functions that tests mock, and collects the calls that pykbroker's threads make to them."""
    calls, own_thread = set(), threading.get_ident()

    def spy(name, function):
        def call(*arguments, **named):
            frame = sys._getframe(1) if threading.get_ident() != own_thread else None
            while frame and not frame.f_globals.get("__name__", "").startswith("pykbroker."):
                frame = frame.f_back
            if frame:
                calls.add(f"{name} in {frame.f_globals['__name__']}:{frame.f_lineno}")
            return function(*arguments, **named)

        return call

    targets = [(module, name) for module in (time, os, os.path, shutil, random, uuid) for name in vars(module)]
    with pytest.MonkeyPatch.context() as patch:
        for module, name in [*targets, (builtins, "open"), (io, "open")]:
            if isroutine(function := getattr(module, name)) and not name.startswith("_") and name not in PURE:
                patch.setattr(module, name, spy(f"{module.__name__}.{name}", function))
        yield calls


async def folder_of(kit):
    return Path(kit.nodes.folder)


@contextmanager
def fake_file_system():
    with Patcher():
        yield set()


@pytest.mark.parametrize("patches", [calls_of_other_threads, fake_file_system])
@pytest.mark.parametrize("brokers", [1, 3])
def test_the_timers_of_an_idle_kit_call_nothing_that_a_test_may_mock(brokers, patches, caplog):
    import_module("trio.testing")  # advance() imports it, which no timer does
    with KafkaBroker(brokers=brokers) as kafka:
        topics = {
            "compacted": {"cleanup.policy": "compact", "segment.ms": 60_000},
            "expiring": {"retention.ms": 60_000, "flush.ms": 1000},
            "deleted": {},
        }
        for topic, settings in topics.items():
            kafka.create_topic(topic, replicas=brokers, settings=settings)
            for value in "ab":
                kafka.produce(topic, value, key="key")
        with closing(Consumer({**kafka.client_config(), "group.id": "g", "auto.offset.reset": "earliest"})) as consumer:
            consumer.subscribe(["compacted"])
            assert consumer.poll(30).value() == b"a"
        kafka.delete_topic("deleted")
        caplog.clear()  # a follower warns if it fetches during the deletion
        with patches() as calls:
            for seconds in (20, 700, 8 * 86_400):
                kafka.clock.advance(seconds=seconds)
        assert sorted(calls) == []
        assert caplog.text == ""
        assert len(kafka.records("compacted")) == 1
        assert kafka.records("expiring") == []
        assert list(kafka._call(folder_of).glob("*/deleted-*")) == []


def test_the_calls_of_a_kit_are_noticed():
    async def read_time(kit):
        time.time()

    with KafkaBroker() as kafka, calls_of_other_threads() as calls:
        kafka._call(read_time)
    assert any(call.startswith("time.time in") for call in calls)


def test_a_kit_with_a_relative_data_directory_survives_chdir(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with KafkaBroker(settings={"log.dirs": "data"}) as kafka:
        monkeypatch.chdir("data")
        kafka.produce("orders", "tea")
        assert (tmp_path / "data" / "orders-0").is_dir()


def broken(*arguments, **named):
    pytest.fail("planted")


BROKEN_LOGGING = {
    "handler": lambda: mock.patch.object(logging.root, "handlers", [mock.Mock(level=0, handle=broken)]),
    "filter": lambda: mock.patch.object(LOG, "filters", [broken]),
    "factory": lambda: mock.patch("logging._logRecordFactory", broken),
    "time": lambda: mock.patch.multiple(time, time=broken, time_ns=broken),
}


@pytest.mark.parametrize("part", BROKEN_LOGGING)
def test_broken_logging_raises_only_outside_of_a_kit(part, capsys):
    async def warn(kit):
        LOG.warning("a line")

    with KafkaBroker() as kafka, BROKEN_LOGGING[part]():
        kafka._call(warn)
        with pytest.raises(pytest.fail.Exception):
            LOG.warning("a line")
    assert "pykbroker.why is lost, because logging raised planted" in capsys.readouterr().err


@pytest.mark.parametrize("is_same_test", [True, False])
def test_a_diagnosis_is_logged_only_in_a_test_that_has_called_the_kit(is_same_test, monkeypatch, caplog):
    async def diagnose(kit):
        why = kit.nodes.any().broker.why
        await why.sweep()
        return why.events()

    with KafkaBroker() as kafka:
        host, _, port = kafka.bootstrap_servers.rpartition(":")
        if not is_same_test:
            monkeypatch.setenv("PYTEST_CURRENT_TEST", "test_other.py::test_other (call)")
        with socket.create_connection((host, int(port))) as client:
            client.sendall(b"GET / HTTP/1.1\r\n\r\n")
            client.makefile("rb").read()
        assert kafka._link._thread.run(diagnose, kafka._link._kit)  # like a timer, this is no call by the test
        assert any(record.name == LOG.name for record in caplog.records) == is_same_test


def test_a_wait_times_out_although_the_kit_was_imported_under_a_mock_of_the_time():
    script = """
from unittest import mock
with mock.patch("time.monotonic", return_value=1.0):
    from pykbroker.testing import KafkaBroker
with KafkaBroker() as kafka:
    kafka.wait_for_records("orders", 1, timeout=0.01)
"""
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, timeout=60, check=False)
    assert b"TimeoutError" in result.stderr


@pytest.mark.parametrize("nursery_of", [lambda kit: kit.nodes.any().broker._data, lambda kit: kit.nodes.nursery])
def test_only_a_failure_in_the_process_of_the_tests_advises_another_process(nursery_of):
    async def bug():
        raise ZeroDivisionError

    async def crash(kit):
        nursery_of(kit).start_soon(bug)
        await kit.wait(lambda: None, lambda: "nothing", 30)

    with pytest.raises((BrokerFailure, RuntimeError), match="process=True"), KafkaBroker() as kafka:
        kafka._call(crash)
    with pytest.raises((BrokerFailure, RuntimeError)) as failure, closing(ThreadLink(Options())) as link:
        link.call(crash)
    assert "process=True" not in str(failure.value)
