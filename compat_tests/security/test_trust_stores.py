"""A command and a running broker authenticate each other by Java's rules for trust stores."""

import subprocess
from pathlib import Path

import pytest

from compat_tests.cli.running import PROGRAM
from tests.broker.security.tls.trust_cases import CA, SERVER_AUTH, issue, java_store, rsa_key, stored
from tests.support.brokers import pykbroker
from tools.oracle.cluster import free_ports

pytestmark = pytest.mark.own_broker


def pem_store(role: str, path: Path, text: str) -> dict[str, str]:
    path.write_text(text)
    return {f"ssl.{role}.type": "PEM", f"ssl.{role}.location": path.as_posix()}


def list_topics(folder: Path, port: int, identity: str, trusted: str) -> subprocess.CompletedProcess[str]:
    settings = pem_store("keystore", folder / "client.pem", identity) | pem_store(
        "truststore", folder / "ca.pem", trusted
    )
    lines = (f"{name}={value}\n" for name, value in (settings | {"security.protocol": "SSL"}).items())
    (folder / "client.properties").write_text("".join(lines))
    options = ("-b", f"localhost:{port}", "--config", str(folder / "client.properties"))
    return subprocess.run([*PROGRAM, "topics", *options], capture_output=True, text=True, timeout=100, check=False)


def listener(port: int, stores: dict[str, str]) -> list[str]:
    settings = {"listeners": f"PLAINTEXT://127.0.0.1:0,SSL://localhost:{port}", "ssl.client.auth": "required"} | stores
    return [f"{name}={value}" for name, value in settings.items()]


def test_a_key_store_as_trust_store_admits_only_its_own_key(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    stores = java_store("keystore", "key.p12") | java_store("truststore", "key.p12")
    with pykbroker(tmp_path / "data", *listener(port, stores)) as broker:
        own = list_topics(tmp_path, port, stored("broker.pem"), stored("broker.pem"))
        assert own.returncode == 0, own.stderr
        assert list_topics(tmp_path, port, stored("client.pem"), stored("ca.pem")).returncode == 1
    assert "are trusted, not CN=Store CA" in broker.errors.read_text()
    assert "its certificate is not accepted" in broker.errors.read_text()


def test_weak_certificates_are_accepted_with_a_warning_but_md5_is_rejected(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    middle = issue("middle", issue("root", None, CA), CA, SERVER_AUTH, key=rsa_key(2048))
    own, client = (issue(name, middle, key=rsa_key(1024), digest="sha1") for name in ("localhost", "client"))
    stores = pem_store("keystore", tmp_path / "own.pem", own.identity)
    stores |= pem_store("truststore", tmp_path / "middle.pem", middle.pem)
    with pykbroker(tmp_path / "data", *listener(port, stores)) as broker:
        accepted = list_topics(tmp_path, port, client.identity, middle.pem)
        assert accepted.returncode == 0, accepted.stderr
        assert "CN=localhost is signed with SHA-1" in accepted.stderr
        disabled = issue("client", issue("lower", middle, CA, digest="md5"))
        assert list_topics(tmp_path, port, disabled.identity, middle.pem).returncode == 1
    assert "CN=client has a weak RSA key (1024 bits)" in broker.errors.read_text()
    assert "CN=lower is signed with MD5" in broker.errors.read_text()
