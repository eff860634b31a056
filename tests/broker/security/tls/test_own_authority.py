"""The CA and the certificate that are generated in a data directory, and their renewal."""

import os
import ssl
from pathlib import Path

import pytest
from cryptography import x509

from pykbroker.broker.security.tls.own_authority import AUTHORITY, AUTHORITY_KEY, CERTIFICATE, provide_certificate

NOW = 1_800_000_000_000
DAY = 24 * 3600 * 1000


def contents(folder: Path) -> tuple[bytes, bytes]:
    """Returns the contents of the CA file and of the certificate file."""
    return (folder / AUTHORITY).read_bytes(), (folder / CERTIFICATE).read_bytes()


def names(folder: Path) -> list[str]:
    certificate = x509.load_pem_x509_certificate((folder / CERTIFICATE).read_bytes())
    found = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return [str(name.value) for name in found]


def test_certificate_lists_each_name_and_address_once(tmp_path: Path) -> None:
    provide_certificate(
        str(tmp_path), ["localhost", "127.0.0.1", "::1", "fe80::1%eth0", "bücher.test", "localhost"], NOW
    )
    assert names(tmp_path) == ["localhost", "127.0.0.1", "::1", "fe80::1", "xn--bcher-kva.test"]


def test_key_files_are_private_and_load_in_openssl(tmp_path: Path) -> None:
    umask = os.umask(0)
    try:
        provide_certificate(str(tmp_path), ["localhost"], NOW)
    finally:
        os.umask(umask)
    assert {name: (tmp_path / name).stat().st_mode & 0o777 for name in (AUTHORITY, AUTHORITY_KEY, CERTIFICATE)} == {
        AUTHORITY: 0o644, AUTHORITY_KEY: 0o600, CERTIFICATE: 0o600,
    }  # fmt: skip
    assert len(list(tmp_path.iterdir())) == 3
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(tmp_path / CERTIFICATE)
    ssl.create_default_context(cafile=tmp_path / AUTHORITY)


def test_valid_certificate_is_kept(tmp_path: Path) -> None:
    provide_certificate(str(tmp_path), ["localhost", "h1"], NOW)
    first = contents(tmp_path)
    provide_certificate(str(tmp_path), ["localhost"], NOW + 700 * DAY)
    assert contents(tmp_path) == first


@pytest.mark.parametrize(("hosts", "days"), [(["localhost", "h2"], 1), (["localhost"], 775)])
def test_new_host_name_or_near_expiry_renews_the_certificate_with_the_same_ca(
    hosts: list[str], days: int, tmp_path: Path
) -> None:
    provide_certificate(str(tmp_path), ["localhost"], NOW)
    authority, certificate = contents(tmp_path)
    provide_certificate(str(tmp_path), hosts, NOW + days * DAY)
    assert contents(tmp_path)[0] == authority
    assert contents(tmp_path)[1] != certificate
    assert names(tmp_path) == hosts


def damage(path: Path) -> None:
    path.write_bytes(b"-----BEGIN CERTIFICATE-----\nx")


@pytest.mark.parametrize("name", [AUTHORITY, AUTHORITY_KEY])
@pytest.mark.parametrize("break_it", [damage, Path.unlink])
def test_damaged_ca_is_replaced_together_with_the_certificate(name: str, break_it: object, tmp_path: Path) -> None:
    provide_certificate(str(tmp_path), ["localhost"], NOW)
    before = contents(tmp_path)
    break_it(tmp_path / name)
    provide_certificate(str(tmp_path), ["localhost"], NOW)
    after = contents(tmp_path)
    assert not set(after) & set(before)
    signer, signed = map(x509.load_pem_x509_certificate, after)
    signed.verify_directly_issued_by(signer)


def test_expiring_ca_is_replaced(tmp_path: Path) -> None:
    provide_certificate(str(tmp_path), ["localhost"], NOW)
    before = contents(tmp_path)
    provide_certificate(str(tmp_path), ["localhost"], NOW + 3640 * DAY)
    assert not set(contents(tmp_path)) & set(before)


def test_certificate_from_another_ca_is_replaced(tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    provide_certificate(str(tmp_path), ["localhost"], NOW)
    provide_certificate(str(tmp_path / "other"), ["localhost"], NOW)
    authority, certificate = contents(tmp_path)
    (tmp_path / CERTIFICATE).write_bytes(contents(tmp_path / "other")[1])
    provide_certificate(str(tmp_path), ["localhost"], NOW)
    assert contents(tmp_path)[0] == authority
    assert contents(tmp_path)[1] != certificate


def test_only_a_replaced_ca_is_reported(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    for days in (0, 900):
        provide_certificate(str(tmp_path), ["localhost"], NOW + days * DAY)
    assert caplog.messages == []
    (tmp_path / AUTHORITY_KEY).write_bytes(b"")
    for days in (0, 3640):
        provide_certificate(str(tmp_path), ["localhost"], NOW + days * DAY)
    damaged, expired = caplog.messages
    assert "is damaged" in damaged
    assert "expires soon" in expired
