"""Evidence that a member has ended must not fail the broker, or depend on a coincidence."""

import sys

from pykbroker.broker.coordinator.group.ended_members.containers_loop import Container, Containers
from pykbroker.system import docker_names
from pykbroker.system.relays import _is_forwarded, _Socket


async def test_a_lookup_that_raises_is_logged_and_proves_nothing(monkeypatch, caplog):
    monkeypatch.setitem(sys.modules, "dns.exception", None)
    assert await Containers(None, lambda: None)._query(lambda: docker_names.container_at("10.0.0.1")) is None
    assert "Cannot check whether a group member's container has stopped" in caplog.text


def test_a_container_that_was_seen_before_the_remembered_one_does_not_replace_it():
    """Another coordinator may have stored the member after this broker last saw the name."""
    first, second = Container("app.shop.", "02:00:00:00:00:01", 1), Container("app.shop.", "02:00:00:00:00:02", 2)
    assert second.replaces(first)
    assert not first.replaces(second)
    assert not second._replace(mac=None).replaces(first)


def test_a_page_of_the_same_size_is_no_forwarded_response_if_it_was_sent_earlier():
    to_broker = _Socket(1, False, 40000, 9092, read=1000, written=701, ms_since_sent=30, ms_since_received=20)
    accepted = _Socket(2, False, 8000, 40001, read=720, written=1012, ms_since_sent=20, ms_since_received=30)
    assert _is_forwarded(accepted, to_broker)
    assert not _is_forwarded(accepted._replace(ms_since_sent=80), to_broker)
    assert _is_forwarded(accepted._replace(ms_since_sent=80), to_broker._replace(unread=50))  # a slow proxy
