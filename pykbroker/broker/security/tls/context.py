"""Builds server and client ssl.SSLContext objects from a listener's TLS settings."""

import datetime
import os
import secrets
import ssl
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.security.tls import der, pbe
from pykbroker.broker.security.tls.certificate import Certificate, chain_of, from_pem, pem
from pykbroker.broker.security.tls.checked_context import CheckedContext
from pykbroker.broker.security.tls.stores import (
    KeyStore,
    jvm_trusted_certificates,
    keys,
    trusted_certificates,
)
from pykbroker.broker.security.tls.trust import PeerRules, anchor_file, disabled_algorithm, weaknesses
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.config.listener_config import ListenerConfig

LOG = get_logger(__name__)

_NO_CHECK_TIME: Final = 0x200000  # X509_V_FLAG_NO_CHECK_TIME, which the ssl module has no name for
_VERSIONS: Final = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
_CLIENT_AUTH: Final = {
    "none": ssl.CERT_NONE,
    "requested": ssl.CERT_OPTIONAL,
    "required": ssl.CERT_REQUIRED,
}


def server_context(
    config: ListenerConfig, *, asks_for_certificates: bool = True, own: Sequence[KeyStore] = ()
) -> ssl.SSLContext:
    """Returns the context of a listener. Raises ConfigError, which names the setting.

    ssl.client.auth applies only if `asks_for_certificates` is true. `own` is the result of keys(), if known.
    """
    own = own or keys(config)
    if not own:
        raise ConfigError(
            f"ssl.keystore.location: listener {config.listener} needs a key and a certificate; set it, or "
            "ssl.keystore.key and ssl.keystore.certificate.chain"
        )
    context = CheckedContext(ssl.PROTOCOL_TLS_SERVER)
    if asks_for_certificates:
        context.verify_mode = _CLIENT_AUTH[str(config.get("ssl.client.auth")).lower()]
    trusted = []
    if context.verify_mode != ssl.CERT_NONE:
        store = trusted_certificates(config, for_clients=True)
        trusted = _trust(context, jvm_trusted_certificates(for_clients=True) if store is None else store)
    _load_keys(context, own, trusted, config)
    _set_versions(context, config)
    return context


def client_context(config: ListenerConfig, *, is_node: bool = False) -> ssl.SSLContext:
    """Returns the context with which a node or a command connects to a listener. Raises ConfigError.

    A node without a trust store uses -Djavax.net.ssl.trustStore, if that is set.
    """
    context = CheckedContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = bool(config.get("ssl.endpoint.identification.algorithm"))
    store = trusted_certificates(config)
    trusted = _trust(context, jvm_trusted_certificates() if store is None and is_node else store)
    _load_keys(context, _client_key(keys(config), trusted), trusted, config)
    _set_versions(context, config)
    return context


def _set_versions(context: ssl.SSLContext, config: ListenerConfig) -> None:
    names = config.get("ssl.enabled.protocols")
    known = sorted(_VERSIONS[name] for name in names if name in _VERSIONS)
    if not known:
        raise ConfigError(f"ssl.enabled.protocols={','.join(names)}: must be TLSv1.2, TLSv1.3, or both")
    context.minimum_version, context.maximum_version = known[0], known[-1]
    if suites := config.get("ssl.cipher.suites"):
        _set_cipher_suites(context, suites)


def _set_cipher_suites(context: ssl.SSLContext, suites: list[str]) -> None:
    """Applies ssl.cipher.suites. The TLS 1.3 suites stay enabled, because Python's ssl module cannot restrict them."""
    older = [suite for suite in suites if "_WITH_" in suite]
    try:
        context.set_ciphers(":".join(map(_openssl_name, older)))
    except ssl.SSLError:
        if older:
            raise ConfigError(
                f"ssl.cipher.suites={','.join(suites)}: OpenSSL supports none of these cipher suites"
            ) from None
        context.minimum_version = ssl.TLSVersion.TLSv1_3


def _openssl_name(suite: str) -> str:
    """Converts Java's name of a cipher suite to OpenSSL's.

    For example, `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256` becomes `ECDHE-RSA-AES128-GCM-SHA256`.
    """
    name = suite.removeprefix("TLS_").replace("RSA_WITH_", "RSA_", 1).replace("_WITH_", "_", 1)
    name = name.removeprefix("RSA_").replace("AES_", "AES").replace("_CBC_", "_").replace("POLY1305_SHA256", "POLY1305")
    return name.replace("_", "-")


def _trust(context: CheckedContext, store: bytes | None) -> list[Certificate]:
    """Trusts the PEM certificates in `store` as Java does, and returns them. None stands for the system's CAs."""
    is_server = context.protocol == ssl.PROTOCOL_TLS_SERVER
    trusted = from_pem(store or b"")
    context.rules = PeerRules(None if store is None else trusted, checks_clients=is_server)
    if store is None:
        context.load_default_certs(ssl.Purpose.SERVER_AUTH)
    if not store:
        return []
    _allow_weak_algorithms(context)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    now = datetime.datetime.now(datetime.UTC)
    if not all(anchor.is_valid_at(now) for anchor in trusted):
        # Turn off OpenSSL's date check, because Java accepts an expired trusted certificate. PeerRules checks the dates
        # of the other certificates instead, but cannot send a TLS alert.
        context.verify_flags |= _NO_CHECK_TIME
    try:
        _load_anchors(context, store, anchor_file(trusted, unrestricted=is_server))
    except (ssl.SSLError, ValueError) as error:
        raise ConfigError(f"a certificate in the trust store is damaged: {error}") from None
    return trusted


