"""Combines the types of all the schemas in a topic into the types of its columns.

Each schema also gets a converter. It turns a decoded value into the JSON that DuckDB casts to the combined type.
"""

from collections.abc import Callable, Collection, Hashable, Sequence
from decimal import Decimal
from functools import partial
from typing import Any, Final, NamedTuple

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.sql.values import json_value, text_of

Converter = Callable[[Any], Any] | None  # None leaves the value as it is. It is never called for null
MAX_FIELDS: Final = 1000  # of a table or a struct
_MAX_DIGITS: Final = 38  # of DuckDB's decimal
_INTEGERS: Final = ("INTEGER", "BIGINT", "HUGEINT")  # each holds the values of those before it
_REALS: Final = ("FLOAT", "DOUBLE")


class Scalar(NamedTuple):
    """`name` is DuckDB's."""

    name: str
    convert: Converter = None


class DecimalType:
    """A decimal, whose type widens with the values, because Protobuf has a scale in each value."""

    def __init__(self, whole_digits: int = _MAX_DIGITS, scale: int = 0) -> None:
        self.whole_digits, self.scale = whole_digits, scale
        self._seen_digits = 0  # the most before the point

    @property
    def name(self) -> str:
        if self._seen_digits + self.scale > _MAX_DIGITS:
            return "VARCHAR"
        return f"DECIMAL({min(max(self.whole_digits, self._seen_digits) + self.scale, _MAX_DIGITS)},{self.scale})"

    def convert(self, value: Any) -> str:
        if not isinstance(value, Decimal):
            raise DataError("a decimal is invalid")
        text = f"{value:f}"
        whole, _, fraction = text.partition(".")
        if len(whole) > self._seen_digits or len(fraction) > self.scale:
            self._seen_digits = max(self._seen_digits, len(whole.lstrip("-0")))
            self.scale = max(self.scale, len(fraction))
        return text


class Field(NamedTuple):
    """`ids` are what makes it the same field in another version: its number, or its name and aliases."""

    name: str
    type: Type
    ids: tuple[Hashable, ...] = ()
    default: Any = None


class Struct(NamedTuple):
    """Structs with the same `name` are versions of one record or message."""

    name: str
    fields: list[Field]


class ListOf(NamedTuple):
    item: Type


class MapOf(NamedTuple):
    item: Type
    key: str = "VARCHAR"


class Union(NamedTuple):
    """`branches` leaves out null."""

    branches: list[Type]


type Type = Scalar | DecimalType | Struct | ListOf | MapOf | Union
# Returns the column of each field that is wanted, or None to make the struct JSON.
Choose = Callable[[list[str]], dict[str, str] | None]
JSON: Final = Scalar("JSON", json_value)
TEXT: Final = Scalar("VARCHAR")


def can_be_struct(names: Collection[str]) -> bool:
    """Returns whether DuckDB, which ignores letter case, can tell the names apart."""
    return 0 < len({name.lower() for name in names if name and "\0" not in name}) == len(names) <= MAX_FIELDS


def all_fields(names: list[str]) -> dict[str, str] | None:
    return dict(zip(names, names, strict=True)) if can_be_struct(names) else None


def combine(types: Sequence[Type], choose: Choose = all_fields) -> tuple[Type, list[Converter]]:
    """Returns the type that holds the values of all `types`, and the converter of each. The newest type comes first."""
    groups = [each.branches if isinstance(each, Union) else [each] for each in types]
    combined, converters = _combine_branches([branch for group in groups for branch in group], choose)
    rest = iter(converters)
    chosen: list[Converter] = []
    for group in groups:
        own = [next(rest) for _ in group]
        if len(group) > 1 and isinstance(combined, Struct):  # a decoded value does not say which branch it is
            names = [tuple(field.name for field in each.fields) for each in group if isinstance(each, Struct)]
            chosen.append(partial(_by_names, dict(zip(names, own, strict=True))))
        else:
            chosen.append(own[0] if own else None)
    return combined, chosen


def _combine_branches(types: list[Any], choose: Choose) -> tuple[Type, list[Converter]]:
    kinds = set(map(type, types))
    if not types:
        return TEXT, []
    if kinds == {Struct} and (result := _combine_structs(types, choose)):
        return result
    if kinds == {ListOf}:
        item, converters = combine([each.item for each in types])
        return ListOf(item), [convert and partial(_list, convert) for convert in converters]
    if kinds == {MapOf} and len({each.key for each in types}) == 1:
        item, converters = combine([each.item for each in types])
        return MapOf(item, types[0].key), [partial(_map, convert) for convert in converters]
    if kinds == {DecimalType}:
        decimal = DecimalType(max(each.whole_digits for each in types), max(each.scale for each in types))
        return decimal, [decimal.convert] * len(types)
    if kinds == {Scalar} and (name := _widest({each.name for each in types})):
        return Scalar(name), [each.convert for each in types]
    return JSON, [JSON.convert] * len(types)


def _widest(names: set[str]) -> str | None:
    if len(names) == 1:
        return names.pop()
    if names <= {*_INTEGERS}:
        return max(names, key=_INTEGERS.index)
    return "DOUBLE" if names <= {*_INTEGERS, *_REALS} else None


def _combine_structs(structs: list[Struct], choose: Choose) -> tuple[Type, list[Converter]] | None:
    """Reads each struct as a consumer with its newest version does. A field that this lacks keeps its column."""
    newest = {struct.name: struct for struct in reversed(structs)}
    sources: dict[str, dict[int, Field]] = {}  # for each combined field, the field of each struct that fills it
    for index, struct in enumerate(structs):
        by_id = {field.ids[0]: field for field in struct.fields}
        for wanted in newest[struct.name].fields:
            own = next((by_id.pop(each) for each in wanted.ids if each in by_id), None)
            # A field that the struct lacks gets a name that no value has, and so its default.
            sources.setdefault(wanted.name, {})[index] = own or wanted._replace(name="")
        for removed in by_id.values():
            sources.setdefault(removed.name, {}).setdefault(index, removed)
    if (columns := choose(list(sources))) is None:
        return None
    fields = []
    steps: list[list[tuple[str, str, Any, Converter]]] = [[] for _ in structs]
    for name, column in columns.items():
        combined, converters = combine([field.type for field in sources[name].values()])
        fields.append(Field(column, combined))
        own_steps = {
            index: (column, field.name, field.default, convert)
            for (index, field), convert in zip(sources[name].items(), converters, strict=True)
        }
        for index, each in enumerate(steps):
            each.append(own_steps.get(index, (column, "", None, None)))
    return Struct("", fields), [partial(_struct, each) for each in steps]


def _struct(steps: list[tuple[str, str, Any, Converter]], value: Any) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise DataError("a value is not the record of its schema")
    result = {}
    for column, name, default, convert in steps:
        member = value.get(name, default)
        result[column] = convert(member) if convert and member is not None else member
    return result


def _by_names(converters: dict[tuple[str, ...], Any], value: dict[str, Any]) -> Any:
    if (convert := converters.get(tuple(value))) is None:
        raise DataError("a value is no branch of its union")
    return convert(value)


def _list(convert: Callable[[Any], Any], items: list[Any]) -> list[Any]:
    return [None if item is None else convert(item) for item in items]


def _map(convert: Converter, members: dict[Any, Any]) -> dict[str, Any]:
    return {text_of(key): convert(item) if convert and item is not None else item for key, item in members.items()}
