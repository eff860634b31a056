"""The OpenAPI description, made from the signatures and docstrings of the operations."""

from collections.abc import Mapping
from inspect import getdoc

from pykbroker import __version__
from pykbroker.workbench.admin.catalog import Entry
from pykbroker.workbench.admin.json_values import Schema, shape_of
from pykbroker.workbench.diagnostics.event import Event
from pykbroker.workbench.kit_server.fresh_kits import FreshKit, KitOptions, KitTestReport, KitTestResult
from pykbroker.workbench.web.api.endpoint import Endpoint, endpoints
from pykbroker.workbench.web.messages import STREAM

_TEXT = {"type": "string"}
_ERROR = {
    "type": "object",
    "properties": {"error": _TEXT, "message": _TEXT, "code": {"type": "integer", "description": "Kafka error code."}},
    "required": ["error", "message"],
}
_OF_A_KIT = {"parameters": [{"name": "kit", "in": "path", "required": True, "schema": _TEXT}]}


def document(catalog: Mapping[str, Entry]) -> Schema:
    kit = shape_of(FreshKit).schema
    paths: Schema = {
        "/api/kits": {
            "get": _operation("list_kits", "Lists the running kits.", None, {"type": "array", "items": kit}),
            "post": _operation("create_kit", "Starts a kit.", shape_of(KitOptions).schema, kit, "201"),
        },
        "/api/kits/{kit}": {
            **_OF_A_KIT,
            "delete": _operation("delete_kit", "Stops the brokers and deletes their data.", None, {"type": "null"}),
        },
        "/api/kits/{kit}/test_result": {
            **_OF_A_KIT,
            "post": _operation(
                "kit_test_result",
                "Reports how a test has ended. Fails if a broker of the kit has crashed.",
                shape_of(KitTestResult).schema,
                shape_of(KitTestReport).schema,
            ),
        },
    }
    for name, entry in catalog.items():
        described = getdoc(entry.function) or "", entry.parameters.schema, entry.result.schema
        paths[f"/api/{name}"] = {"post": _operation(name, *described)}
        paths[f"/api/kits/{{kit}}/{name}"] = {**_OF_A_KIT, "post": _operation(f"kit_{name}", *described)}
    for prefix, name, common in (("/api", "", {}), ("/api/kits/{kit}", "kit_", _OF_A_KIT)):
        for path, operation in _diagnostic_routes(name).items():
            paths.setdefault(f"{prefix}/{path}", dict(common))["get"] = operation
    for endpoint in endpoints():
        if endpoint.is_public:
            paths[endpoint.path] = {endpoint.method.lower(): _endpoint(endpoint)}
    return {
        "openapi": "3.1.0",
        "info": {"title": "pykbroker", "version": __version__},
        "paths": paths,
        "security": [{}, {"token": []}],
        "components": {
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
            "responses": {"Error": {"description": "What went wrong.", **_content(_ERROR)}},
        },
    }


def _endpoint(endpoint: Endpoint) -> Schema:
    name = endpoint.method.lower() + endpoint.path.removeprefix("/api").replace("/", "_")
    arguments = endpoint.parameters.schema
    body = arguments if endpoint.method == "POST" else None
    result = _operation(name, getdoc(endpoint.function) or "", body, endpoint.result.schema if endpoint.result else {})
    if endpoint.result is None:
        result["responses"]["200"]["content"] = {"*/*": {}}
    if body is None:
        result["parameters"] = [
            {"name": field, "in": "query", "required": field in arguments["required"], **_in_query(schema)}
            for field, schema in arguments["properties"].items()
        ]
    return result


def _in_query(schema: Schema) -> Schema:
    is_nested = any(form.get("type") in ("array", "object") for form in schema.get("anyOf", [schema]))
    return _content(schema) if is_nested else {"schema": schema}


def _diagnostic_routes(prefix: str) -> dict[str, Schema]:
    event, number = shape_of(Event).schema, {"type": "integer"}
    items = {"events": event | {"properties": event["properties"] | {"broker": number}}, "about": _TEXT}
    items["similar"] = _TEXT
    lists = {name: {"type": "array", "items": item} for name, item in (items | {"absent_brokers": number}).items()}
    events = _operation(f"{prefix}list_events", "Lists the recent diagnoses, newest last.", None, lists["events"])
    fresh = {"type": "boolean", "default": True, "description": "false is cheaper, and up to a second behind."}
    events["parameters"] = [{"name": "fresh", "in": "query", "schema": fresh}]
    answer = {"type": "object", "properties": lists}
    why = _operation(f"{prefix}why", "Lists current problems, worst first. Describes `name`.", None, answer)
    why["parameters"] = [{"name": "name", "in": "query", "schema": _TEXT}]
    stream = _operation(f"{prefix}stream_events", "Streams open events, then new and ended ones.", None, _TEXT)
    stream["responses"]["200"]["content"] = {STREAM: {"schema": _TEXT}}
    stream["parameters"] = [{"name": "requests", "in": "query", "schema": {"type": "boolean"}}]
    return {"events": events, "events/stream": stream, "why": why}


def _operation(name: str, description: str, body: Schema | None, result: Schema, status: str = "200") -> Schema:
    responses = {
        status: {"description": "The result.", **_content(result)},
        "default": {"$ref": "#/components/responses/Error"},
    }
    request = {} if body is None else {"requestBody": {"required": True, **_content(body)}}
    return {"operationId": name, "description": description, **request, "responses": responses}


def _content(schema: Schema) -> Schema:
    return {"content": {"application/json": {"schema": schema}}}
