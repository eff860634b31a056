"""Provides a listener's TLS context, and reloads its stores while the broker runs. Kafka: SslFactory."""

import os
import ssl
from collections import deque
from typing import TYPE_CHECKING

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.security.tls.certificate import Certificate
from pykbroker.broker.security.tls.context import client_context, server_context
from pykbroker.broker.security.tls.distinguished_names import parse_rules, principal_of, rfc2253
from pykbroker.broker.security.tls.stores import keys

if TYPE_CHECKING:
    from cryptography import x509

    from pykbroker.broker.config.listener_config import ListenerConfig

ANONYMOUS = "User:ANONYMOUS"
_MAX_HANDSHAKE_STEPS = 10  # TLS 1.2 needs five
_STORES = ("ssl.keystore.location", "ssl.truststore.location")


class SslFactory:
    """Holds the `context` for new connections. Existing connections keep the context that they started with."""

    def __init__(self, config: ListenerConfig, security_protocol: str, *, checks_peers: bool = False) -> None:
        """Raises ConfigError.

        With `checks_peers`, new settings must let this broker connect with others that still have the old ones.
        That is not required if the old ones connect no brokers either, because no change could then repair them.
        """
        self._checks_peers = checks_peers
        self._as_client: ssl.SSLContext | None = None
        self._always_requests_certificate = security_protocol == "SSL"
        self._basis = _basis(config)
        self._chain = b""
        self._rules = ""
        self.context: ssl.SSLContext
        self._take(config)

    def reconfigure(self, config: ListenerConfig) -> None:
        """Reloads the stores if a setting or a file has changed. On ConfigError, the old context stays in use."""
        basis = _basis(config)
        if basis != self._basis:
            self._take(config)
            self._basis = basis

    def check(self, config: ListenerConfig) -> None:
        """Raises ConfigError if reconfigure() would reject `config`.

        Skips the check if the TLS settings are unchanged. A store file that was damaged after loading then cannot block
        unrelated config updates.
        """
        if config.texts("ssl.") != self._basis[0]:
            self._make(config)

    @property
    def requires_certificates(self) -> bool:
        return self.context.verify_mode == ssl.CERT_REQUIRED

    def principal(self, certificate: bytes | None) -> str:
        """Returns the principal for a client's DER certificate. Raises ValueError if no mapping rule matches."""
        if certificate is None:
            return ANONYMOUS
        return principal_of(Certificate(certificate).subject, self._rules)

    def _take(self, config: ListenerConfig) -> None:
        self.context, self._as_client, self._chain, self._rules = self._make(config)

    def _make(self, config: ListenerConfig) -> tuple[ssl.SSLContext, ssl.SSLContext | None, bytes, str]:
        """Returns a new context, a peer's context, the certificate chain, and the principal mapping rules."""
        rules = str(config.get("ssl.principal.mapping.rules"))
        try:
            parse_rules(rules)
        except ValueError as error:
            raise ConfigError(f"ssl.principal.mapping.rules: {error}") from None
        own = keys(config)
        if self._chain and own:
            _require_same_names(self._chain, own[0].chain, config)
        # A SASL_SSL listener requests certificates only if ssl.client.auth has the listener prefix (KIP-684).
        requests_certificate = self._always_requests_certificate or config.own("ssl.client.auth") is not None
        context = server_context(config, asks_for_certificates=requests_certificate, own=own)
        if self._as_client is not None and _can_connect(self._as_client, self.context):
            _require_handshake(self._as_client, context)
            _require_handshake(_peer_context(config), self.context)
        as_client = _usable_peer_context(config) if self._checks_peers else None
        return context, as_client, own[0].chain, rules


def _peer_context(config: ListenerConfig) -> ssl.SSLContext:
    """Returns the context with which another broker with these settings would connect. Raises ConfigError."""
    context = client_context(config, is_node=True)
    context.check_hostname = False
    return context


def _usable_peer_context(config: ListenerConfig) -> ssl.SSLContext | None:
    """Returns None for settings that only a server can use. They must not stop the start of a single broker."""
    try:
        return _peer_context(config)
    except ConfigError:
        return None


def _can_connect(client: ssl.SSLContext, server: ssl.SSLContext) -> bool:
    try:
        _require_handshake(client, server)
    except ConfigError:
        return False
    return True


def _require_handshake(client: ssl.SSLContext, server: ssl.SSLContext) -> None:
    """Performs a handshake in memory, and raises ConfigError if it fails (SslEngineValidator)."""
    to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
    waiting = deque((client.wrap_bio(to_client, to_server), server.wrap_bio(to_server, to_client, server_side=True)))
    for _ in range(_MAX_HANDSHAKE_STEPS):
        side = waiting.popleft()
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            waiting.append(side)
        except ssl.SSLError as error:
            reason = getattr(error, "verify_message", None) or error.reason
            raise ConfigError(
                f"brokers with the old and the new settings could not connect: {reason}. Add the new CA to the trust "
                "stores before you replace a key, and remove the old CA last"
            ) from None
        if not waiting:
            return
    raise ConfigError("brokers with the old and the new settings could not complete a handshake")


def _require_same_names(old: bytes, new: bytes, config: ListenerConfig) -> None:
    """Raises ConfigError if the new certificate changes the DN or drops a SAN (CertificateEntries.ensureCompatible)."""
    from cryptography import x509

    before, after = (x509.load_pem_x509_certificate(chain) for chain in (old, new))
    names = [rfc2253(one.subject.public_bytes()) for one in (before, after)]
    if names[0] != names[1] and not config.get("ssl.allow.dn.changes"):
        raise ConfigError(
            f"the new certificate is for {names[1]}, not for {names[0]}; ssl.allow.dn.changes=true allows that"
        )
    missing = _alternative_names(before) - _alternative_names(after)
    if missing and not config.get("ssl.allow.san.changes"):
        raise ConfigError(
            f"the new certificate lacks the alternative names {', '.join(sorted(missing))}; ssl.allow.san.changes=true "
            "allows that"
        )


def _alternative_names(certificate: x509.Certificate) -> set[str]:
    from cryptography import x509

    try:
        extension = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except x509.ExtensionNotFound:
        return set()
    return {str(name.value) for name in extension.value}


def _basis(config: ListenerConfig) -> tuple[object, ...]:
    """Returns the ssl.* settings and the state of the store files, which reconfigure() compares to detect changes."""
    return config.texts("ssl."), *(_identity(config.get(name)) for name in _STORES)


def _identity(path: str | None) -> tuple[int, int, int] | None:
    if not path:
        return None
    try:
        status = os.stat(path)
    except (OSError, ValueError):
        return None  # the error is reported when the store is read
    return status.st_ino, status.st_size, status.st_mtime_ns
