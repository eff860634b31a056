"""Makes an example value of a Protobuf message."""

from typing import Any, Final

from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH
from pykbroker.workbench.schemas.example import FULL_DEPTH, FULL_PARTS, MAX_PARTS, TEXT, NoExample
from pykbroker.workbench.schemas.protobuf.catalog import Catalog
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema
from pykbroker.workbench.schemas.protobuf.special_types import Forms
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, Message, Oneof

_SCALARS: Final[dict[str, Any]] = {"string": TEXT, "bytes": TEXT.encode(), "bool": True, "float": 1.5, "double": 1.5}
SPECIAL_FORMS: Final[dict[str, Any]] = {
    "Timestamp": "2026-01-31T12:00:00Z",
    "Duration": "1.5s",
    "Decimal": "1.50",
    "FieldMask": "name",
    "Struct": {"key": TEXT},
    "ListValue": [TEXT],
    "Value": TEXT,
    "Any": {},
}


def example(schema: ProtobufSchema, message: str | None) -> Any:
    """Returns a value for encode(). Raises NoExample, DataError."""
    return _Maker().message(Catalog(schema.file).select(message)[0], ())


class _Maker:
    def __init__(self) -> None:
        self._parts = 0
        self._forms = Forms()

    def message(self, message: Message, outer: tuple[Message, ...]) -> Any:
        if (form := self._forms[message]) in SPECIAL_FORMS:
            return SPECIAL_FORMS[form]
        self._parts += 1 + len(message.fields)
        if self._parts > MAX_PARTS or len(outer) >= MAX_VALUE_DEPTH:
            raise NoExample
        outer = (*outer, message)
        members: dict[str, Any] = {}
        chosen: set[Oneof | None] = set()
        for field in message.fields:
            if field.is_required or (self._has_room_for(field, outer) and not (field.oneof and field.oneof in chosen)):
                chosen.add(field.oneof)
                members[field.name] = self._field(field, outer)
        return members

    def _has_room_for(self, field: Field, outer: tuple[Message, ...]) -> bool:
        target = (field.entry.by_number[2] if field.entry else field).target
        if not isinstance(target, Message):
            return True
        return target not in outer and len(outer) < FULL_DEPTH and self._parts < FULL_PARTS

    def _field(self, field: Field, outer: tuple[Message, ...]) -> Any:
        if field.entry:
            key, value = field.entry.by_number.values()
            return {"key" if key.type_name == "string" else self._item(key, outer): self._item(value, outer)}
        return [self._item(field, outer)] if field.is_repeated else self._item(field, outer)

    def _item(self, field: Field, outer: tuple[Message, ...]) -> Any:
        if isinstance(field.target, Message):
            return self.message(field.target, outer)
        if isinstance(field.target, Enum):
            # The number 0 usually stands for "unspecified".
            return next((number for number in field.target.numbers.values() if number), 0)
        return _SCALARS.get(field.type_name, 1)
