"""Reads the OAuth settings of a client, by their names in Java, librdkafka, Strimzi or Confluent's registry clients.

A token comes from a token server for client credentials, from a file, or from the settings. Any other way to get one
needs code that only the application has, so it is rejected.
"""

import re
import time
from collections.abc import Mapping
from functools import partial
from typing import NamedTuple
from urllib.parse import urlsplit

from pykbroker.broker.security.sasl.oauthbearer import TOKEN, unsecured_token
from pykbroker.system import file_url
from pykbroker.workbench.client.errors import InvalidSettings
from pykbroker.workbench.client.security_settings import jaas_options, tls_context
from pykbroker.workbench.client.tokens import ClientCredentials, Tokens, read_token
from pykbroker.workbench.discovery.proxy import USE_PROXY

_SASL = "sasl.oauthbearer."
_URL, _REGISTRY_URL = f"{_SASL}token.endpoint.url", "bearer.auth.issuer.endpoint.url"
# The names of each value, in the order of precedence. Those without a dot or with "oauth." are JAAS options.
_URLS = (_URL, "oauth.token.endpoint.uri")
_IDS = (f"{_SASL}client.credentials.client.id", f"{_SASL}client.id", "clientId", "oauth.client.id")
_SECRETS = (f"{_SASL}client.credentials.client.secret", f"{_SASL}client.secret", "clientSecret", "oauth.client.secret")
_SCOPES = (f"{_SASL}scope", "scope", "oauth.scope")
_OF_REGISTRY = {
    _REGISTRY_URL: _URL,
    "bearer.auth.client.id": _IDS[0],
    "bearer.auth.client.secret": _SECRETS[0],
    "bearer.auth.scope": _SCOPES[0],
}
_KAFKA = r"org\.apache\.kafka\.common\.security\.oauthbearer\."
# The values that are supported of the settings that select another way to get a token.
_SUPPORTED = {
    "sasl.login.callback.handler.class": (
        rf"{_KAFKA}((secured\.)?OAuthBearer|internals\.unsecured\.OAuthBearerUnsecured)LoginCallbackHandler"
        r"|io\.strimzi\.kafka\.oauth\.client\.JaasClientOauthLoginCallbackHandler"
    ),
    f"{_SASL}jwt.retriever.class": rf"{_KAFKA}(Default|ClientCredentials|File)JwtRetriever",
    f"{_SASL}grant.type": "client_credentials",
    f"{_SASL}method": "(?i)oidc|default",
    f"{_SASL}metadata.authentication.type": "(?i)none",
}
_OTHER_GRANTS = (
    *(f"{_SASL}assertion.{name}" for name in ("file", "private.key.file", "private.key.pem")),
    *(f"oauth.{name}" for name in ("client.assertion", "client.assertion.location", "password.grant.username")),
    *(f"oauth.refresh.token{suffix}" for suffix in ("", ".location")),
)
_ADVICE = f"use client credentials, or put a token in a file and set {_URL}=file:///PATH"
_DEFAULT_TIMEOUT = 10.0  # seconds


class OAuth(NamedTuple):
    """A client's tokens, and the SASL extensions that it sends with them (KIP-342)."""

    tokens: Tokens
    extensions: dict[str, str]


def for_broker(settings: Mapping[str, str]) -> OAuth:
    """Returns how a client authenticates with OAUTHBEARER. Makes no request yet. Raises InvalidSettings."""
    options = jaas_options(settings) or {}
    given = {name: text for name, text in (*options.items(), *settings.items()) if text}
    for name, pattern in _SUPPORTED.items():
        if name in given and not re.fullmatch(pattern, given[name].strip()):
            raise InvalidSettings(f"{name}={given[name]} is not supported: {_ADVICE}")
    for name in _OTHER_GRANTS:
        if name in given:
            raise InvalidSettings(f"{name} is not supported: {_ADVICE}")
    # The broker's ssl.* settings do not apply to the token server, as in Java and librdkafka.
    tls = {own: text for name, text in options.items() if (own := name.removeprefix("oauth.")).startswith("ssl.")}
    if "ssl.truststore.certificates" in tls:
        tls.setdefault("ssl.truststore.type", "PEM")
    for name in ("ca.location", "ca.pem"):
        if given.get(f"https.{name}", "probe") != "probe":  # librdkafka's word for the system's certificates
            tls[f"ssl.{name}"] = given[f"https.{name}"]
    advice = "set https.ca.location, or ssl.truststore.location inside sasl.jaas.config"
    return OAuth(_tokens(given, tls, advice), _extensions(given))


