"""Names and addresses as this machine's own resolver and sockets know them."""

from threading import Event

import pytest

from pykbroker.config.sources import hosts
from pykbroker.config.sources.hosts import is_here, is_known, is_loopback


@pytest.mark.parametrize("host", ["", "0.0.0.0", "::", "localhost", "127.0.0.1", "127.0.0.2"])
def test_what_is_here(host: str) -> None:
    assert is_known(host)
    assert is_here(host)


@pytest.mark.parametrize("host", ["broker.invalid", "a" * 70, "ü" * 70, "a..b"])
def test_what_nobody_knows(host: str) -> None:
    assert not is_known(host)
    assert not is_here(host)


def test_another_machine() -> None:
    assert is_known("192.0.2.1")  # for documentation: nobody has it
    assert not is_here("192.0.2.1")
    assert not is_loopback("192.0.2.1")
    assert is_loopback("LOCALHOST")


def test_a_name_server_that_has_an_answer_for_any_name(monkeypatch: pytest.MonkeyPatch) -> None:
    found = [(hosts.socket.AF_INET, hosts.socket.SOCK_STREAM, 6, "", ("192.0.2.1", 0))]
    monkeypatch.setattr(hosts.socket, "getaddrinfo", lambda *_, **__: found)
    assert not is_known("some-container")
    assert is_known("kafka.example")
    assert not is_here("kafka.example")


def test_a_name_server_that_never_answers_does_not_hold_up_the_start(monkeypatch: pytest.MonkeyPatch) -> None:
    answered = Event()
    monkeypatch.setattr(hosts.socket, "getaddrinfo", lambda *_, **__: answered.wait() and [])
    monkeypatch.setattr(hosts, "DNS_TIMEOUT", 0.01)
    try:
        assert not is_known("slow.invalid")
    finally:
        answered.set()
