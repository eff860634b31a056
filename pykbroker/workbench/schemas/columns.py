"""Describes the fields of a schema as the columns of a table, in the same terms for all formats.

serde/cells/ reads the text of a cell by this description.
"""

from collections.abc import Callable, Collection
from typing import Any, Final, Literal, NamedTuple, TypeAlias

ABSENT: Final = object()  # the field is left out of the value
INVALID: Final = object()  # the field cannot be empty

Kind: TypeAlias = Literal[
    "null", "enum", "integer", "boolean", "decimal", "number",
    "date", "time", "timestamp", "local-timestamp", "array", "object", "text",
]  # fmt: skip


class CellType(NamedTuple):
    """A type that a cell can have.

    `unit` is what a plain number counts in a date or time field, such as "days" or "millis". `symbols` are the names
    of an enum. `adapt` turns the value of the cell into the form for encode(), and raises DataError if it does not fit.
    `scale` is the number of digits after the point that a decimal can hold, if that is limited. `inner` returns the
    fields of an object, or the item of an array as its whole value. `labels` select the type in a value such as
    {"long": 1}. An integer that Kafka Connect marks as a date or a timestamp has the `nanos` in one of its units.
    """

    kind: Kind
    unit: str = ""
    symbols: Collection[str] = ()
    adapt: Callable[[Any], Any] | None = None
    scale: int | None = None
    inner: Callable[[], Columns] | None = None
    labels: Collection[str] = ()
    nanos: int = 0


class Column(NamedTuple):
    """A field, or the whole value. `types` are in the order of preference. `empty` is the value of an empty cell.

    If the schema names no type, `types` is empty and the cell stays text.
    """

    types: tuple[CellType, ...]
    empty: Any = INVALID
    aliases: tuple[str, ...] = ()

    def has(self, *kinds: Kind) -> bool:
        return any(each.kind in kinds for each in self.types)


class Columns(NamedTuple):
    """The `whole` value and its declared `fields`. `other` returns the column for another name, if that is allowed."""

    whole: Column
    fields: dict[str, Column]
    other: Callable[[str], Column | None] = lambda _: None


def folded(name: str) -> str:
    """Returns a column's name without its case and its outer spaces."""
    return name.strip().casefold()


def plain_name(name: str) -> str:
    """Returns a name without case, spaces and punctuation, so that `Unit Price` matches `unit_price`."""
    return "".join(filter(str.isalnum, name.casefold())) or name
