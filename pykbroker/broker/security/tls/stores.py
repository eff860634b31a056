"""Loads keys and certificates from PEM texts and files, PKCS12 and JKS, and returns them all as PEM.

As in Java, a file's content, not the configured type, determines whether it is JKS or PKCS12. Current keytool versions
write PKCS12 by default, even to a file that is configured as JKS.
"""

import base64
import contextlib
import re
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache, partial
from typing import TYPE_CHECKING, NamedTuple

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_der_private_key,
    load_pem_private_key,
)

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.java_options import default_trust_store
from pykbroker.broker.security.tls import jks, pbe, pkcs12
from pykbroker.broker.security.tls.certificate import Certificate, chain_of, pem
from pykbroker.isolation.kit import get_logger
from pykbroker.text.files import decode_unchecked

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes

    from pykbroker.broker.config.listener_config import ListenerConfig

LOG = get_logger(__name__)
# Loading an RSA key tests its primes, which is slow, and each listener loads the same key.
_load_pem, _load_der = lru_cache(8)(load_pem_private_key), lru_cache(8)(load_der_private_key)

_CERTIFICATE = r"(?s)-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----(.*?)-----END [A-Z0-9 ]*CERTIFICATE-----"
_PRIVATE_KEY = r"(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----)(.*?)(-----END [A-Z ]*PRIVATE KEY-----)"
_JCEKS = b"\xce\xce\xce\xce"
_CONVERT = "convert it with keytool -importkeystore -deststoretype PKCS12"


class KeyStore(NamedTuple):
    """A private key and its certificate chain, in PEM. The key's own certificate comes first."""

    key: bytes
    chain: bytes

    def __repr__(self) -> str:
        return "<KeyStore>"  # omit the fields, because the key is a secret


def keys(config: ListenerConfig) -> list[KeyStore]:
    """Returns all keys of the key store, in the order in which Java tries them. Raises ConfigError."""
    key, chain = config.get("ssl.keystore.key"), config.get("ssl.keystore.certificate.chain")
    path, password = config.get("ssl.keystore.location"), config.get("ssl.keystore.password")
    kind, key_password = str(config.get("ssl.keystore.type")).upper(), config.get("ssl.key.password")
    if key or chain:
        _require(
            kind == "PEM", f"ssl.keystore.type={kind}: a key and a chain given as texts need ssl.keystore.type=PEM"
        )
        _require(bool(key), "ssl.keystore.certificate.chain is set, but not ssl.keystore.key")
        _require(bool(chain), "ssl.keystore.key is set, but not ssl.keystore.certificate.chain")
        _require(not path, "ssl.keystore.location and ssl.keystore.key are both set: remove one of them")
        return [_unlock(partial(_from_pem, "ssl.keystore.key", key, chain), key_password)]
    if not path:
        _require(not password, "ssl.keystore.password is set, but not ssl.keystore.location")
        return []
    setting = f"ssl.keystore.location={path}"
    content = _content(setting, path)
    if kind == "PEM":
        _require(password is None, "ssl.keystore.password: a PEM file has no password; use ssl.key.password")
        text = _pem_text(setting, content)
        return [_unlock(partial(_from_pem, setting, text, text), key_password)]
    _require(password is not None, f"{setting}: ssl.keystore.password is missing")
    return _unlock(partial(_from_java, setting, content), password, key_password or password)


def trusted_certificates(config: ListenerConfig, *, for_clients: bool = False) -> bytes | None:
    """Returns the trusted certificates, or None if no trust store is set. Raises ConfigError.

    `for_clients` is true if a listener uses them to verify client certificates.
    """
    texts, path = config.get("ssl.truststore.certificates"), config.get("ssl.truststore.location")
    kind, password = str(config.get("ssl.truststore.type")).upper(), config.get("ssl.truststore.password")
    if texts:
        _require(kind == "PEM", f"ssl.truststore.type={kind}: certificates given as text need ssl.truststore.type=PEM")
        _require(not path, "ssl.truststore.location and ssl.truststore.certificates are both set: remove one of them")
        return _certificates("ssl.truststore.certificates", texts)
    if not path:
        _require(not password, "ssl.truststore.password is set, but not ssl.truststore.location")
        return None
    setting = f"ssl.truststore.location={path}"
    return _unlock(partial(read_trust_store, setting, path, kind, for_clients=for_clients), password)


def _unlock[T](read: Callable[..., T], *passwords: str | None) -> T:
    """Returns read(*passwords). If that fails, tries the passwords with each backslash doubled. Raises ConfigError.

    Two backslashes in a KAFKA_* variable are read as one, as in Kafka's image, but they may be meant literally.
    """
    try:
        return read(*passwords)
    except ConfigError as error:
        doubled = tuple(password and password.replace("\\", "\\\\") for password in passwords)
        if doubled == passwords:
            raise
        try:
            store = read(*doubled)
        except ConfigError:
            raise error from None
    LOG.warning("A TLS store opens only if each backslash in its password is doubled. Correct the password setting.")
    return store


