"""A loader learns the deleted ids of a running registry, and the kind of a failure."""

from argparse import Namespace
from types import SimpleNamespace

import pytest

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas import rest
from pykbroker.cli.schemas.saved import OptionalRegistry
from pykbroker.workbench.discovery.http_client import Connection, Response
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.service_loop import Registry
from pykbroker.workbench.registry.store import Tail, TailPosition, TopicView
from pykbroker.workbench.registry.transfer import calls
from tests.workbench.registry.memory import Memory


@pytest.mark.parametrize(("offsets", "max_deleted_id"), [((0, 1), 0), ((0, 4), 3)])
async def test_any_id_may_have_been_deleted_if_the_topic_has_gaps(offsets, max_deleted_id):
    api = Memory()
    api("PUT /mode", {"mode": "IMPORT"})
    api.register("s", '"int"', id=3)
    rows, end = [(offset, *record, 0) for offset, record in zip(offsets, api.log[-2:], strict=True)], offsets[-1] + 1

    async def view(position, **_):
        unread = [row for row in rows if row[0] >= position.offset]
        return TopicView("c", 1, 1, 1, Tail(unread, not position.offset, TailPosition("t", 0, end), end, end, True))

    async def other_registry():
        return None

    store = SimpleNamespace(topic="_schemas", view=view, other_registry=other_registry)
    response = await Registry(store, clock=lambda: 0, encode=None).call("GET", "/mode", fetchMaxId=True)
    assert response == {"mode": "IMPORT", "maxId": 3, "maxDeletedId": max_deleted_id}


def failure_of(url):
    options = Namespace(registry=url, timeout=1, bootstrap_server=None)
    with pytest.raises(RegistryError) as raised:
        OptionalRegistry(SimpleNamespace(config={}), options).call("PUT", "/mode/s")
    return raised.value


@pytest.mark.parametrize(
    ("status", "body", "is_rejection"),
    [
        (403, b'{"message": "Forbidden"}', True),
        (404, b'{"error_code": 404, "message": "HTTP 404 Not Found"}', True),
        (405, b'{"detail": "Method Not Allowed"}', True),
        (400, b'{"error_code": 42201, "message": "invalid references"}', True),
        (302, b"", False),
        (200, b"<html>", False),
    ],
)
def test_a_response_is_never_taken_for_a_missing_registry(monkeypatch, status, body, is_rejection):
    monkeypatch.setattr(Connection, "exchange", lambda *_, **__: Response(status=status, headers={}, body=body))
    error = failure_of("http://localhost:1")
    assert not isinstance(error, calls.NoRegistry)
    assert calls.is_rejection(error) == is_rejection
    assert error.status != 404  # which would mean that a subject or schema does not exist


@pytest.mark.parametrize("failure", [rest.Unreachable, Failure])
def test_only_an_unreachable_registry_counts_as_missing(monkeypatch, failure):
    def call(*_, **__):
        raise failure("no response")

    monkeypatch.setattr(rest.Client, "call", call)
    assert isinstance(failure_of("http://localhost:1"), calls.NoRegistry) == (failure is rest.Unreachable)
