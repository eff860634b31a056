"""Turns `async def name(cluster, ...)` into a route. GET takes arguments from the query, POST from a JSON object."""

import json
import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from importlib import import_module
from pkgutil import walk_packages
from typing import Any, NamedTuple, get_type_hints
from urllib.parse import parse_qsl

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.json_values import Schema, Shape, parameters_of, shape_of, to_json
from pykbroker.workbench.web.messages import Request, Response, Route, json_response
from pykbroker.workbench.web.statuses import with_status


class Endpoint(NamedTuple):
    """A registered endpoint. `result` is None if the function builds its own Response."""

    method: str
    path: str
    function: Callable[..., Awaitable[Any]]
    parameters: Shape
    result: Shape | None
    is_public: bool

    def route(self, cluster: Cluster) -> Route:
        return Route(self.method, re.escape(self.path), partial(with_status, self._answer, cluster))

    async def _answer(self, cluster: Cluster, request: Request) -> Response:
        given = request.json() if self.method == "POST" else _from_query(request.query, self.parameters.schema)
        result = await self.function(cluster, **self.parameters.read(given, ""))
        return result if isinstance(result, Response) else json_response(to_json(result))


_ENDPOINTS: list[Endpoint] = []


def endpoint[F: Callable[..., Awaitable[Any]]](
    method: str, path: str, body: object = None, *, public: bool = False
) -> Callable[[F], F]:
    """Registers a function. If it returns a Response with JSON, `body` is the type of that JSON.

    Only a `public` endpoint is promised to users, and appears in the OpenAPI description. The others serve the page.
    """

    def register(function: F) -> F:
        kind = body or get_type_hints(function)["return"]
        result = None if kind is Response else shape_of(kind)
        _ENDPOINTS.append(Endpoint(method, path, function, parameters_of(function, skip=1), result, public))
        return function

    return register


def with_warnings(result: object, warnings: list[str]) -> Response:
    """Returns `result` as JSON, with any warnings in the header Pykbroker-Warnings."""
    return json_response(to_json(result), headers=(("Pykbroker-Warnings", json.dumps(warnings)),) if warnings else ())


def endpoints() -> list[Endpoint]:
    """Returns all endpoints. It imports every module of this package, so call it in a worker thread."""
    package = import_module("pykbroker.workbench.web.api")
    for module in walk_packages(package.__path__, f"{package.__name__}."):
        import_module(module.name)
    return sorted(_ENDPOINTS, key=lambda entry: entry.path)


def _from_query(query: str, schema: Schema) -> dict[str, Any]:
    """Parses a query string into arguments. Values of non-string parameters are parsed as JSON."""
    given: dict[str, Any] = dict(parse_qsl(query, keep_blank_values=True))
    for name, text in given.items():
        wanted = schema["properties"].get(name, {})
        if not any(choice.get("type") == "string" or "enum" in choice for choice in wanted.get("anyOf", [wanted])):
            with suppress(ValueError, RecursionError):  # validation reports the wrong type later
                given[name] = json.loads(text, parse_constant=str)
    return given
