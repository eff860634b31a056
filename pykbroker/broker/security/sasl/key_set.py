"""Loads the public keys of an identity provider (JWKS), from a file or over HTTP.

Only URLs that the operator has explicitly allowed are opened, as in Kafka since CVE-2025-27817.
"""

import os
import re
import ssl
import threading
import time
import weakref
from collections.abc import Iterator, Mapping
from contextlib import suppress
from fnmatch import fnmatchcase
from http.client import HTTPException, HTTPMessage, InvalidURL
from typing import IO, Final, Protocol
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import (
    BaseHandler,
    HTTPRedirectHandler,
    HTTPSHandler,
    OpenerDirector,
    ProxyHandler,
    Request,
    build_opener,
    getproxies,
)

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import BROKER
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.config.redaction import redact_setting
from pykbroker.broker.config.sources.java_options import location, system_properties
from pykbroker.broker.config.types import InvalidValue
from pykbroker.broker.security.sasl.oauthbearer import BadToken
from pykbroker.broker.security.sasl.web_keys import MAX_KEY_SET_BYTES, Key, parse_keys
from pykbroker.broker.security.tls.context import client_context
from pykbroker.isolation.kit import get_logger
from pykbroker.system import file_url

LOG = get_logger(__name__)
URL: Final = "sasl.oauthbearer.jwks.endpoint.url"
ALLOWED: Final = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
_RESPONSE_TIMEOUT: Final = 10.0  # seconds
_STARTUP_TIMEOUT: Final = 2.0  # seconds that startup waits for the first keys before it continues without them
# The minimum seconds between two fetches. It is needed because any token with an unknown key id triggers a fetch.
_MIN_FETCH_INTERVAL: Final = 1.0
_FETCH_ERRORS: Final = (OSError, ValueError, OverflowError, HTTPException)


class KeySet(Protocol):
    url: str  # the URL with its secrets hidden, for use in messages

    def find(self, key_id: str | None) -> Iterator[Key]:
        """Returns the keys with this id, or all keys if `key_id` is None. Raises BadToken."""


def check_url(url: str) -> None:
    """Raises ConfigError unless `url` is an http, https or file URL that the operator has allowed."""
    try:
        scheme = urlsplit(url).scheme.lower()
    except ValueError as error:
        raise ConfigError(f"{URL}={url}: {error}") from None
    if scheme not in ("http", "https", "file"):
        raise ConfigError(f"{URL}={url} must begin with https://, http:// or file://")
    allowed = location(system_properties(), ALLOWED) or ""
    if url not in [each.strip() for each in allowed.split(",")]:
        raise ConfigError(f"{URL}={url} is not allowed: start the node with KAFKA_OPTS=-D{ALLOWED}={url}")


def _matching(keys: list[Key], key_id: str | None) -> Iterator[Key]:
    return (key for key in keys if key_id is None or key.id == key_id)


class FileKeySet:
    """A JWKS in a local file. It is reloaded when the file changes."""

    def __init__(self, url: str) -> None:
        """Loads the keys from the file that `url` names. Raises ConfigError."""
        check_url(url)
        self.url = redact_setting(URL, url)
        self._path = file_url.to_path(url)
        self._read_at = -1
        try:
            self._keys = self._read()
        except (OSError, ValueError) as error:
            raise ConfigError(f"{URL}={url}: {_reason(error)}") from None

    def find(self, key_id: str | None) -> Iterator[Key]:
        try:
            if os.stat(self._path).st_mtime_ns != self._read_at:
                self._keys = self._read()
        except (OSError, ValueError) as error:
            LOG.warning("Cannot reload the keys of %s; keeping the old ones: %s", self.url, _reason(error))
        return _matching(self._keys, key_id)

    def _read(self) -> list[Key]:
        with open(self._path, "rb") as file:
            self._read_at = os.fstat(file.fileno()).st_mtime_ns
            return parse_keys(file.read(MAX_KEY_SET_BYTES + 1))


