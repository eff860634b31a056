"""The broker as a process: signal handling, exit codes, and the files that remain after it exits."""

import logging
import os
import pty
import signal
import socket
import struct
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from pathlib import Path
from subprocess import PIPE
from typing import ClassVar

import pytest
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.cli.offline.storage import format_fresh
from pykbroker.cli.serve.run_broker import BROKEN, LoopClock, Stops, run

SECONDS = 30


class Process(subprocess.Popen[str]):
    port: int


@contextmanager
def serving(*arguments: str, stdin: int | None = None) -> Iterator[Process]:
    """Starts a broker on a free port, and yields its process once it has printed the ready line."""
    command = [sys.executable, "-m", "pykbroker", "serve", "--host", "127.0.0.1", "--port", "0", *arguments]
    with Process(command, stdin=stdin, stdout=PIPE, stderr=PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            output, _, port = process.stdout.readline().rpartition(":")
            assert output == "pykbroker ready: 127.0.0.1"
            process.port = int(port)
            yield process
        finally:
            process.kill()


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_causes_a_graceful_shutdown(number: signal.Signals, tmp_path: Path) -> None:
    with serving("--data-dir", str(tmp_path)) as process:
        process.send_signal(number)
        _, errors = process.communicate(timeout=SECONDS)
    assert process.returncode == 0
    assert "shutting down gracefully" in errors
    assert "Traceback" not in errors
    assert (tmp_path / ".kafka_cleanshutdown").exists()


@contextmanager
def serving_at_a_terminal(*arguments: str) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Starts a broker with all standard streams on a pseudo-terminal. Yields the process and the master end."""
    screen, terminal = pty.openpty()
    # The first terminal that a session leader opens becomes its controlling terminal.
    command = ["sh", "-c", 'exec "$@" <"$0" >"$0" 2>&1', os.ttyname(terminal), sys.executable, "-m", "pykbroker"]
    command += ["serve", "--host", "127.0.0.1", "--port", "0", *arguments]
    with subprocess.Popen(command, start_new_session=True) as process:
        try:
            output = b""
            while b"stops it" not in output:
                output += os.read(screen, 65536)
            os.close(terminal)
            yield process, screen
        finally:
            process.kill()


@pytest.mark.slow
def test_closing_the_terminal_causes_a_graceful_shutdown(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with serving_at_a_terminal("--ephemeral") as (process, screen):
        assert list(tmp_path.iterdir())
        os.close(screen)
        process.send_signal(signal.SIGHUP)  # A shell also sends SIGHUP to its jobs.
        assert process.wait(timeout=SECONDS) == 0
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
def test_a_terminal_paused_by_ctrl_s_does_not_block_shutdown(tmp_path: Path) -> None:
    with serving_at_a_terminal("--data-dir", str(tmp_path)) as (process, screen):
        os.write(screen, b"\x13")
        process.terminate()
        assert process.wait(timeout=SECONDS) == 0
        os.close(screen)
    assert (tmp_path / ".kafka_cleanshutdown").exists()


@pytest.mark.slow
def test_sighup_is_ignored_under_nohup(tmp_path: Path) -> None:
    handler = signal.signal(signal.SIGHUP, signal.SIG_IGN)  # Children inherit this, as under nohup.
    try:
        with serving("--data-dir", str(tmp_path)) as process:
            process.send_signal(signal.SIGHUP)
            process.terminate()
            _, errors = process.communicate(timeout=SECONDS)
    finally:
        signal.signal(signal.SIGHUP, handler)
    assert process.returncode == 0
    assert "SIGTERM: shutting down gracefully" in errors
    assert "SIGHUP" not in errors


@pytest.mark.slow
def test_an_unread_stderr_pipe_does_not_block_the_broker(tmp_path: Path) -> None:
    """Many test fixtures start the broker with stderr=PIPE and never read it."""
    with serving("--data-dir", str(tmp_path), "--log-level", "debug") as process:
        for version in range(800):  # Each version logs a separate line.
            with socket.create_connection(("127.0.0.1", process.port), timeout=SECONDS) as client:
                client.sendall(struct.pack(">ihhih", 10, 999, version, 1, -1))
                client.recv(1000)
        process.terminate()
        _, errors = process.communicate(timeout=SECONDS)
    assert process.returncode == 0
    assert len(errors) > 65536
    assert errors.endswith("\n")
    assert "SIGTERM: shutting down gracefully" in errors


@pytest.mark.slow
def test_closing_stdin_causes_a_graceful_shutdown(tmp_path: Path) -> None:
    with serving("--data-dir", str(tmp_path), "--stop-with-stdin", stdin=PIPE) as process:
        assert process.poll() is None
        _, errors = process.communicate(timeout=SECONDS)
    assert process.returncode == 0
    assert "standard input was closed: stopping" in errors
    assert (tmp_path / ".kafka_cleanshutdown").exists()


@pytest.mark.slow
def test_closing_stdin_and_then_sigterm_is_still_graceful(tmp_path: Path) -> None:
    with serving("--data-dir", str(tmp_path), "--stop-with-stdin", stdin=PIPE) as process:
        assert process.stdin is not None
        process.stdin.close()
        process.terminate()
        assert process.stderr is not None
        errors = process.stderr.read()
        process.wait(timeout=SECONDS)
    assert process.returncode == 0
    assert "stopping immediately" not in errors
    assert (tmp_path / ".kafka_cleanshutdown").exists()


@pytest.mark.parametrize(("gets_sigterm", "done"), [(True, ["stop", "stop"]), (False, ["stop", "abandon"])])
async def test_closed_stdin_forces_the_shutdown_only_without_sigterm(
    gets_sigterm: bool, done: list[str], monkeypatch: pytest.MonkeyPatch, autojump_clock: object
) -> None:
    class Node:
        is_serving = True
        calls: ClassVar[list[str]] = []

        def stop(self) -> None:
            self.calls.append("stop")

        def abandon(self) -> None:
            self.calls.append("abandon")

    async def signals() -> AsyncIterator[int]:
        if gets_sigterm:
            yield signal.SIGTERM

    stdin, parent = socket.socketpair()
    parent.close()
    monkeypatch.setattr(sys, "stdin", stdin)
    with stdin, trio.CancelScope() as everything:
        stops = Stops(Node(), everything)
        await stops.watch_signals(signals())
        await stops.watch_stdin()
    assert Node.calls == done
    assert everything.cancel_called is not gets_sigterm


async def test_closed_stdin_leaves_a_broker_that_stops_last_time_for_its_controlled_shutdown(
    monkeypatch: pytest.MonkeyPatch, autojump_clock: object
) -> None:
    times: list[float] = []

    class Node:
        def stop(self) -> None:
            times.append(trio.current_time())

        abandon = stop

    stdin, parent = socket.socketpair()
    parent.close()
    monkeypatch.setattr(sys, "stdin", stdin)
    with stdin:
        stops = Stops(Node(), trio.CancelScope())
        stops.stop_delay = lambda: 1.0
        await stops.watch_stdin()
    assert times[1] - times[0] == pytest.approx(2)


@pytest.mark.slow
def test_stop_with_stdin_rejects_dev_null(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "pykbroker", "--port", "0", "--data-dir", str(tmp_path), "--stop-with-stdin"]
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS, check=False
    )
    assert done.returncode == 2
    assert done.stderr == "pykbroker: --stop-with-stdin: standard input must be a pipe, a socket or a terminal\n"


@pytest.mark.slow
def test_ephemeral_data_is_deleted_on_exit(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with serving("--ephemeral") as process:
        (folder,) = tmp_path.iterdir()
        assert (folder / "meta.properties").exists()
        process.terminate()
        process.communicate(timeout=SECONDS)
    assert process.returncode == 0
    assert list(tmp_path.iterdir()) == []


CLUSTER = "5L6g3nShT-eMCtK--X86sw"


@pytest.mark.slow
def test_cluster_id_is_taken_from_the_environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("CLUSTER_ID", CLUSTER)
    for _ in range(2):
        with serving("--data-dir", str(tmp_path)) as process:
            process.terminate()
            process.communicate(timeout=SECONDS)
        assert process.returncode == 0
        assert f"cluster.id={CLUSTER}\n" in (tmp_path / "meta.properties").read_text()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("other", f"CLUSTER_ID=other: {{}} belongs to cluster {CLUSTER}, not other: give that cluster's id, or name"),
        pytest.param("ü" * 2**14, "CLUSTER_ID: a cluster id must be", id="too long"),
    ],
)
def test_a_different_or_invalid_cluster_id_is_rejected(
    value: str, message: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    format_fresh(BrokerConfig({"log.dirs": str(tmp_path)}), CLUSTER)
    monkeypatch.setenv("CLUSTER_ID", value)
    done = subprocess.run(
        [sys.executable, "-m", "pykbroker", "--port", "0", "--data-dir", str(tmp_path)],
        capture_output=True,
        text=True,
        timeout=SECONDS,
        check=False,
    )
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert message.format(tmp_path) in line


@pytest.mark.slow
def test_a_directory_in_use_exits_2_with_a_one_line_error(tmp_path: Path) -> None:
    with serving("--data-dir", str(tmp_path)) as first:
        second = subprocess.run(
            [sys.executable, "-m", "pykbroker", "--port", "0", "--data-dir", str(tmp_path)],
            capture_output=True,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        assert first.poll() is None
    assert second.returncode == 2
    assert second.stdout == ""
    (line,) = second.stderr.splitlines()
    assert f"{tmp_path} is in use by another broker" in line


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--brokers", "2")])
def test_a_file_as_data_directory_is_reported_in_one_line(options: tuple[str, ...], tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    command = [sys.executable, "-m", "pykbroker", "--port", "0", "--data-dir", str(tmp_path / "file"), *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert f"{tmp_path}/file is a file; choose another with --data-dir" in line


def test_an_unexpected_exception_exits_with_code_1(caplog: pytest.LogCaptureFixture, tmp_path: Path) -> None:
    class Broken:
        is_serving = is_stopping = False
        page = cluster = registry_url = None

        def __init__(self, config: BrokerConfig) -> None:
            return

        async def run(self, on_ready: object) -> None:
            raise ZeroDivisionError("a bug")

    with caplog.at_level(logging.CRITICAL):
        assert run(BrokerConfig({"log.dirs": str(tmp_path)}), make_node=Broken, on_ready=print) == BROKEN
    assert "ZeroDivisionError: a bug" in caplog.text


def test_the_loop_clock_converts_a_deadline_to_a_sleep_time() -> None:
    clock = LoopClock()
    clock.start_clock()
    assert 0 <= clock.deadline_to_sleep_time(clock.current_time() + 5) <= 5
