"""The choice of the HTTP port, and access control on it."""

import os
import socket
import subprocess
import sys
from contextlib import ExitStack, closing

import pytest

from pykbroker.cli.serve import config as serve_config
from pykbroker.cli.serve import http_port
from pykbroker.cli.serve import main as serve
from pykbroker.workbench.web.api.endpoint import endpoints
from pykbroker.workbench.web.port import MAX_STREAMS
from tests.support.http_broker import COMMAND, served
from tests.support.waiting import eventually
from tools.oracle.cluster import free_ports


def port_for(*arguments):
    options = serve.parser().parse_args(["--ephemeral", *map(str, arguments)])
    with closing(http_port.open_port(options, serve_config.load_config(options, {}))) as port:
        return int(port.page.url.removeprefix("http://localhost:"))


def run_open():
    return subprocess.run([sys.executable, "-m", "pykbroker", "open"], capture_output=True, text=True, timeout=40)


@pytest.fixture(autouse=True)
def own_cards(tmp_path, monkeypatch):
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "running"))


@pytest.mark.slow
def test_default_port_is_used_unless_it_is_taken_or_reserved(monkeypatch):
    (usual,) = free_ports(1)
    monkeypatch.setattr(http_port, "DEFAULT_PORT", usual)
    with socket.create_server(("127.0.0.1", usual)):
        assert port_for() != usual
    assert port_for() == usual
    assert port_for("--port", 0) != usual
    assert port_for("--set", f"listeners=PLAINTEXT://localhost:{usual}") != usual
    assert port_for("--port", usual - 1, "--brokers", 2) != usual


@pytest.mark.slow
@pytest.mark.parametrize("arguments", ["", "--brokers 2", "--http-port OFF"])
def test_page_url_is_logged_and_stdout_has_only_the_ready_line(arguments):
    command = [sys.executable, "-m", "pykbroker", "--ephemeral", "--port", "0", "--stop-with-stdin", *arguments.split()]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
        assert process.stdout.readline().startswith("pykbroker ready: ")
        opened = run_open()
        process.stdin.close()
        assert process.stdout.read() == ""
        logged = [line.split()[-1] for line in process.stderr if "The page is at" in line]
    assert logged == opened.stdout.split()
    if "OFF" in arguments:
        assert "has no web page" in opened.stderr
    else:
        assert len(logged) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        "--user alice:a",
        "--user alice:a --brokers 2",
        "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ],
)
def test_secured_broker_generates_an_http_token(arguments, capfd):
    with served(*arguments.split()) as api:
        url, _, token = run_open().stdout.split()
        assert url == api.url
        status, described = api.ask("/api/openapi.json", headers={"Authorization": f"Bearer {token}"}, method="GET")
        assert status == 200
        for path in {*described["paths"], *(each.path for each in endpoints())} - {"/health", "/ready"}:
            assert (api.ask(path, method="GET")[0], api.ask(path)[0]) == (401, 401), path
        assert api.ask("/page/../api/about", method="GET")[0] == 404
    assert token not in capfd.readouterr().err


@pytest.mark.slow
def test_non_loopback_http_host_requires_an_explicit_token():
    environment = os.environ | {"PYKBROKER_HTTP_TOKEN": ""}
    command = [*COMMAND, "--http-host", "0.0.0.0"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=40, env=environment)
    assert (done.returncode, "give --http-token" in done.stderr) == (2, True), done.stderr


@pytest.mark.slow
def test_open_streams_leave_room_for_other_requests():
    def status(connection, path):
        connection.request("GET", path)
        return connection.getresponse().status

    with served() as api, ExitStack() as stack:
        streams = [stack.enter_context(api.connect()) for _ in range(MAX_STREAMS + 1)]
        responses = []  # a response that is garbage collected closes its stream
        for stream in streams:
            stream.request("GET", "/api/events/stream")
            responses.append(stack.enter_context(stream.getresponse()))
        assert [response.status for response in responses] == [200] * MAX_STREAMS + [503]
        for path in "/health", "/metrics", "/api/about":
            with api.connect() as connection:
                assert status(connection, path) == 200
        responses[0].close()
        streams[0].close()

        def open_stream():
            with api.connect() as connection:
                return status(connection, "/api/events/stream")

        eventually(open_stream, lambda code: code == 200)