def _load_anchors(context: ssl.SSLContext, store: bytes, anchors: bytes) -> None:
    try:
        tempfile.gettempdir()
    except FileNotFoundError:
        # The ssl module reads trust settings only from a file, and no file can be written here. Load the plain
        # certificates instead, for which OpenSSL's stricter rules apply.
        context.load_verify_locations(cadata=store.decode())
        return
    with _temporary_file(anchors) as path:
        context.load_verify_locations(path)


def _allow_weak_algorithms(context: ssl.SSLContext) -> None:
    """Lowers OpenSSL's security level to allow SHA-1, but keeps the cipher list. PeerRules enforces Java's limits."""
    names = [cipher["name"] for cipher in context.get_ciphers() if cipher["protocol"] != "TLSv1.3"]
    context.set_ciphers(":".join(("@SECLEVEL=0", *names)))


def _client_key(own: Sequence[KeyStore], trusted: list[Certificate]) -> list[KeyStore]:
    """Chooses the client's key, preferring one that a trusted CA has issued.

    Java would choose by the CAs that the server requests, but Python's ssl module does not expose them.
    """

    def rank(store: KeyStore) -> tuple[bool, bool]:
        chain = from_pem(store.chain)
        return not any(member.names_as_issuer(anchor) for member in chain for anchor in trusted), chain[0].is_ca

    return sorted(own, key=rank)[:1]


def _load_keys(
    context: ssl.SSLContext, own: Sequence[KeyStore], trusted: list[Certificate], config: ListenerConfig
) -> None:
    """Loads the first key of each type, such as RSA or EC. The handshake chooses among them, as in Java."""
    loaded = set()
    for store in own:
        chain = from_pem(store.chain)
        if chain[0].key_type in loaded:
            continue
        loaded.add(chain[0].key_type)
        if len(chain) == 1:
            # Complete the chain here. OpenSSL would otherwise use the modified CA copies from anchor_file().
            chain = chain_of(chain[0], trusted)
        _check_strength(context, chain, config)
        _load_key(context, store.key, chain, config)


def _check_strength(context: ssl.SSLContext, chain: list[Certificate], config: ListenerConfig) -> None:
    """Raises ConfigError if Java peers would reject this node's certificate, and logs a warning if it is only weak."""
    if fault := disabled_algorithm(chain[0], is_anchor=chain[0].is_self_issued):
        raise ConfigError(f"listener {config.listener}: its certificate cannot be used: {fault}")
    problems = [text for member in chain for text in weaknesses(member, is_anchor=member.is_self_issued)]
    if problems:
        _allow_weak_algorithms(context)
    if chain[0].key_type == "RSASSA-PSS":
        problems.append(f"{chain[0].subject} has an RSASSA-PSS key")
    if problems:
        LOG.warning(
            "Listener %s: %s. Java accepts that, but other TLS libraries may not. Replace the certificate.",
            config.listener,
            "; ".join(problems),
        )


def _load_key(context: ssl.SSLContext, key: bytes, chain: list[Certificate], config: ListenerConfig) -> None:
    """Loads a PEM key through an encrypted temporary file, because the ssl module reads keys only from files."""
    # stores.py has validated the key.
    loaded = load_pem_private_key(key, None, unsafe_skip_rsa_key_validation=True)
    encoded = loaded.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
    if chain[0].key_type == "RSASSA-PSS":
        # `cryptography` loads a PSS key as plain RSA, which OpenSSL rejects for this certificate. Restore its type.
        version, _, value = der.sequence(encoded)
        encoded = der.encode(der.SEQUENCE, version.encoded, chain[0].key_algorithm, value.encoded)
    password = secrets.token_hex()
    content = pem(pbe.encrypt_key(encoded, password), "ENCRYPTED PRIVATE KEY")
    with _temporary_file(content + b"".join(pem(member.encoded) for member in chain)) as path:
        try:
            context.load_cert_chain(path, password=password)
        except ssl.SSLError as error:
            is_mismatch = error.reason in ("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED")
            cause = "its key and its certificate do not match" if is_mismatch else "OpenSSL rejects its key or chain"
            raise ConfigError(f"listener {config.listener}: {cause}: {error.reason or error}") from None


@contextmanager
def _temporary_file(content: bytes) -> Iterator[str]:
    with tempfile.TemporaryDirectory(prefix="pykbroker-") as folder:
        path = os.path.join(folder, "store.pem")
        with open(path, "wb") as file:
            file.write(content)
        yield path
