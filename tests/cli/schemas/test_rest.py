"""The registry client of the commands, against a small server on loopback."""

import ssl
import threading
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import pytest

from pykbroker.broker.node.secured import Secured
from pykbroker.broker.security.tls import own_authority
from pykbroker.cli.main import main
from pykbroker.cli.schemas import rest
from tests.support.http_server import LoopbackServer

pytestmark = pytest.mark.slow
Capture = pytest.CaptureFixture[str]
BASIC = "Basic " + b64encode(b"al:s3@cr/et").decode()


@contextmanager
def registry(status: int, body: bytes, tls: ssl.SSLContext | None = None) -> Iterator[tuple[str, list[str | None]]]:
    """Yields the address, and the Authorization header of each request."""
    seen: list[str | None] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            seen.append(self.headers["Authorization"])
            head = f"HTTP/1.0 {status} X\r\nLocation: /elsewhere\r\nContent-Length: {len(body)}\r\n\r\n"
            self.wfile.write(head.encode() + body)

    with LoopbackServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"127.0.0.1:{server.server_port}", seen
        finally:
            server.shutdown()
            thread.join()


@pytest.mark.parametrize(
    ("status", "body", "problem"),
    [
        (401, b"", "rejects the credentials"),
        (307, b"", "redirects, which is not followed"),
        (200, b"<html>", "does not respond as a schema registry"),
        (200, b'{"a": 1}', "not that of a schema registry"),
        (200, b"[" * 5000, "does not respond as a schema registry"),
        (200, b" " * 10_001, "more than"),
        (404, b'{"error_code": 404, "message": "Not Found"}', "ends in /registry"),
        (500, b'{"error_code": 50001, "message": "no \\u001bstore"}', r"HTTP 500: no \x1bstore"),
    ],
    ids=range(8),
)
def test_a_bad_response_is_one_line_without_the_password(
    status: int, body: bytes, problem: str, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rest, "MAX_RESPONSE_BYTES", 10_000)
    with registry(status, body) as (address, seen):
        assert main(["schemas", "--registry", f"http://al:s3@cr%2Fet@{address}/"]) == 1
    [line] = capsys.readouterr().err.splitlines()
    assert problem in line
    assert "s3" not in line
    assert seen == [BASIC]


@pytest.mark.parametrize("url", ["ftp://al:s3@127.0.0.1", "al:s3", "http://al:s3@127.0.0.1:99999", ""])
def test_an_invalid_url_is_not_echoed_in_the_error(url: str, capsys: Capture) -> None:
    assert main(["schemas", "--registry", url]) == 2
    assert capsys.readouterr().err == "pykbroker schemas: --registry is not a URL such as http://localhost:8081\n"


def test_the_credentials_of_a_file_go_only_to_its_registry(tmp_path: Path) -> None:
    config = tmp_path / "client.properties"
    with registry(200, b"[]") as (address, seen), registry(200, b"[]") as (other, seen_by_other):
        config.write_text(f"schema.registry.url=http://{address}\nbasic.auth.user.info=al:s3@cr/et\n")
        assert main(["schemas", "-F", str(config)]) == main(["schemas", "-F", str(config), "--registry", other]) == 0
        config.write_text("security.protocol=SASL_SSL\nsasl.username=al\nsasl.password=s3\n")
        assert main(["schemas", "-F", str(config), "--registry", other]) == 0
    assert (seen, seen_by_other) == ([BASIC], [None, None])


def test_https_needs_a_trusted_certificate(tmp_path: Path, capsys: Capture) -> None:
    Secured(has_tls=True, users={}).provide(str(tmp_path), ["127.0.0.1"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / own_authority.CERTIFICATE)
    (config := tmp_path / "config").write_text(f"schema.registry.ssl.ca.location={tmp_path / own_authority.AUTHORITY}")
    with registry(200, b"[]", context) as (address, seen):
        assert main(["schemas", "--registry", f"https://{address}"]) == 1
        assert "schema.registry.ssl.ca.location" in capsys.readouterr().err
        assert main(["schemas", "--registry", f"https://{address}", "-F", str(config)]) == 0
    assert len(seen) == 1
