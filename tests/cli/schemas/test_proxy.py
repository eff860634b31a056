"""--use-proxy, against a proxy, a token server and a registry on loopback."""

import os
import select
import socket
import ssl
import threading
from base64 import b64encode
from contextlib import contextmanager
from socketserver import StreamRequestHandler, ThreadingTCPServer
from urllib.parse import urlsplit

import pytest

from pykbroker.cli.main import main
from pykbroker.workbench.discovery.proxy import proxy_for
from tests.support import certificates
from tests.support.scripted_http import reply, scripted

LOGIN = b"Proxy-Authorization: Basic " + b64encode(b"ann:s3c@ret")


@pytest.fixture(autouse=True)
def no_proxy_variables(monkeypatch):
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


@pytest.fixture
def closed_port():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield unused.getsockname()[1]


@contextmanager
def proxy_to(url):
    """Yields the address of a proxy that sends everything to `url`, and the methods that it has forwarded."""
    methods = []

    class Handler(StreamRequestHandler):
        rbufsize = 0

        def handle(self):
            head = b"".join(iter(self.rfile.readline, b"\r\n"))
            if LOGIN not in head:
                self.wfile.write(reply(b"", 407))
                return
            methods.append(head.split()[0].decode())
            with socket.create_connection(("127.0.0.1", urlsplit(url).port)) as server:
                if head.startswith(b"CONNECT"):
                    self.wfile.write(b"HTTP/1.0 200 X\r\n\r\n")
                else:
                    server.sendall(head + b"\r\n")
                peers = {server: self.request, self.request: server}
                while data := (source := select.select(list(peers), [], [])[0][0]).recv(1 << 16):
                    peers[source].sendall(data)

    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.005,))
        thread.start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}", methods
        finally:
            server.shutdown()
            thread.join()


@pytest.mark.slow
@pytest.mark.parametrize(("scheme", "forwarded"), [("https", ["CONNECT", "CONNECT"]), ("http", ["POST", "GET"])])
def test_the_proxy_is_named_and_is_used_only_on_request(scheme, forwarded, closed_port, tmp_path, monkeypatch, capsys):
    (tmp_path / "server").write_text(certificates.server().key_pem + certificates.server().pem)
    (tmp_path / "ca").write_text(certificates.authority().pem)
    (tls := ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)).load_cert_chain(tmp_path / "server")
    url, variable = f"{scheme}://localhost:{closed_port}", f"{scheme.upper()}_PROXY"
    (config := tmp_path / "client").write_text(
        f"schema.registry.url={url}\nschema.registry.ssl.ca.location={tmp_path.as_posix()}/ca\n"
        f"bearer.auth.credentials.source=OAUTHBEARER\nbearer.auth.issuer.endpoint.url={url}/token\n"
        "bearer.auth.client.id=app\nbearer.auth.client.secret=x\n",
        encoding="utf-8",
    )

    def respond(request):
        return reply({"access_token": "abc"} if request.path == "/token" else [])

    def run(*options):
        code, output = main(["schemas", "list", *options]), "".join(capsys.readouterr())
        assert "s3c" not in output
        return code, output

    with (
        scripted(respond, tls if scheme == "https" else None) as (hidden, seen),
        proxy_to(hidden) as (address, methods),
    ):
        monkeypatch.setenv(variable, f"http://ann:s3c%40ret@{address}")
        for options in (("-F", str(config)), ("--registry", url)):
            advice = "is ignored without --use-proxy, which the kafka-* scripts do not have"
            assert f"{variable} is set, but {advice}" in run(*options)[1]
        assert methods == []
        assert run("-F", str(config), "--use-proxy")[0] == 0
        assert (methods, seen[1].headers["Authorization"]) == (forwarded, "Bearer abc")

        monkeypatch.setenv(variable, f"ann:s3cond@{address}")
        code, output = run("--registry", url, "--use-proxy")
        assert (code, " 407 " in output) == (1, True)
        assert f"goes through the proxy of {variable}" in output
        monkeypatch.setenv(variable, f"socks5://ann:s3cond@{address}")
        for options in (("-F", str(config)), ("--registry", url)):
            assert "other kinds of proxy are not supported" in run(*options, "--use-proxy")[1]


@pytest.mark.parametrize(
    ("no_proxy", "host", "is_excluded"),
    [
        ("*", "a.example", True),
        ("other, .A.example", "sr.a.example", True),
        ("*.a.example", "a.example", True),
        ("a.example", "aa.example", False),
        ("a.example:443", "a.example", True),
        ("a.example:8081", "a.example", False),
        ("192.0.2.0/24", "192.0.2.7", True),
        ("192.0.2.0/24", "a.example", False),
        ("::1", "[::1]", True),
    ],
)
def test_no_proxy_excludes_domains_and_networks(no_proxy, host, is_excluded, monkeypatch):
    monkeypatch.setenv("https_proxy", "127.0.0.1:1")
    monkeypatch.setenv("NO_PROXY", no_proxy)
    assert (proxy_for("https", host, None) is None) == is_excluded


@pytest.mark.slow
@pytest.mark.parametrize("status", [403, 407])
def test_a_load_writes_nothing_if_the_proxy_denies_the_registry(
    status, kafka, closed_port, tmp_path, monkeypatch, capsys
):
    kafka.register_schema("t-value", '"int"')
    kafka.produce("t", 7, schema="t-value")
    kafka.save("t", saved := tmp_path / "t.kafka")
    options = ["-b", kafka.bootstrap_servers, "--registry", f"http://localhost:{closed_port}", "--use-proxy"]
    with scripted(lambda _: reply(b"<html>", status, {"Content-Type": "text/html"})) as (proxy, _):
        monkeypatch.setenv("HTTP_PROXY", proxy)
        assert main(["load", str(saved), "copy", *options]) == 1
    assert f"the proxy responds with {status}" in capsys.readouterr().err
    assert "copy" not in kafka.topics()
