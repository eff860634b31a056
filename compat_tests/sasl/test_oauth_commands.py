"""The commands and the image's scripts authenticate to Apache Kafka with tokens from a token server on loopback."""

import time
from base64 import b64encode
from pathlib import Path
from types import SimpleNamespace

import pytest

from compat_tests.cli.running import Commands
from compat_tests.cluster.nodes import KafkaNode, properties_file
from compat_tests.sasl.conftest import ALLOWED, OAUTH, settings
from pykbroker.cli.client import client_config
from pykbroker.image.scripts import main as script
from pykbroker.workbench.client import Client, connection, tokens
from tests.support.oauth_tokens import key_set, signed
from tests.support.scripted_http import Request, reply, scripted
from tools.oracle.cluster import HOST, free_ports

pytestmark = [pytest.mark.java, pytest.mark.own_broker]
COMMON = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={}\n"
JAVA = f'sasl.jaas.config={OAUTH} clientId="app" clientSecret="{{}}" scope="{{}}" extension_logicalCluster="a";'
LIBRDKAFKA = "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=s3cret\n"


def issue(request: Request) -> bytes:
    """Issues a token for the audience that the scope names."""
    if request.headers["Authorization"] != "Basic " + b64encode(b"app:s3cret").decode():
        return reply({"error": "invalid_client"}, 401)
    claims = {"aud": request.fields["scope"]} if "scope" in request.fields else {}
    return reply({"access_token": signed(sub="admin", **claims), "token_type": "Bearer", "expires_in": 3600})


@pytest.fixture
def kafka(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Yields the address of the listener that requires signed tokens."""
    ports = free_ports(5)
    (keys := tmp_path / "jwks.json").write_text(key_set("one"))
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", f"-D{ALLOWED}={keys.as_uri()}")
    monkeypatch.chdir(tmp_path)
    node = KafkaNode(properties_file(tmp_path, settings(ports, tmp_path)))
    node.start()
    try:
        node.await_port()
        with Client([f"{HOST}:{ports[0]}"], {}) as client:
            client.metadata([])
        yield f"{HOST}:{ports[3]}"
    finally:
        node.kill()


def test_commands_authenticate_with_client_credentials(
    kafka: str, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
):
    cli = Commands(kafka, capfd)
    Path("lines").write_text("a\nb\n")
    with scripted(issue) as (url, grants):
        files = {"java": JAVA.format("s3cret", "brokers"), "librdkafka": LIBRDKAFKA}
        files |= {"guessed": JAVA.format("guessed", "brokers"), "foreign": JAVA.format("s3cret", "others")}
        for name, text in files.items():
            Path(name).write_text(COMMON.format(url) + text)
        assert (
            script("kafka-topics", f"--bootstrap-server {kafka} --command-config java --create --topic t".split()) == 0
        )
        cli("produce t lines -F java")
        assert cli("consume t -e -F librdkafka") == "a\nb\n"
        assert len(grants) == 3  # one for each command, however many connections it has
        assert "denies app a token (HTTP 401: invalid_client)" in cli("topics -F guessed", 1)
        assert 'it rejects the token ({"status":"invalid_token"})' in cli("topics -F foreign", 1)

        grants.clear()
        skipped = 0  # seconds
        clock = SimpleNamespace(time=lambda: time.time() + skipped, monotonic=lambda: time.monotonic() + skipped)
        monkeypatch.setattr(tokens, "time", clock)
        monkeypatch.setattr(connection, "time", clock)
        with Client([kafka], client_config.read("java")) as client:
            first = client.connection(1)
            skipped = 3000  # most of the token's hour
            assert client.connection(1) is not first
            assert [topic.name for topic in client.metadata().topics] == ["t"]
        assert len(grants) == 2
