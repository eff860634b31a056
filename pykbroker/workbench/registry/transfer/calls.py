"""The function through which this package reaches a registry."""

import json
from collections.abc import Callable
from http import HTTPStatus
from typing import Any, Protocol
from urllib.parse import urlencode

from pykbroker.workbench.registry.call import Decision
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.rest import decide
from pykbroker.workbench.registry.state import State

Warn = Callable[[str], object]


class NoRegistry(RegistryError):
    """No registry is known, or it cannot be reached and has never responded."""


class NotRestored(ValueError):
    """No registry has taken the schemas that records need. The caller must write no record."""


class Call(Protocol):
    """Makes a REST call, and returns its JSON response. Raises RegistryError."""

    def __call__(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any: ...


def find(call: Call, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
    """Returns the response, or None if the registry does not have what is requested. Raises RegistryError."""
    try:
        return call(method, path, body, **query)
    except RegistryError as error:
        if error.status != HTTPStatus.NOT_FOUND:
            raise
        return None


def is_outage(error: RegistryError) -> bool:
    """Returns whether further calls would fail too, perhaps each after a timeout."""
    return error.status >= HTTPStatus.INTERNAL_SERVER_ERROR


def is_rejection(error: RegistryError) -> bool:
    """Returns whether the registry has definitely not made this call, while it may make others."""
    if error.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS):
        return False
    return error.status == HTTPStatus.NOT_IMPLEMENTED or not is_outage(error)


def in_memory(state: State, observe: Callable[[Decision], None] = lambda _: None) -> Call:
    """Returns a registry that has no topic, and writes to `state`."""

    def call(method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        decision = decide(state, method, path, urlencode(query), b"" if body is None else json.dumps(body).encode())
        for key, value in decision.records:
            state.replay(key, value, 0)
        observe(decision)
        return decision.body

    return call
