"""The fault rule that sends a response written by the test."""

from typing import Any

from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.json_form import from_json, to_json
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.schema import MessageSchema, schemas
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Rule, Serve


class OwnAnswer(Rule):
    """Responds with the fields of `body`. If `after` is true, sets them in the broker's real response instead."""

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        response = await self.take_effect(request, serve) if self.is_after else response_class(exchange.key)()
        if getattr(request, "acks", None) == 0:
            return None
        try:
            return _changed(response, self.arguments["body"], exchange.version)
        except ValueError as error:
            raise MalformedFrame(
                f"{self.description} cannot be applied to a response of version {exchange.version}: {error}"
            ) from error


def check_body(keys: tuple[int, ...], body: Any) -> None:
    """Raises ValueError if the body does not fit the responses of these APIs."""
    for key in keys:
        _changed(response_class(key)(), body, API_TABLE[key].max_version)


def _changed(response: Any, body: Any, version: int) -> Any:
    """Returns the response with the body's fields. Raises ValueError that names a field that does not fit."""
    schema = schemas()[type(response).__name__]
    in_version = _make_room(schema, response, body, version)
    return from_json(schema.name, version, _over(to_json(response, version), in_version))


def _make_room(schema: MessageSchema, struct: Any, body: Any, version: int) -> dict[str, Any]:
    """Adds a default entry to `struct` for each nested entry of `body`.

    Returns `body` without the fields that `version` lacks.
    """
    kind = type(struct).__name__
    fields = {field.json_name: field for field in schema.structs[kind]}
    if not isinstance(body, dict):
        raise ValueError(f"{kind} takes a dict of {', '.join(fields)}, not {body!r}")
    kept = {}
    for name, value in body.items():
        if name not in fields:
            raise ValueError(f"{kind} has no field {name!r}: it has {', '.join(fields)}")
        field, content = fields[name], value
        if field.struct and isinstance(value, list if field.array else dict):
            given = value if field.array else [value]
            rows = [schema.struct_class(field.struct)() for _ in given]
            bodies = [_make_room(schema, row, part, version) for row, part in zip(rows, given, strict=True)]
            setattr(struct, field.attribute, rows if field.array else rows[0])
            content = bodies if field.array else bodies[0]
        if field.is_in(version):
            kept[name] = content
    return kept


def _over(base: Any, given: Any) -> Any:
    if isinstance(base, dict) and isinstance(given, dict):
        return base | {name: _over(base.get(name), value) for name, value in given.items()}
    if isinstance(base, list) and isinstance(given, list) and len(base) == len(given):
        return [_over(*pair) for pair in zip(base, given, strict=True)]
    return given