def for_registry(settings: Mapping[str, str], tls: Mapping[str, str]) -> Tokens:
    """Returns the tokens that the bearer.auth.* settings describe. Raises InvalidSettings."""
    needed = [_REGISTRY_URL]
    if not settings.get(_REGISTRY_URL, "").lower().startswith("file:"):
        needed += ["bearer.auth.client.id", "bearer.auth.client.secret"]
    if missing := [name for name in needed if not settings.get(name)]:
        raise InvalidSettings(f"bearer.auth.credentials.source=OAUTHBEARER needs {' and '.join(missing)}")
    _check_url(_REGISTRY_URL, settings[_REGISTRY_URL])
    given = {name: text for name, text in settings.items() if name in (f"{_SASL}header.urlencode", USE_PROXY)}
    return _tokens(given | registry_overrides(settings), tls, "set schema.registry.ssl.ca.location")


def registry_overrides(settings: Mapping[str, str]) -> dict[str, str]:
    """Returns the bearer.auth.* settings under the names of the broker's settings that they replace."""
    return {ours: settings[theirs] for theirs, ours in _OF_REGISTRY.items() if settings.get(theirs)}


def _tokens(given: Mapping[str, str], tls: Mapping[str, str], tls_advice: str) -> Tokens:
    def first(names: tuple[str, ...]) -> str:
        return next((given[name] for name in names if name in given), "")

    if token := given.get("oauth.access.token"):
        if not re.fullmatch(TOKEN, token):
            raise InvalidSettings("oauth.access.token is not a valid access token")
        return Tokens("oauth.access.token", lambda: (token, None))
    path, url = given.get("oauth.access.token.location"), first(_URLS).strip()
    if not (path or url):
        return _unsecured(given)
    if not path and _check_url(next(name for name in _URLS if name in given), url) == "file":
        path = file_url.to_path(url)
    if path:
        return Tokens(f"the token in {path}", partial(read_token, path))
    if not (first(_IDS) and first(_SECRETS)):
        raise InvalidSettings(
            f"OAUTHBEARER needs {_SASL}client.id and {_SASL}client.secret, "
            "or a sasl.jaas.config with clientId and clientSecret"
        )
    parameters = {"scope": first(_SCOPES).strip(), "audience": given.get("oauth.audience", "")}
    timeout = given.get("sasl.login.read.timeout.ms", "").strip()
    grant = ClientCredentials(
        url,
        first(_IDS),
        first(_SECRETS),
        {name: text for name, text in parameters.items() if text},
        encodes_header=given.get(f"{_SASL}header.urlencode", "").strip().lower() == "true",
        tls=tls_context(tls) if tls and urlsplit(url).scheme == "https" else None,
        tls_advice=tls_advice,
        timeout=int(timeout) / 1000 if re.fullmatch(r"[1-9][0-9]{0,8}", timeout) else _DEFAULT_TIMEOUT,
        uses_proxy=USE_PROXY in given,
    )
    return Tokens(grant.client_id, grant.fetch)


def _unsecured(given: Mapping[str, str]) -> Tokens:
    """Returns the unsigned tokens that Kafka's default login handler makes from the JAAS options."""
    if not any(name.startswith("unsecuredLogin") for name in given):
        other = f"{_SASL}config is not supported. " if f"{_SASL}config" in given else ""
        raise InvalidSettings(f"{other}OAUTHBEARER needs {_URL}, with a client id and a secret or as file:///PATH")

    def fetch() -> tuple[str, None]:
        return unsecured_token(given, int(time.time())), None

    try:
        fetch()
    except ValueError as error:
        raise InvalidSettings(f"sasl.jaas.config does not describe a valid token: {error}") from None
    return Tokens("an unsigned token", fetch)


def _check_url(name: str, url: str) -> str:
    """Returns the scheme. The error does not quote the URL, because it may contain a secret."""
    invalid = InvalidSettings(f"{name} is not a URL such as https://HOST/oauth2/token or file:///PATH")
    try:
        parts = urlsplit(url)
        is_server = parts.scheme in ("http", "https") and parts.port != 0
    except ValueError:
        raise invalid from None
    if not (re.fullmatch(r"[\w.:%-]+", parts.hostname or "") if is_server else parts.scheme == "file" and parts.path):
        raise invalid
    return parts.scheme


def _extensions(given: Mapping[str, str]) -> dict[str, str]:
    pairs = [pair.strip().partition("=") for pair in given.get(f"{_SASL}extensions", "").split(",") if pair.strip()]
    extensions = {name.strip(): text.strip() for name, _, text in pairs}
    for name, text in given.items():
        if match := re.fullmatch(r"(?:extension_|unsecuredLoginExtension_|oauth\.sasl\.extension\.)(.*)", name):
            extensions[match[1]] = text
    for name, text in extensions.items():
        if name == "auth" or not re.fullmatch(r"[A-Za-z]+", name) or not re.fullmatch(r"[ -~]+", text):
            raise InvalidSettings(
                "a SASL extension is invalid: its name must be letters other than auth, and its value printable ASCII"
            )
    return extensions