def jvm_trusted_certificates(*, for_clients: bool = False) -> bytes | None:
    """Returns the certificates in -Djavax.net.ssl.trustStore, or None if that is not set. Raises ConfigError."""
    settings = default_trust_store()
    if not settings:
        return None
    path, kind = settings["ssl.truststore.location"], settings.get("ssl.truststore.type", "JKS")
    password = settings.get("ssl.truststore.password")
    return read_trust_store(f"-Djavax.net.ssl.trustStore={path}", path, kind, password, for_clients=for_clients)


def read_trust_store(setting: str, path: str, kind: str, password: str | None, *, for_clients: bool = False) -> bytes:
    """Returns a store's trusted certificates, plus the first certificate in each private key's chain.

    Raises ConfigError, whose message starts with `setting`.
    """
    content = _content(setting, path)
    if kind.upper() == "PEM":
        _require(password is None, "ssl.truststore.password: a PEM file has no password")
        return _certificates(setting, _pem_text(setting, content))
    with _reading(setting, content):
        if content.startswith(jks.MAGIC):
            entries = jks.read_jks(content, password, None)
            trusted = [encoded for entry in entries for encoded in entry.chain[:1]]
            present = [encoded for entry in entries for encoded in entry.chain]
        else:
            store = pkcs12.read_pkcs12(content, password)
            present = [bag.value for bag in store.certificates]
            own = [store.certificate_of(key) for key in store.keys if key.is_encrypted]
            visible = [bag for bag in store.certificates if password is not None or not bag.is_encrypted]
            trusted = [bag.value for bag in visible if bag.is_trusted or bag in own]
            if present and not trusted:
                reason = "they are not marked as trusted" if visible else "no password is set, not even an empty one"
                _warn_of_empty_store(setting, reason, for_clients=for_clients)
                return _as_pem(setting, [] if for_clients else present)
    if ignored := _parsed(setting, sorted(set(present) - set(trusted))):
        LOG.warning(
            "%s: as in Java, only trusted certificate entries and each key's own certificate are trusted, not %s. "
            "To trust a CA, add it with keytool -importcert.",
            setting,
            "; ".join(certificate.subject for certificate in ignored),
        )
    return _as_pem(setting, trusted)


def _warn_of_empty_store(setting: str, reason: str, *, for_clients: bool) -> None:
    LOG.warning(
        "%s: Java ignores all certificates in it, because %s. %s "
        "Create the store with keytool -importcert and set its password, or use a PEM file.",
        setting,
        reason,
        "Every client certificate will be rejected." if for_clients else "They are used only to verify servers.",
    )


def _require(holds: bool, message: str) -> None:
    if not holds:
        raise ConfigError(message)


