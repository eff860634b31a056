"""Kits with process=True reuse a child process, and work while the test's process is patched."""

import io
import logging
import os
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stderr
from unittest import mock

import pytest

from pykbroker.testing import BrokerFailure, ConfigError, KafkaBroker, defaults, process_link
from pykbroker.testing.remote import pool
from pykbroker.workbench.admin import lifecycle
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow


def kit(**options):
    return KafkaBroker(process=True, **options)


def child_of(kafka):
    return kafka._link.process


def address_of(kafka):
    host, port = kafka.bootstrap_servers.split(":")
    return host, int(port)


def python(folder, *arguments):
    """Returns only when the kits' processes have ended too, because they share standard error."""
    (data := folder / "data").mkdir()
    command = [sys.executable, "-W", "error::ResourceWarning", *arguments]
    environ = os.environ | {"TMPDIR": str(data), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(
        command, cwd=folder, env=environ, capture_output=True, encoding="utf-8", timeout=100, check=False
    )


def test_the_next_kit_has_the_same_child_and_none_of_the_state():
    with kit() as first:
        child, address = child_of(first), address_of(first)
        first.clock.advance(days=30)
        late = first.produce("orders", "tea").timestamp
        first.kill()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(address)
    with pytest.raises(ConfigError):
        kit(settings={"num.partitions": "many"}).start()
    with kit() as second:
        assert (child_of(second), second.topics()) == (child, [])
        assert second.produce("orders", "tea").timestamp < late


def test_the_default_selects_the_child_that_was_started_ahead(monkeypatch):
    monkeypatch.setattr(defaults, "process", True)
    process_link.start_ahead()
    child = pool._IDLE[-1].process
    with KafkaBroker() as default, KafkaBroker(process=False) as in_thread:
        assert child_of(default) is child
        assert not isinstance(in_thread._link, process_link.ProcessLink)


def test_a_closed_kit_ends_its_waits_and_cannot_reach_the_next_kit():
    with ThreadPoolExecutor() as threads, kit() as first:
        link = first._link
        waiting = threads.submit(first.wait_for_records, "orders", timeout=600)
        eventually(lambda: link._lease._waiting)
    with pytest.raises(RuntimeError, match="has been closed"):
        waiting.result()
    with kit() as second:
        with pytest.raises(RuntimeError, match="has been closed"):
            link.call(lifecycle.kill)
        link.close()
        assert (child_of(second), second.produce("orders", "tea").offset) == (link.process, 0)


def test_a_shared_kit_runs_alongside_kits_that_reuse_another_child():
    children = set()
    with kit() as shared:
        for number in range(2):
            with kit() as own:
                children.add(child_of(own))
                assert [each.produce("orders", "tea").offset for each in (shared, own)] == [number, 0]
    assert len(children) == 1


def test_each_kit_has_the_environment_and_directory_of_its_start(tmp_path, monkeypatch):
    for name in ("first", "second", "named"):
        (tmp_path / name / "data").mkdir(parents=True)
        (tmp_path / name / "pykbroker.toml").write_text(f"[topics.{name}]", encoding="utf-8")
    for name in ("first", "second"):
        monkeypatch.chdir(tmp_path / name)
        monkeypatch.setenv("TMPDIR", str(tmp_path / name / "data"))
        monkeypatch.setenv("PYKBROKER_PROJECT", "../named")
        with kit(project=True) as kafka:
            assert kafka.topics() == ["named"]
        monkeypatch.delenv("PYKBROKER_PROJECT")
        with kit(project=True) as kafka:
            assert (kafka.topics(), len(os.listdir("data"))) == ([name], 1)
        assert os.listdir("data") == []


def test_a_child_that_dies_is_replaced(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with kit() as kafka:
        idle = child_of(kafka)
    idle.kill()
    (busy := child_of(kafka.start())).kill()
    with pytest.raises(BrokerFailure, match="has ended with code"):
        kafka.close()
    with kafka:
        assert len({idle, busy, child_of(kafka)}) == 3
    assert None not in (idle.returncode, busy.returncode)


def send_invalid_frame(address):
    """Makes the broker log a line, without a call of the kit."""
    with socket.create_connection(address) as client:
        client.sendall(b"\xff" * 4)
        assert client.recv(1) == b""


def test_the_log_follows_the_levels_of_the_parent(caplog):
    caplog.set_level(logging.ERROR, "pykbroker")
    with kit() as kafka:
        with caplog.at_level(logging.INFO, "pykbroker"):
            address = address_of(kafka)
            kafka.topics()  # the child has the new level when it responds
            send_invalid_frame(address)
            eventually(lambda: "Closed" in caplog.text)
            assert caplog.records[0].process == child_of(kafka).pid
        caplog.handler.setLevel(logging.NOTSET)
        caplog.clear()
        send_invalid_frame(address)
    assert caplog.text == ""


def cause_diagnosis(kafka):
    """Makes the broker log a warning to pykbroker.why."""
    with socket.create_connection(address_of(kafka)) as client:
        client.sendall(b"GET / HTTP/1.1\r\n\r\n")
        assert client.recv(1) == b""
    eventually(kafka.events)


@pytest.mark.parametrize(
    ("logger", "is_forwarded"),
    [("shop", False), ("", False), ("pykbroker.network", False), ("pykbroker", True), ("pykbroker.why", True)],
)
def test_a_warning_is_logged_if_its_logger_has_a_level_and_is_otherwise_printed(logger, is_forwarded, caplog, capfd):
    with redirect_stderr(io.StringIO()) as replaced, kit() as kafka:
        caplog.set_level(logging.INFO, logger)
        cause_diagnosis(kafka)
        send_invalid_frame(address_of(kafka))
    printed = capfd.readouterr().err
    assert (caplog.text.count("speaks HTTP"), printed.count("speaks HTTP")) == (is_forwarded, not is_forwarded)
    assert (replaced.getvalue(), "Closed" in printed) == ("", False)
    assert ("Closed" in caplog.text) == (logger in ("pykbroker", "pykbroker.network"))


def test_the_notice_of_an_ignored_project_file_is_logged_without_a_level(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pykbroker.toml").write_text("[database]\nurl = 'x'", encoding="utf-8")
    kit(project=True)
    assert "pykbroker project: ignoring" in caplog.text


def test_records_are_held_back_during_a_test_that_does_not_use_the_kit(caplog, monkeypatch):
    caplog.set_level(logging.INFO, "pykbroker")
    with kit() as kafka:
        address = address_of(kafka)
        monkeypatch.setenv("PYTEST_CURRENT_TEST", "test_unrelated (call)")
        send_invalid_frame(address)
        eventually(lambda: "Closed" in str(kafka._link._lease._log._held.copy()))
        assert caplog.text == ""
        with mock.patch("time.time") as time, mock.patch("time.time_ns", time):
            kafka.topics()
        assert ("Closed" in caplog.text, time.called) == (True, False)


ENDING = """
import os, signal, sys
from pykbroker.testing import KafkaBroker
running = KafkaBroker(process=True).start()
with KafkaBroker(process=True) as kafka:
    idle = kafka._link.process.pid
if not (fork := os.fork()):
    with kafka:
        assert kafka._link.process.pid != idle
    sys.exit()
assert os.waitpid(fork, 0)[1] == 0
with kafka:
    assert kafka._link.process.pid == idle
"""


@pytest.mark.full
@pytest.mark.linux
@pytest.mark.parametrize(("end", "code"), [("", 0), ("os.kill(os.getpid(), signal.SIGKILL)", -9)], ids=["exit", "kill"])
def test_a_fork_has_its_own_child_and_all_children_end_with_their_parents(tmp_path, end, code):
    done = python(tmp_path, "-W", "ignore::DeprecationWarning", "-c", ENDING + end)
    assert (done.returncode, done.stderr, os.listdir(tmp_path / "data")) == (code, "", [])


PATCHED = """
import sys
from contextlib import ExitStack
from unittest import mock
import pytest
from pyfakefs.fake_filesystem_unittest import Patcher
from pykbroker.testing import KafkaBroker  # makes the plugin prepare the kit
from pykbroker.testing.remote import pool

NAMES = "subprocess.Popen time.time time.monotonic time.sleep os.stat os.lstat os.getcwd builtins.open socket.socket"

@pytest.mark.parametrize("kind", ["mocks", "pyfakefs"])
def test(kind, request):
    modules = set(sys.modules)
    with ExitStack() as patches:
        mocks = [patches.enter_context(mock.patch(name)) for name in NAMES.split() if kind == "mocks"]
        if kind == "pyfakefs":
            patches.enter_context(Patcher())
        pool.end_idle()
        kafka = request.getfixturevalue("kafka")
        child = kafka._link.process.pid
        assert kafka.topics() == ["orders"]
        kafka.register_schema("avro", {"type": "record", "name": "A", "fields": []})
        kafka.produce("orders", {"id": 1})
        assert kafka.wait_for_records("orders", where="id=1", timeout=60)[0].decoded == {"id": 1}
        with pytest.raises(TimeoutError):
            kafka.wait_for_records("orders", 2, timeout=0)
        kafka.close()
        assert [name for name in sys.modules.keys() - modules if name.startswith("pykbroker")] == []
    assert [each for each in mocks if each.called] == []
    (request.path.parent / f"{child}.pid").touch()
"""


@pytest.mark.full
@pytest.mark.linux
def test_a_fixture_starts_a_child_and_a_project_under_patches_in_a_worker_of_xdist(tmp_path):
    files = {"test_it.py": PATCHED, "pykbroker.toml": "[topics.orders]", "pytest.ini": "[pytest]\npykbroker_process=1"}
    for name, text in files.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    done = python(tmp_path, "-m", "pytest", "-p", "pykbroker.testing.plugin", "-p", "xdist.plugin", "-n1", "-Werror")
    assert (done.returncode, done.stderr) == (0, ""), done.stdout
    assert [os.path.exists(f"/proc/{file.stem}") for file in tmp_path.glob("*.pid")] == [False, False]
