"""The client's OAuth settings and tokens, against a token server on loopback."""

import ssl
from argparse import Namespace
from base64 import b64decode
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from pykbroker.cli.client import client_config
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.scripts import command
from pykbroker.image.scripts.container import Container
from pykbroker.workbench.client.errors import InvalidSettings, LoginFailed, TokenUnavailable
from pykbroker.workbench.client.security import Security
from pykbroker.workbench.client.tokens import ClientCredentials, Tokens
from tests.support import certificates
from tests.support.oauth_tokens import unsecured
from tests.support.scripted_http import in_turn, reply, scripted

MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
HANDLER = "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler"
OAUTH = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
ISSUED = reply({"access_token": "abc", "expires_in": "300"})
OKTA = {
    "errorCode": "invalid_client",
    "errorSummary": "Unknown client",
    "errorCauses": [{"errorSummary": "It is inactive"}],
}
JAVA = f"""sasl.oauthbearer.token.endpoint.url=<url>
sasl.login.callback.handler.class={HANDLER}
sasl.jaas.config={MODULE} clientId="app" clientSecret="s+3" scope="a b" extension_pool="p" \\
  ssl.truststore.type=PEM ssl.truststore.location="<ca>";
"""
LIBRDKAFKA = """sasl.oauthbearer.method=oidc
sasl.oauthbearer.token.endpoint.url=<url>
sasl.oauthbearer.client.id=app
sasl.oauthbearer.client.secret=s+3
sasl.oauthbearer.scope=a b
sasl.oauthbearer.extensions=pool=p
https.ca.location=<ca>
"""
FILES = {
    "Java": JAVA,
    "encoded": JAVA + "sasl.oauthbearer.header.urlencode=true",
    "Java 4.1": LIBRDKAFKA.replace(".client.", ".client.credentials.client."),
    "librdkafka": LIBRDKAFKA,
    "Spring": "spring.kafka.admin.bootstrap-servers=a:1\n"
    + "".join(f"spring.kafka.admin.properties.{line}\n" for line in LIBRDKAFKA.splitlines()),
    "env": "".join(
        f"KAFKA_{name.upper().replace('.', '_')}='{text}'\n"
        for name, text in (line.split("=", 1) for line in LIBRDKAFKA.splitlines())
    ).replace("'<ca>'", '"<ca>"'),  # The path may contain an apostrophe.
    "Strimzi": f'sasl.jaas.config={MODULE} oauth.token.endpoint.uri="<url>" oauth.client.id=app oauth.scope="a b" '
    'oauth.client.secret="s+3" oauth.sasl.extension.pool=p oauth.ssl.truststore.type=PEM '
    'oauth.ssl.truststore.location="<ca>";',
}


@pytest.fixture(scope="module")
def tls(tmp_path_factory: pytest.TempPathFactory) -> tuple[ssl.SSLContext, str]:
    """Returns the server's context and the file of its CA."""
    folder = tmp_path_factory.mktemp("tls")
    (folder / "server").write_text(certificates.server().key_pem + certificates.server().pem)
    (folder / "ca").write_text(certificates.authority().pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "server")
    return context, (folder / "ca").as_posix()


def grant(url: str) -> ClientCredentials:
    return ClientCredentials(url, "app", "s3cret", {}, encodes_header=False, tls=None, tls_advice="set CA", timeout=30)


@pytest.mark.parametrize("form", FILES)
def test_each_form_of_the_settings_gets_and_presents_a_token(
    form: str, tls: tuple[ssl.SSLContext, str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with scripted(in_turn(ISSUED), tls[0]) as (url, seen):
        text = FILES[form].replace("<url>", url.replace("127.0.0.1", "localhost") + "/token").replace("<ca>", tls[1])
        (tmp_path / "client").write_text(text, encoding="utf-8")
        kafka = Kafka(["a:1"], client_config.read_for("admin", str(tmp_path / "client"), None) | OAUTH, 30)
        with ThreadPoolExecutor(3) as pool:
            messages = set(pool.map(lambda client: next(client.security.steps()), [kafka.clone() for _ in range(3)]))
    assert messages == {b"n,,\x01auth=Bearer abc\x01pool=p\x01\x01"}
    [request] = seen
    assert (request.path, request.fields) == ("/token", {"grant_type": "client_credentials", "scope": "a b"})
    assert b64decode(request.headers["Authorization"][6:]) == (b"app:s%2B3" if form == "encoded" else b"app:s+3")
    assert capsys.readouterr().err == ""


def test_a_token_comes_from_a_file_that_the_jaas_file_of_a_script_names(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "token").write_text("abc\n")
    (tmp_path / "jaas").write_text(f'KafkaClient {{ {MODULE} extension_pool="p"; }};')
    monkeypatch.setenv("KAFKA_OPTS", f'-Djava.security.auth.login.config="{tmp_path.as_posix()}/jaas"')
    settings = OAUTH | {"sasl.oauthbearer.token.endpoint.url": (tmp_path / "token").as_uri()}
    with command.connect(Namespace(bootstrap_server="a:1", environment=Container()), settings) as client:
        assert next(client.security.steps()) == b"n,,\x01auth=Bearer abc\x01pool=p\x01\x01"


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("sasl.mechanism", "AWS_MSK_IAM", "AWS_MSK_IAM is not supported"),
        ("sasl.login.callback.handler.class", "software.amazon.msk.IAMHandler", "IAMHandler is not supported"),
        ("sasl.oauthbearer.assertion.private.key.pem", "s3cret", "private.key.pem is not supported"),
        ("sasl.oauthbearer.grant.type", "urn:jwt-bearer", "jwt-bearer is not supported"),
        ("sasl.oauthbearer.token.endpoint.url", "", "needs sasl.oauthbearer.token.endpoint.url"),
        ("sasl.oauthbearer.token.endpoint.url", "http://app:s3cret", "is not a URL"),
        ("sasl.oauthbearer.client.secret", "", "clientId and clientSecret"),
        ("sasl.oauthbearer.extensions", "auth=s3cret", "extension is invalid"),
    ],
)
def test_unsupported_settings_are_rejected_by_name(name: str, text: str, problem: str) -> None:
    valid = {"token.endpoint.url": "http://127.0.0.1:1", "client.id": "app", "client.secret": "s3cret"}
    with pytest.raises(InvalidSettings, match=problem) as raised:
        Security(OAUTH | {f"sasl.oauthbearer.{name}": text for name, text in valid.items()} | {name: text})
    assert "s3cret" not in str(raised.value)


