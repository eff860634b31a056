"""Decides whether a host name resolves, and whether it belongs to this machine."""

from threading import Event

import pytest

from pykbroker.broker.config.sources import hosts
from pykbroker.broker.config.sources.hosts import is_known, is_local_host, is_localhost, is_loopback


@pytest.mark.parametrize(
    "host", ["", "0.0.0.0", "::", "localhost", "127.0.0.1", pytest.param("127.0.0.2", marks=pytest.mark.linux)]
)
def test_wildcard_and_loopback_hosts_are_local(host: str) -> None:
    assert is_known(host)
    assert is_local_host(host)


@pytest.mark.parametrize("host", ["broker.invalid", "a" * 70, "ü" * 70, "a..b"])
def test_unresolvable_or_invalid_host_is_unknown(host: str) -> None:
    assert not is_known(host)
    assert not is_local_host(host)


def test_address_of_another_machine_is_known_but_not_local() -> None:
    assert is_known("192.0.2.1")  # reserved for documentation, so no machine has it
    assert not is_local_host("192.0.2.1")
    assert not is_localhost("192.0.2.1")
    assert is_localhost("LOCALHOST")


def test_dns_that_resolves_every_name_does_not_make_container_names_known(monkeypatch: pytest.MonkeyPatch) -> None:
    found = [(hosts.socket.AF_INET, hosts.socket.SOCK_STREAM, 6, "", ("192.0.2.1", 0))]
    monkeypatch.setattr(hosts.socket, "getaddrinfo", lambda *_, **__: found)
    assert not is_known("some-container")
    assert is_known("kafka.example")
    assert not is_local_host("kafka.example")


def test_unresponsive_dns_does_not_block_startup(monkeypatch: pytest.MonkeyPatch) -> None:
    answered = Event()
    monkeypatch.setattr(hosts.socket, "getaddrinfo", lambda *_, **__: answered.wait() and [])
    monkeypatch.setattr(hosts, "DNS_TIMEOUT", 0.01)
    try:
        assert not is_known("slow.invalid")
    finally:
        answered.set()


def test_the_name_of_another_container_resolves(monkeypatch: pytest.MonkeyPatch) -> None:
    found = [(hosts.socket.AF_INET, hosts.socket.SOCK_STREAM, 6, "", ("192.0.2.1", 0))]
    monkeypatch.setattr(hosts.socket, "getaddrinfo", lambda host, *_, **__: found if host == b"running-voter" else [])
    assert (hosts.resolves("running-voter"), hosts.resolves("absent-voter")) == (True, False)


def test_every_loopback_address_counts_as_loopback_but_not_as_localhost() -> None:
    assert all(map(is_loopback, ["LocalHost", "127.0.0.2", "::1", "::ffff:127.0.0.1"]))
    assert not any(map(is_loopback, ["", "0.0.0.0", "::", "192.0.2.1", "127.example", "localhost.example"]))
    assert not is_localhost("127.0.0.2")