class HttpKeySet:
    """A JWKS that a thread fetches over HTTP, every `refresh` seconds and whenever a token has an unknown key id.

    Failed fetches are retried with exponential backoff.
    """

    def __init__(
        self,
        url: str,
        refresh: float,
        backoff: float,
        max_backoff: float,
        jaas_options: Mapping[str, str] | None = None,
    ) -> None:
        """Fetches the keys, or continues in the background if the provider is slow. Raises ConfigError on an error."""
        check_url(url)
        self.url = redact_setting(URL, url)
        # Remove the user and password from the URL, because Java ignores them too.
        self._request_url = re.sub(r"(?<=://)[^/?#]*@", "", url, count=1)
        self._openers = _openers(url, jaas_options or {})
        self._refresh = refresh
        self._first_backoff = self._backoff = backoff
        self._max_backoff = max_backoff
        self._keys: list[Key] = []
        self._content = b""  # the response that the keys came from
        self._failure_reason = "it does not respond"  # why the last fetch returned no keys
        self._wake = threading.Event()
        last_seen = threading.Event()
        arguments = weakref.ref(self), self._wake, last_seen
        threading.Thread(target=_keep_fresh, args=arguments, name=f"keys of {self.url}", daemon=True).start()
        if not last_seen.wait(_STARTUP_TIMEOUT):
            LOG.warning("%s=%s does not respond: signed tokens are rejected until it does", URL, self.url)
        elif not self._keys:
            raise ConfigError(f"{URL}={self.url}: {self._failure_reason}")

    def find(self, key_id: str | None) -> Iterator[Key]:
        keys = self._keys
        if all(key.id != key_id for key in keys) and (key_id is not None or not keys):
            self._wake.set()
        if not keys:
            raise BadToken(f"there are no keys of {self.url} yet: {self._failure_reason}")
        return _matching(keys, key_id)

    def refresh(self) -> float:
        """Fetches the keys, and returns the seconds until the next fetch."""
        try:
            self._keys = self._load()
        except _FETCH_ERRORS as error:
            self._failure_reason = _reason(error)
            if self._keys and self._backoff == self._first_backoff:
                LOG.warning("Cannot reload the keys of %s; keeping the old ones: %s", self.url, self._failure_reason)
            pause, self._backoff = self._backoff, min(self._backoff * 2, self._max_backoff)
            return pause
        self._backoff = self._first_backoff
        return self._refresh

    def _load(self) -> list[Key]:
        """Tries each route, starting with the one that worked last. Raises the error of the first."""
        first, *others = self._openers
        try:
            return self._load_by(first)
        except _FETCH_ERRORS:
            for opener in others:
                with suppress(*_FETCH_ERRORS):
                    keys = self._load_by(opener)
                    self._openers = [opener, first]
                    return keys
            raise

    def _load_by(self, opener: OpenerDirector) -> list[Key]:
        try:
            with opener.open(self._request_url, timeout=_RESPONSE_TIMEOUT) as response:
                content = response.read(MAX_KEY_SET_BYTES + 1)
        except HTTPError as error:
            error.close()  # Close the error, because an HTTPError keeps its connection open.
            raise
        # Do not parse an unchanged response again. Parsing logs a warning for each unusable key, and any client can
        # trigger a fetch, so a client could fill the log.
        keys = self._keys if self._keys and content == self._content else parse_keys(content)
        self._content = content
        return keys