@pytest.mark.parametrize(
    ("response", "problem", "requests"),
    [
        (reply({"error": "invalid_client", "error_description": "not s3cret"}, 401), "denies app.*invalid_client", 1),
        (reply({"error": "invalid_scope"}), "denies app.*invalid_scope", 1),
        (reply(OKTA, 400), "denies app.*invalid_client: Unknown client: It is inactive", 1),
        (reply({"error": {"code": "Forbidden", "message": "no s3cret"}}, 403), "denies app.*Forbidden: no", 1),
        (reply(b"No route", 404, {"Content-Type": "text/plain"}), "issues no token.*No route", 1),
        (reply(b"<html>", 404), "issues no token", 1),
        (reply(b"", 302, {"Location": "/elsewhere"}), "redirects", 1),
        (reply(b"<html>s3cret"), "without a valid access_token", 1),
        (reply({"access_token": "s3cret\x01auth=b"}), "without a valid access_token", 1),
        (b"s3cret\r\n", "invalid response", 1),
        (b"", "cannot reach the token server", 4),
        (reply(b"", 503), "is unavailable", 4),
    ],
    ids=range(12),
)
def test_a_failing_token_server_is_explained_without_secrets(response: bytes, problem: str, requests: int) -> None:
    with scripted(in_turn(response)) as (url, seen), pytest.raises(LoginFailed, match=problem) as raised:
        grant(f"{url}/token?key=s3cret").fetch(sleep=lambda _: None)
    assert "s3cret" not in str(raised.value)
    assert len(seen) == requests


def test_an_untrusted_token_server_gets_no_secret(tls: tuple[ssl.SSLContext, str]) -> None:
    with scripted(in_turn(ISSUED), tls[0]) as (url, seen), pytest.raises(LoginFailed, match="set CA"):
        grant(url).fetch()
    assert seen == []


@pytest.mark.parametrize(
    ("first", "stated"), [("opaque", 100), (unsecured(exp=1100), None), (unsecured(exp=1100), 900)]
)
def test_a_token_is_renewed_before_it_expires_and_outlasts_an_outage(first: str, stated: int | None) -> None:
    now, issued = 1000, [(first, stated)]

    def fetch() -> tuple[str, int | None]:
        if not issued:
            raise TokenUnavailable("down")
        return issued.pop()

    tokens = Tokens("app", fetch, lambda: now)
    assert tokens.current() == first
    now, issued = 1060, [("second", 100)]
    assert tokens.current() == first
    now = 1080
    assert tokens.current() == "second"
    now = 1170
    assert tokens.current() == "second"
    now = 1180
    with pytest.raises(TokenUnavailable):
        tokens.current()


def test_a_short_rate_limit_is_waited_out() -> None:
    waits: list[float] = []
    with scripted(in_turn(reply({}, 429, {"Retry-After": "3"}), reply({}, 429), ISSUED)) as (url, _):
        assert grant(url).fetch(sleep=waits.append) == ("abc", 300)
    assert waits == [3, 2]


@pytest.mark.parametrize(
    ("headers", "requests", "pause"),
    [
        ({"Retry-After": "60"}, 1, 60),
        ({"Date": "Sun, 13 Sep 2020 12:26:40 GMT", "X-Rate-Limit-Reset": "1600000045"}, 1, 45),
        ({}, 4, 10),
    ],
)
def test_a_token_server_gets_no_request_while_its_rate_limit_lasts(headers, requests, pause) -> None:
    now = 0
    with scripted(in_turn(*[reply({"errorSummary": "Too many"}, 429, headers)] * requests, ISSUED)) as (url, seen):
        tokens = Tokens("app", lambda: grant(url).fetch(sleep=lambda _: None), lambda: now)
        for now in (0, pause - 1):  # noqa: B007 (the clock reads it)
            tokens.discard()
            with pytest.raises(TokenUnavailable, match=f"Too many.*for {pause} s"):
                tokens.current()
        assert len(seen) == requests
        now = pause
        assert tokens.current() == "abc"
