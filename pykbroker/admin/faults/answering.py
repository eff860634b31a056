"""The rule that gives an answer of the test's own making."""

from typing import Any

from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.rules import Match, Rule, Serve
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.json_form import from_json, to_json
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.schema import MessageSchema, schemas


class OwnAnswer(Rule):
    """Sets the fields of `body` in an empty answer, or with `after` in the broker's."""

    def __init__(self, kit: LocalCluster, description: str, match: Match, body: Any, *, after: bool) -> None:
        for key in match.keys:
            _changed(response_class(key)(), body, API_TABLE[key].max_version)
        super().__init__(kit, description, match)
        self._body = body
        self.is_after = after

    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        response = await self.take_effect(request, serve) if self.is_after else response_class(exchange.key)()
        if getattr(request, "acks", None) == 0:
            return None
        try:
            return _changed(response, self._body, exchange.version)
        except ValueError as error:
            raise MalformedFrame(f"{self.description} does not fit version {exchange.version}: {error}") from error


def _changed(response: Any, body: Any, version: int) -> Any:
    """Raises ValueError that says where the body does not fit."""
    schema = schemas()[type(response).__name__]
    in_version = _make_room(schema, response, body, version)
    return from_json(schema.name, version, _over(to_json(response, version), in_version))


def _make_room(schema: MessageSchema, struct: Any, body: Any, version: int) -> dict[str, Any]:
    """Gives the struct a row of defaults for each row of the body. Returns the body as far as the version has it."""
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
            bodies = [_make_room(schema, row, one, version) for row, one in zip(rows, given, strict=True)]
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
