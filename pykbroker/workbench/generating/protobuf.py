"""Draws the values of a Protobuf message."""

from collections.abc import Mapping
from typing import Any, Final

from pykbroker.workbench.generating.draws import (
    DAY_MS,
    MAX_DEPTH,
    MAX_PARTS,
    Draw,
    Draws,
    Ruled,
    constant,
    converted,
    for_items,
    moment_of,
    moment_text,
    objects,
    only_rules,
)
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH
from pykbroker.workbench.schemas.example import MAX_PARTS as PARTS_LIMIT
from pykbroker.workbench.schemas.protobuf.example import SPECIAL_FORMS
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema
from pykbroker.workbench.schemas.protobuf.special_types import Forms
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, Message

_DATE: Final = "google.type.Date"


def draw_of(schema: ProtobufSchema, message: str | None, ruled: Ruled, draws: Draws) -> Draw | None:
    """Returns None if a required field contains itself."""
    return _Walk(draws).message(schema.message(message), "", ruled, ())


class _Walk:
    """`outer` has the messages around a field. None is the value of a field that is not set."""

    def __init__(self, draws: Draws) -> None:
        self._draws, self._forms, self._parts = draws, Forms(), 0

    def message(self, message: Message, name: str, ruled: Ruled, outer: tuple[Message, ...]) -> Draw | None:
        assert not callable(ruled)
        if (form := self._forms[message]) or (message.full_name == _DATE and not ruled):
            return only_rules(ruled) if ruled else self._special(message, form, name)
        if not ruled and (message in outer or len(outer) >= MAX_VALUE_DEPTH or self._parts > PARTS_LIMIT):
            return None
        ruled, outer = ruled or {}, (*outer, message)
        members: dict[str, Draw] = {}
        for field in message.fields:
            if field.oneof and field.name not in ruled and any(other.name in ruled for other in field.oneof.fields):
                continue
            with self._draws.within(field.name):
                if draw := self._field(field, ruled.get(field.name), outer):
                    is_optional = field.has_presence and not (field.is_required or field.oneof or field.name in ruled)
                    members[field.name] = self._draws.sometimes_null(draw) if is_optional else draw
                elif field.is_required:
                    return None
        alternatives = [[field.name for field in oneof.fields if field.name in members] for oneof in message.oneofs]
        parts = [
            self._draws.one_of([objects({name: members.pop(name)}) for name in names])
            for names in alternatives
            if names and names[0] not in ruled
        ]
        return _merged([objects(members), *parts]) if parts else objects(members)

    def _field(self, field: Field, ruled: Ruled, outer: tuple[Message, ...]) -> Draw | None:
        if callable(ruled):
            return ruled
        self._parts += 1
        has_room = len(outer) < MAX_DEPTH and self._parts < MAX_PARTS
        if isinstance(field.target, Message) and not (has_room or field.is_required or ruled is not None):
            return None
        if field.entry:
            key, value = field.entry.by_number.values()
            if ruled:
                members = {name: self._field(value, own, outer) for name, own in ruled.items()}
                return objects({name: draw for name, draw in members.items() if draw})
            item = self._item(value, field.name, None, outer)
            return item and self._draws.maps(self._scalar(key, "key"), item, len(outer))
        item = self._item(field, field.name, for_items(ruled), outer)
        return self._draws.lists(item, len(outer)) if item and field.is_repeated else item

    def _item(self, field: Field, name: str, ruled: Ruled, outer: tuple[Message, ...]) -> Draw | None:
        if callable(ruled):
            return ruled
        if isinstance(field.target, Message):
            return self.message(field.target, name, ruled, outer)
        return self._scalar(field, name)

    def _scalar(self, field: Field, name: str) -> Draw:
        draws, kind = self._draws, field.type_name
        if isinstance(field.target, Enum):
            return draws.choice(list(field.target.numbers))
        if kind in ("string", "bytes"):
            return draws.texts(name) if kind == "string" else converted(draws.texts(name), str.encode)
        if kind == "bool":
            return draws.choice([True, False])
        return draws.reals() if kind in ("float", "double") else draws.integers()

    def _special(self, message: Message, form: str, name: str) -> Draw:
        draws = self._draws
        if message.full_name == _DATE:
            return converted(draws.days(), _date_fields)
        if form == "Timestamp":
            return draws.moments(moment_text)
        if form in ("Duration", "Decimal"):
            return converted(draws.reals(), ("{:.2f}s" if form == "Duration" else "{:.2f}").format)
        return constant(SPECIAL_FORMS[form]) if form in SPECIAL_FORMS else self._scalar(message.fields[0], name)


def _date_fields(days: int) -> dict[str, int]:
    day = moment_of(days * DAY_MS)
    return {"year": day.year, "month": day.month, "day": day.day}


def _merged(parts: list[Draw]) -> Draw:
    def merge(*members: Mapping[str, Any]) -> dict[str, Any]:
        return {name: value for each in members for name, value in each.items()}

    return lambda numbers: list(map(merge, *(part(numbers) for part in parts)))
