"""`pykbroker cluster`: its requests to the supervisor, its output, and its one-line errors."""

import json
import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from pykbroker.cli.main import main
from pykbroker.cli.serve.directories import shared_directory
from pykbroker.workbench.supervisor import socket_path

STATUS = {
    "cluster_id": "c",
    "console": {"pid": 7, "memory": 1 << 20},
    "brokers": [
        {"broker": 1, "address": "h:9092", "pid": 8, "state": "serving", "how": "", "fenced": False, "leaders": 2,
         "replicas": 3, "behind": 0, "memory": 2 << 20}
    ],
    "partitions": 3,
    "under_replicated": 0,
    "leaderless": 0,
}  # fmt: skip


@contextmanager
def fake_supervisor(directory: Path, answer: dict[str, Any] | None) -> Iterator[list[dict[str, Any]]]:
    """Runs a fake supervisor that sends `answer` once, or disconnects if it is None. Yields the received requests."""
    requests: list[dict[str, Any]] = []
    listener = socket_path.listen(str(directory))

    def serve() -> None:
        connection, _ = listener.accept()
        with connection, connection.makefile("rb") as lines:
            requests.append(json.loads(lines.readline()))
            if answer is not None:
                connection.sendall(json.dumps(answer).encode() + b"\n")

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield requests
        thread.join()
    finally:
        listener.close()


def run(directory: Path, *arguments: str) -> int:
    return main(["cluster", *arguments, "--data-dir", str(directory)])


def test_status_prints_a_table_or_json(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with fake_supervisor(tmp_path, STATUS) as requests:
        assert run(tmp_path, "status") == 0
    assert requests == [{"command": "status"}]
    assert "1       h:9092   8    serving  2        3         0       2 MiB" in capsys.readouterr().out
    with fake_supervisor(tmp_path, STATUS):
        assert run(tmp_path, "status", "--json") == 0
    assert json.loads(capsys.readouterr().out) == STATUS


@pytest.mark.parametrize("command", ["start", "stop", "kill"])
def test_start_stop_and_kill_are_sent_to_the_supervisor(
    command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with fake_supervisor(tmp_path, {"error": ""}) as requests:
        assert run(tmp_path, command, "2") == 0
    assert requests == [{"command": command, "broker": 2}]
    assert capsys.readouterr() == ("", "")


def test_an_error_from_the_supervisor_is_printed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with fake_supervisor(tmp_path, {"error": "there is no broker 9, only 1 to 3"}):
        assert run(tmp_path, "stop", "9") == 1
    assert capsys.readouterr().err == "pykbroker cluster: there is no broker 9, only 1 to 3\n"


def test_a_supervisor_that_exits_before_responding_is_reported(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with fake_supervisor(tmp_path, None):
        assert run(tmp_path, "stop", "1") == 1
    assert "the supervisor exited before it responded" in capsys.readouterr().err


def test_a_missing_supervisor_is_reported(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(socket_path, "listening", list)
    for _ in range(2):
        assert run(tmp_path, "status") == 2
        assert f"no supervisor runs on {tmp_path}: start it with" in capsys.readouterr().err
        socket_path.listen(str(tmp_path)).close()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["status", "1"], "status takes no number"),
        (["kill", "1", "2"], "kill takes the number of one broker"),
        (
            ["stop"],
            "stop takes the number of one broker. To stop the whole cluster, press Ctrl-C where it runs, or run "
            "`pykbroker down` if `up` has started it",
        ),
    ],
)
def test_a_missing_or_extra_broker_number_is_a_usage_error(
    arguments: list[str], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(tmp_path, *arguments) == 2
    assert capsys.readouterr().err == f"pykbroker cluster: {message}\n"


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["remove"], "remove takes the ids of brokers"),
        (["remove", "-1"], "remove takes the ids of brokers"),
        (["remove", "2"], "remove takes no --data-dir"),
        (["stop", "2", "--accept-loss"], "--accept-loss belongs to `pykbroker cluster remove`"),
        (["-b", "localhost:1", "kill", "2"], "--bootstrap belongs to `pykbroker cluster remove`"),
    ],
)
def test_remove_and_the_other_actions_reject_the_options_of_each_other(
    arguments: list[str], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit, match="2"):
        run(tmp_path, *arguments)
    assert message in capsys.readouterr().err


def test_options_work_before_the_action(tmp_path: Path) -> None:
    with fake_supervisor(tmp_path, {"error": ""}) as requests:
        assert main(["cluster", "--data-dir", str(tmp_path), "stop", "--json", "2"]) == 0
    assert requests == [{"command": "stop", "broker": 2}]


def test_a_cluster_has_its_own_default_data_directory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", "/home/me/data")
    assert shared_directory(is_cluster=True) == "/home/me/data/pykbroker-cluster"


@pytest.mark.linux
def test_a_supervisor_on_another_directory_is_suggested(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    # Only a socket with a short path is listed, and the path of tmp_path may have any length.
    with TemporaryDirectory(prefix=os.fsdecode("Zoë ".encode()), dir="/tmp") as there:
        with socket_path.listen(there):
            assert there in socket_path.listening()
        assert there not in socket_path.listening()
    monkeypatch.setattr(socket_path, "listening", lambda: ["/other data"])
    assert run(tmp_path, "status") == 2
    assert capsys.readouterr().err == (
        f"pykbroker cluster: no supervisor runs on {tmp_path}: to select a running cluster, add "
        "--data-dir '/other data'\n"
    )
