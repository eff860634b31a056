"""Reads the entries of a PKCS12 file as Java's PKCS12KeyStore does."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from pykbroker.broker.security.tls import der, pbe
from pykbroker.broker.security.tls.jks import WrongPassword

_DATA: Final = "1.2.840.113549.1.7.1"
_ENCRYPTED_DATA: Final = "1.2.840.113549.1.7.6"
_KEY: Final = "1.2.840.113549.1.12.10.1.1"
_ENCRYPTED_KEY: Final = "1.2.840.113549.1.12.10.1.2"
_CERTIFICATE: Final = "1.2.840.113549.1.12.10.1.3"
_FRIENDLY_NAME: Final = "1.2.840.113549.1.9.20"
_LOCAL_KEY_ID: Final = "1.2.840.113549.1.9.21"
_JAVA_TRUSTED: Final = "2.16.840.1.113894.746875.1.1"


class Bag(NamedTuple):
    """A key or a certificate, in DER. Java sees an encrypted certificate only if a password is set."""

    value: bytes
    alias: str | None
    key_id: bytes | None
    is_trusted: bool
    is_encrypted: bool

    def __repr__(self) -> str:
        return "<Bag>"  # omit the fields, because a key is a secret


class Pkcs12(NamedTuple):
    keys: list[Bag]
    certificates: list[Bag]

    def certificate_of(self, key: Bag) -> Bag | None:
        """Returns the certificate that has the key's identifier or alias."""
        candidates = [bag for bag in self.certificates if not bag.is_trusted]
        by_id = [bag for bag in candidates if key.key_id is not None and bag.key_id == key.key_id]
        by_alias = [bag for bag in by_id or candidates if key.alias is not None and bag.alias == key.alias]
        return next(iter(by_alias or by_id), None)


def read_pkcs12(data: bytes, password: str | None) -> Pkcs12:
    """Reads a file but leaves its keys encrypted. Without a password, skips the integrity check, as Java does.

    Raises WrongPassword, pbe.Unsupported, and ValueError if the file is damaged.
    """
    _, safe, *mac = der.sequence(data)
    content = der.algorithm(safe)[1].only_child().octets()
    if mac and password is not None and not pbe.mac_matches(mac[0], content, password):
        raise WrongPassword("the password is incorrect, or the file is damaged")
    store = Pkcs12([], [])
    for bags, is_encrypted in _sections(content, password):
        for bag in der.sequence(bags):
            _add(store, bag, is_encrypted=is_encrypted)
    return store


def open_key(key: Bag, password: str) -> bytes | None:
    """Returns the key as PKCS #8, or None if the password is wrong. Raises pbe.Unsupported, ValueError."""
    if not key.is_encrypted:
        return key.value
    identifier, encrypted = der.sequence(key.value)
    return pbe.decrypt(identifier, encrypted.octets(), password)


def _sections(content: bytes, password: str | None) -> Iterator[tuple[bytes, bool]]:
    for section in der.sequence(content):
        kind, wrapped = der.algorithm(section)
        if kind == _DATA:
            yield wrapped.only_child().octets(), False
        elif kind == _ENCRYPTED_DATA:
            _, info, *_ = wrapped.only_child().children()
            _, identifier, encrypted = info.children()
            bags = pbe.decrypt(identifier, encrypted.octets(), password or "")
            if bags is None:
                reason = "no password is set" if password is None else "its password does not open them"
                raise WrongPassword(f"its certificates are encrypted, but {reason}")
            yield bags, True
        else:
            raise pbe.Unsupported("it is protected with a public key instead of a password")


def _add(store: Pkcs12, bag: der.Element, *, is_encrypted: bool) -> None:
    oid, wrapped, *optional = bag.children()
    kind, value = der.object_identifier(oid.content), wrapped.only_child()
    attributes = dict(der.algorithm(attribute) for field in optional for attribute in field.children())
    name, identifier = attributes.get(_FRIENDLY_NAME), attributes.get(_LOCAL_KEY_ID)
    alias = None if name is None else name.only_child().content.decode("utf-16-be", "replace").lower()
    key_id = None if identifier is None else identifier.only_child().octets()
    if kind in (_KEY, _ENCRYPTED_KEY):
        store.keys.append(Bag(value.encoded, alias, key_id, is_trusted=False, is_encrypted=kind == _ENCRYPTED_KEY))
    elif kind == _CERTIFICATE:
        encoded = der.algorithm(value)[1].only_child().octets()
        store.certificates.append(Bag(encoded, alias, key_id, _JAVA_TRUSTED in attributes, is_encrypted))