def _openers(url: str, jaas_options: Mapping[str, str]) -> list[OpenerDirector]:
    """Returns an HTTP client for each route to try. Raises ConfigError.

    Java's proxy properties take precedence over `https_proxy` and `http_proxy`. Kafka ignores those variables, so a
    provider that their proxy cannot reach is also tried directly.
    """
    scheme, properties = urlsplit(url).scheme, system_properties()
    tls = _tls_context(jaas_options) if scheme == "https" else None
    has_java_proxy = any(properties.get(f"{name}.proxyHost") for name in ("http", "https"))
    routes = [{}] if has_java_proxy or scheme not in (proxies := getproxies()) else [proxies, {}]
    return [
        build_opener(
            ProxyHandler(route),
            _JavaProxy(properties),
            _SameSchemeRedirects(),
            *([HTTPSHandler(context=tls)] if tls else []),
        )
        for route in routes
    ]


def _tls_context(jaas_options: Mapping[str, str]) -> ssl.SSLContext:
    """Returns the TLS context for fetching the keys. Raises ConfigError.

    It uses the JAAS entry's `ssl.*` options or the JVM's trust store, but never the listener's trust store.
    """
    texts = {name: text for name, text in jaas_options.items() if name.startswith("ssl.") and name in BROKER}
    texts["ssl.endpoint.identification.algorithm"] = "https"  # Java's HTTP client always checks the host name
    try:
        return client_context(ListenerConfig(BrokerConfig(texts), "JWKS"), is_node=True)
    except (ConfigError, InvalidValue) as error:
        raise ConfigError(f"{URL}: cannot set up TLS for this URL: {error}") from None


class _JavaProxy(BaseHandler):
    """Applies -Dhttp.proxyHost, -Dhttps.proxyHost, their ports, and -Dhttp.nonProxyHosts."""

    def __init__(self, properties: Mapping[str, str]) -> None:
        self._properties = properties
        direct = location(properties, "http.nonProxyHosts")
        # As in Java, loopback addresses bypass the proxy, unless http.nonProxyHosts is set to an empty string.
        self._direct = [] if direct == "" else ["localhost", "127.*", "::1", *(direct or "").lower().split("|")]

    def default_open(self, request: Request) -> None:
        proxy = self._properties.get(f"{request.type}.proxyHost")
        host = urlsplit(request.full_url).hostname or ""
        if proxy and not any(fnmatchcase(host, pattern.strip(" []")) for pattern in self._direct):
            port = self._properties.get(f"{request.type}.proxyPort") or (443 if request.type == "https" else 80)
            request.set_proxy(f"{proxy}:{port}", request.type)


class _SameSchemeRedirects(HTTPRedirectHandler):
    """Rejects a redirect to another scheme, as Java does, so that keys from an https URL never arrive unencrypted."""

    def redirect_request(
        self, req: Request, fp: IO[bytes], code: int, msg: str, headers: HTTPMessage, newurl: str
    ) -> Request | None:
        scheme = urlsplit(newurl).scheme
        if scheme != req.type:
            raise HTTPError(req.full_url, code, f"it redirects from {req.type} to {scheme}", headers, fp)
        return super().redirect_request(req, fp, code, msg, headers, newurl)


def _keep_fresh(key_set: weakref.ref[HttpKeySet], wake: threading.Event, last_seen: threading.Event) -> None:
    """Refreshes the keys until the key set is garbage collected. Sets `last_seen` after each attempt."""
    pause = 0.0
    while True:
        wake.wait(pause)
        wake.clear()
        keys = key_set()
        if keys is None:
            return
        pause = keys.refresh()
        last_seen.set()
        del keys
        time.sleep(_MIN_FETCH_INTERVAL)


def _reason(error: Exception) -> str:
    """Returns a readable reason for a failed fetch, unwrapping a URLError."""
    inner = getattr(error, "reason", error)
    # Hide the error's message, because it quotes a part of the URL that may be a password.
    if isinstance(inner, InvalidURL):
        return "it is not a valid URL"
    if isinstance(inner, ssl.SSLCertVerificationError):
        return (
            f"its certificate is rejected: {inner.verify_message}. The trusted CAs come from ssl.truststore.location "
            "in the JAAS options, or from -Djavax.net.ssl.trustStore"
        )
    return getattr(inner, "strerror", None) or str(inner)
