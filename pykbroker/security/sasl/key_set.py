"""The public keys of an identity provider (JWKS), from a file or over HTTP.

Only URLs that whoever starts the node has allowed are opened, as in Kafka since CVE-2025-27817.
"""

import json
import logging
import os
import threading
import time
import weakref
from collections.abc import Iterator
from http.client import HTTPException
from typing import Any, Final, NamedTuple, Protocol
from urllib.error import HTTPError
from urllib.parse import unquote, urlsplit
from urllib.request import urlopen

import jwt

from pykbroker.config.errors import ConfigError
from pykbroker.security.sasl.java_options import system_property
from pykbroker.security.sasl.oauthbearer import BadToken

LOG = logging.getLogger(__name__)
URL: Final = "sasl.oauthbearer.jwks.endpoint.url"
ALLOWED: Final = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
_LARGEST: Final = 1024 * 1024  # bytes
_RESPONSE_TIMEOUT: Final = 10.0  # seconds that an answer may take
_STARTUP_TIMEOUT: Final = 2.0  # seconds that the node waits for the first keys before it goes on without
# Seconds between two looks for keys that tokens name and nobody knows.
_LEAST_PAUSE: Final = 1.0


class Key(NamedTuple):
    """`kind`: its kty; `algorithm`: the only one that it is for, if it says so."""

    id: str | None
    kind: str
    algorithm: str | None
    key: Any

    def __repr__(self) -> str:
        return f"<Key {self.id} {self.kind}>"  # that of an HMAC is a secret


class KeySet(Protocol):
    url: str

    def find(self, key_id: str | None) -> Iterator[Key]:
        """Those that may have signed a token; all for a token that names none. Raises BadToken."""


def check_url(url: str) -> None:
    """Raises ConfigError."""
    scheme = urlsplit(url).scheme.lower()
    if scheme not in ("http", "https", "file"):
        raise ConfigError(f"{URL}={url} must begin with https://, http:// or file://")
    try:
        allowed = system_property(ALLOWED) or ""
    except ValueError as error:
        raise ConfigError(f"KAFKA_OPTS cannot be read: {error}") from None
    if url not in [each.strip() for each in allowed.split(",")]:
        raise ConfigError(f"{URL}={url} is not allowed: start the node with KAFKA_OPTS=-D{ALLOWED}={url}")


def parse_keys(text: bytes) -> list[Key]:
    """Raises ValueError."""
    try:
        found = json.loads(text)
    except (ValueError, RecursionError):
        raise ValueError("it is no JSON") from None
    rows = found.get("keys") if isinstance(found, dict) else None
    if not isinstance(rows, list):
        raise ValueError("it has no list of keys")
    keys = []
    for row in rows:
        if not isinstance(row, dict) or row.get("use", "sig") != "sig":
            continue
        try:
            key = jwt.PyJWK(row)
        except (jwt.PyJWTError, KeyError, ValueError) as error:
            LOG.warning("A key %s is passed over: %s", row.get("kid"), error)
            continue
        keys.append(Key(row.get("kid"), key.key_type or "", row.get("alg"), key.key))
    if not keys:
        raise ValueError("it has no key that signs")
    return keys


def _matching(keys: list[Key], key_id: str | None) -> Iterator[Key]:
    return (key for key in keys if key_id is None or key.id == key_id)


class FileKeySet:
    """Read again when the file has changed."""

    def __init__(self, url: str) -> None:
        """Raises ConfigError."""
        check_url(url)
        self.url = url
        self._path = unquote(urlsplit(url).path)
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
            LOG.warning("The keys of %s stay as they were: %s", self.url, _reason(error))
        return _matching(self._keys, key_id)

    def _read(self) -> list[Key]:
        with open(self._path, "rb") as file:
            self._read_at = os.fstat(file.fileno()).st_mtime_ns
            return parse_keys(file.read(_LARGEST))


class HttpKeySet:
    """A thread looks for new keys every `refresh` seconds, and when a token names one that is not known. After a
    failure it tries again soon, then less and less often."""

    def __init__(self, url: str, refresh: float, backoff: float, max_backoff: float) -> None:
        """Has the keys, unless the provider is silent: then they come later. Raises ConfigError when it refuses."""
        check_url(url)
        self.url = url
        self._refresh = refresh
        self._first_backoff = self._backoff = backoff
        self._max_backoff = max_backoff
        self._keys: list[Key] = []
        self._refusal = "it does not answer"  # why there are no keys
        self._wake = threading.Event()
        heard = threading.Event()
        arguments = weakref.ref(self), self._wake, heard
        threading.Thread(target=_keep_fresh, args=arguments, name=f"keys of {url}", daemon=True).start()
        if not heard.wait(_STARTUP_TIMEOUT):
            LOG.warning("%s=%s does not answer: signed tokens are refused until it does", URL, url)
        elif not self._keys:
            raise ConfigError(f"{URL}={url}: {self._refusal}")

    def find(self, key_id: str | None) -> Iterator[Key]:
        keys = self._keys
        if all(key.id != key_id for key in keys) and (key_id is not None or not keys):
            self._wake.set()
        if not keys:
            raise BadToken(f"there are no keys of {self.url} yet: {self._refusal}")
        return _matching(keys, key_id)

    def refresh(self) -> float:
        """Loads the keys; seconds until the next time."""
        try:
            self._keys = self._load()
        except (OSError, ValueError, HTTPException) as error:
            self._refusal = _reason(error)
            if self._keys and self._backoff == self._first_backoff:
                LOG.warning("The keys of %s stay as they were: %s", self.url, self._refusal)
            pause, self._backoff = self._backoff, min(self._backoff * 2, self._max_backoff)
            return pause
        self._backoff = self._first_backoff
        return self._refresh

    def _load(self) -> list[Key]:
        try:
            with urlopen(self.url, timeout=_RESPONSE_TIMEOUT) as answer:
                return parse_keys(answer.read(_LARGEST))
        except HTTPError as error:
            error.close()  # it holds the connection
            raise


def _keep_fresh(key_set: "weakref.ref[HttpKeySet]", wake: threading.Event, heard: threading.Event) -> None:
    """At once, and until nobody needs the keys any more. `heard`: the provider has answered, or refused."""
    pause = 0.0
    while True:
        wake.wait(pause)
        wake.clear()
        found = key_set()
        if found is None:
            return
        pause = found.refresh()
        heard.set()
        del found
        time.sleep(_LEAST_PAUSE)


def _reason(error: Exception) -> str:
    """In plain words: URLError wraps the error that says it."""
    inner = getattr(error, "reason", error)
    return getattr(inner, "strerror", None) or str(inner)
