"""Describes a Protobuf message as the columns of a table."""

from datetime import date
from typing import Final

from pykbroker.workbench.schemas.columns import ABSENT, CellType, Column, Columns, Kind
from pykbroker.workbench.schemas.protobuf import wire
from pykbroker.workbench.schemas.protobuf.special_types import Forms
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, Message

_SCALARS: Final[dict[str, Kind]] = {
    "bool": "boolean",
    "float": "number",
    "double": "number",
    "string": "text",
    "bytes": "text",
    **dict.fromkeys(wire.INTEGER_RANGES, "integer"),
}
_FORMS: Final[dict[str, Kind]] = {
    "Timestamp": "timestamp",
    "Decimal": "decimal",
    "ListValue": "array",
    **dict.fromkeys(("Duration", "FieldMask", "Value"), "text"),
    **dict.fromkeys(("Any", "Struct"), "object"),
}
_TEXT: Final = Column((CellType("text"),), "")


def columns(message: Message) -> Columns:
    forms = Forms()
    whole = Column(_message_types(message, forms))
    if forms[message] == "Value":
        return Columns(Column((), ""), {}, lambda _: _TEXT)
    if forms[message] in ("Struct", "Any"):
        return Columns(whole, {}, lambda _: _TEXT)
    aliases: dict[Field, list[str]] = {}
    for name, field in message.by_name.items():
        aliases.setdefault(field, []).append(name)
    fields = {field.name: _column(field, forms)._replace(aliases=tuple(names)) for field, names in aliases.items()}
    # The encoder finds an extension, which is named in brackets.
    return Columns(whole, fields, lambda name: _TEXT._replace(empty=ABSENT) if name.startswith("[") else None)


def _column(field: Field, forms: Forms) -> Column:
    types = _types(field, forms)
    # An empty cell sets no field, except for a string that must have a value.
    if types[0].kind == "text":
        return Column(types, "" if field.is_required and field.target is None else ABSENT)
    # A field without presence cannot be null: it would be read as 0.
    return Column((CellType("null"), *types) if field.has_presence and not field.is_required else types, ABSENT)


def _types(field: Field, forms: Forms) -> tuple[CellType, ...]:
    if entry := field.entry:
        values = Columns(Column(()), {}, lambda _: Column(_item_types(entry.by_number[2], forms)))
        return (CellType("object", inner=lambda: values),)
    if field.is_repeated:
        return (CellType("array", inner=lambda: Columns(Column(_item_types(field, forms)), {})),)
    return _item_types(field, forms)


def _item_types(field: Field, forms: Forms) -> tuple[CellType, ...]:
    if isinstance(field.target, Message):
        return _message_types(field.target, forms)
    if isinstance(field.target, Enum):
        return CellType("enum", symbols=field.target.numbers), CellType("integer")
    return (CellType(_SCALARS[field.type_name]),)


def _message_types(message: Message, forms: Forms) -> tuple[CellType, ...]:
    if message.full_name == "google.type.Date":
        return CellType("object"), CellType("date", adapt=_date_fields)
    if not (form := forms[message]):
        return (CellType("object", inner=lambda: columns(message)),)
    return (CellType(_FORMS[form]),) if form in _FORMS else _types(message.by_number[1], forms)  # a wrapper


def _date_fields(text: str) -> dict[str, int]:
    day = date.fromisoformat(text)
    return {"year": day.year, "month": day.month, "day": day.day}