def _content(setting: str, path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        raise ConfigError(f"{setting}: cannot be read: {error.strerror}") from None
    except ValueError:  # the path contains an invalid character, such as NUL
        raise ConfigError(f"{setting!r} is not a valid path") from None


# Reading PEM


def _pem_text(setting: str, content: bytes) -> str:
    _reject_der_certificate(setting, content)
    if content.startswith(jks.MAGIC) or (content[:1] == b"0" and b"-----BEGIN" not in content):
        raise ConfigError(f"{setting}: is not a PEM file: set the type to JKS or PKCS12")
    return decode_unchecked(content)


def _blocks(pattern: str, text: str) -> list[bytes]:
    """Returns the PEM blocks in `text`. Accepts spaces or escapes instead of line breaks, as in one-line settings."""
    matches = re.findall(pattern, text.replace("\\n", "\n"))
    # Keep the line breaks of a legacy OpenSSL encrypted key, because it has header lines.
    return [
        f"{begin}\n{body if ':' in body else ''.join(body.split())}\n{end}\n".encode() for begin, body, end in matches
    ]


def _certificates(setting: str, text: str) -> bytes:
    bodies = re.findall(_CERTIFICATE, text.replace("\\n", "\n"))
    _require(bool(bodies), f"{setting}: there is no certificate in it")
    try:
        return _as_pem(setting, [base64.b64decode("".join(body.split()), validate=True) for body in bodies])
    except ValueError:
        raise ConfigError(f"{setting}: a certificate in it is damaged") from None


def _from_pem(setting: str, key_text: str, chain_text: str, password: str | None) -> KeyStore:
    blocks = _blocks(_PRIVATE_KEY, key_text)
    _require(bool(blocks), f"{setting}: there is no private key in it")
    try:
        key = _load_pem(blocks[0], password.encode() if password else None)
    except TypeError:
        message = "is not encrypted: leave ssl.key.password out" if password else "is encrypted: set ssl.key.password"
        raise ConfigError(f"{setting}: the key {message}") from None
    except ValueError:
        reason = "ssl.key.password does not open the key" if password else "the key is damaged"
        raise ConfigError(f"{setting}: {reason}") from None
    except UnsupportedAlgorithm as error:
        raise _unusable(setting, error) from None
    return KeyStore(_key_as_pem(key), _certificates(setting, chain_text))


def _unusable(setting: str, error: UnsupportedAlgorithm) -> ConfigError:
    return ConfigError(f"{setting}: this kind of key cannot be used here: {error}")


def _key_as_pem(key: PrivateKeyTypes) -> bytes:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def _parsed(setting: str, certificates: Iterable[bytes]) -> list[Certificate]:
    try:
        return [Certificate(encoded) for encoded in certificates]
    except ValueError:
        raise ConfigError(f"{setting}: a certificate in it is damaged") from None


def _as_pem(setting: str, certificates: Iterable[bytes]) -> bytes:
    return b"".join(pem(certificate.encoded) for certificate in _parsed(setting, certificates))


def _reject_der_certificate(setting: str, content: bytes) -> None:
    try:
        Certificate(content)
    except ValueError:
        return
    raise ConfigError(
        f"{setting}: is a DER certificate; convert it with openssl x509 -inform DER, and set the type to PEM"
    )


# Reading JKS and PKCS12 stores


def _from_java(setting: str, content: bytes, password: str, key_password: str) -> list[KeyStore]:
    with _reading(setting, content):
        if content.startswith(jks.MAGIC):
            entries = jks.read_jks(content, password, key_password)
        else:
            entries = list(_pkcs12_keys(setting, pkcs12.read_pkcs12(content, password), password, key_password))
        keystores = [
            KeyStore(_key_as_pem(_load_der(entry.key, None)), _as_pem(setting, entry.chain))
            for entry in _in_java_order([entry for entry in entries if entry.key is not None and entry.chain])
            if entry.key is not None
        ]
    _require(bool(keystores), f"{setting}: there is no private key in it")
    return keystores


def _pkcs12_keys(setting: str, store: pkcs12.Pkcs12, password: str, key_password: str) -> Iterator[jks.JksEntry]:
    certificates = _parsed(setting, (bag.value for bag in store.certificates))
    for bag in store.keys:
        key = pkcs12.open_key(bag, key_password)
        if key is None and key_password != password and (key := pkcs12.open_key(bag, password)):
            LOG.warning("%s: ssl.key.password does not open the key; using ssl.keystore.password instead", setting)
        if key is None:
            raise jks.WrongPassword("the key's password was incorrect: check ssl.key.password")
        if linked := store.certificate_of(bag):
            own = [certificates[store.certificates.index(linked)]]
        else:
            public = _load_der(key, None).public_key()
            encoded = public.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
            own = [certificate for certificate in certificates if certificate.public_key == encoded]
        _require(bool(own) or len(store.keys) > 1, f"{setting}: there is no certificate for its private key")
        if own:
            yield jks.JksEntry(key, [member.encoded for member in chain_of(own[0], certificates)], bag.alias or "")


def _in_java_order(entries: list[jks.JksEntry]) -> list[jks.JksEntry]:
    """Sorts keys in the HashMap order of Java's key manager, so that a listener presents the same key as Kafka."""
    buckets = 16
    while len(entries) > buckets * 3 // 4:
        buckets *= 2

    def bucket(entry: jks.JksEntry) -> int:
        code = 0
        for char in entry.alias:
            code = (31 * code + ord(char)) & 0xFFFFFFFF
        return (code ^ code >> 16) % buckets

    return sorted(entries, key=bucket)


@contextlib.contextmanager
def _reading(setting: str, content: bytes) -> Iterator[None]:
    """Checks that `content` is a Java store, and turns the errors of reading it into a ConfigError."""
    _reject_der_certificate(setting, content)
    _require(not content.startswith(_JCEKS), f"{setting}: JCEKS is not supported; {_CONVERT}")
    is_jks = content.startswith(jks.MAGIC)
    _require(is_jks or content[:1] == b"0", f"{setting}: is neither PKCS12 nor JKS; for a PEM file set the type to PEM")
    try:
        yield
    except pbe.Unsupported as error:
        raise ConfigError(f"{setting}: {error}; {_CONVERT}") from None
    except UnsupportedAlgorithm as error:
        raise _unusable(setting, error) from None
    except ValueError as error:
        reason = error if is_jks or isinstance(error, jks.WrongPassword) else "the file is damaged, or is not PKCS12"
        raise ConfigError(f"{setting}: {reason}") from None
