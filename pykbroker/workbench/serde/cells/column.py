"""Reads the cells of one column as values for Schema.encode(), and the members of a JSON value like cells.

`="007"` is read as 007. A JSON Schema's string with the format `date` or `date-time` is converted to ISO 8601.
"""

import re
from collections.abc import Callable
from decimal import Decimal
from functools import cached_property, partial
from typing import Any, Final, NamedTuple

from pykbroker.text import json_text
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.columns import ABSENT, INVALID, CellType, Column, Columns, Kind
from pykbroker.workbench.serde.cells.context import EXPECTED, Context, Mismatch
from pykbroker.workbench.serde.cells.conventions import CellError, Evidence
from pykbroker.workbench.serde.cells.number_reader import PLAIN_INTEGER, PLAIN_NUMBER, NumberReader
from pykbroker.workbench.serde.cells.time_reader import ISO_MOMENT, ISO_TIME, TimeReader
from pykbroker.workbench.serde.cells.words import BOOLEANS, NULLS
from pykbroker.workbench.serde.options import ReadOptions

TIMES: Final[tuple[Kind, ...]] = ("date", "time", "timestamp", "local-timestamp")
_NUMBERS: Final[tuple[Kind, ...]] = ("integer", "number", "decimal")
_JSON: Final = json_text.decoder()
_ISO_START: Final = re.compile(r"\d{4}-\d\d-\d\d")
_FORMULA: Final = re.compile(r'="([-+]?[0-9][0-9 .,:/-]*)"')  # exports write ="007" so that Excel keeps the zeros
# If a cell may also be text, it has another type only in these spellings, so that 007 stays text.
_PLAIN: Final[dict[Kind, re.Pattern[str]]] = {
    "integer": PLAIN_INTEGER,
    "number": re.compile(rf"{PLAIN_NUMBER.pattern}|-?\.[0-9]+|NaN|-?Infinity"),
    "decimal": re.compile(rf"{PLAIN_NUMBER.pattern}|[-+]?[0-9]*+\.?[0-9]+"),
    "boolean": re.compile("true|false", re.IGNORECASE),
    **dict.fromkeys(TIMES, re.compile("|".join(each.pattern for each in (PLAIN_INTEGER, ISO_TIME, ISO_MOMENT)))),
}


class _MemberError(DataError):
    """A member of a JSON value cannot be read."""


class ColumnReader:
    """Reads the cells of the column `name`, which holds the field `field`. Its methods raise ValueError."""

    def __init__(self, name: str, field: str, column: Column, options: ReadOptions, evidence: Evidence) -> None:
        self.name, self.field, self.column = name, field, column
        self._options, self._context = options, Context(name, field, column, options, evidence)
        self._numbers = NumberReader(self._context, may_be_null=column.has("null"))
        self._times = TimeReader(self._context, self._numbers)
        self._may_be_text = column.has("text")
        # A word for null stays text in a field that can only be text.
        self._nulls = options.nulls if column.has("null") or column.empty != "" else frozenset()
        self._parsers = [(each, self._parser(each)) for each in column.types if each.kind != "null"]
        self._choices = [(each.kind == "text", _plain(each), parse, each.adapt) for each, parse in self._parsers]
        is_simple = len(self._parsers) == 1 and self._parsers[0][0].adapt is None
        self._parse = self._parsers[0][1] if is_simple else self._first_that_fits
        self._is_text = not column.types or (is_simple and self._may_be_text)
        # JSON has types of its own, so only an option converts a string to a number. A text field stays as it is.
        has_times, has_numbers = column.has(*TIMES), column.has(*_NUMBERS)
        self._reads_strings = options.has_cell_options and (
            self._context.is_string and has_times if self._may_be_text else has_times or has_numbers
        )
        time_type = next((each for each in column.types if each.kind in TIMES and not has_numbers), None)
        self._time_type = time_type if not self._may_be_text or self._times.unit else None
        # A JSON number is never text, so it is a time even if the field may also be a string.
        self._counted_type = time_type if time_type and time_type.unit else self._time_type

    def read(self, cell: str) -> Any:
        """Returns the value of a cell, or ABSENT."""
        if self._nulls and cell.strip() in self._nulls:
            if self.column.has("null"):
                return ABSENT if self.column.empty is ABSENT else None
            cell = ""
        elif "=" in cell and (formula := _FORMULA.fullmatch(cell)):
            cell = formula[1]
        if self._is_text and cell:
            return cell
        if text := cell if self._may_be_text else cell.strip():
            try:
                return self._parse(text)
            except Mismatch:
                if not (self.column.has("null") and text.casefold() in NULLS):
                    may_be_empty = self.column.empty is not INVALID and len(text) <= 20
                    advice = f". If it means no value, set {self._options.setting('nulls', text)}" * may_be_empty
                    raise CellError(f"expected {self._expected()}, but got {cell[:60]!r}", advice) from None
                return ABSENT if self.column.empty is ABSENT else None
        if self.column.empty is INVALID:
            advice = "Fill in the cell, or make the field optional in the schema"
            raise ValueError(f"the cell is empty, and the field has no default; expected {self._expected()}. {advice}")
        return self.column.empty

    def read_json(self, value: str | float) -> Any:
        """Returns the value of a JSON string or number, or ABSENT."""
        if isinstance(value, str):
            is_cell = self._reads_strings or (self._time_type and not _ISO_START.match(value))
            return self.read(value) if (is_cell and value) or value.strip() in self._nulls else value
        text = str(value) if type(value) is int else json_text.dumps(value).decode()
        if text in self._nulls:
            return self.read(text)
        if not PLAIN_NUMBER.fullmatch(text):
            return value
        if cell_type := self._counted_type:
            try:
                time = self._times.of_json_number(cell_type, text)
            except Mismatch:
                raise ValueError(f"expected {self._expected()}, but got {text}") from None
            return cell_type.adapt(time) if cell_type.adapt and isinstance(time, str) else time
        if self._options.has_cell_options and not text.isdigit() and len(self._parsers) == 1:
            only = self._parsers[0][0]
            if (scale := 0 if only.kind == "integer" else only.scale) is not None:
                number = self._numbers.rounded(text, Decimal(text), scale)
                return int(number) if only.kind == "integer" else number
        return value

    def misfit(self, error: ValueError) -> DataError:
        """Returns the error with the field's name. One about a member of the cell has its whole path already."""
        return error if isinstance(error, _MemberError) else DataError(self.explain(error), self.field)

    def explain(self, error: ValueError) -> str:
        """Returns the error's message, with advice only if the user can follow it."""
        if isinstance(error, CellError) and not self._options.front_end.has_options:
            return error.without_advice
        return str(error)

    def _expected(self) -> str:
        forms = [
            f"one of {', '.join(list(each.symbols)[:30])[:400]}" if each.kind == "enum" else EXPECTED.get(each.kind)
            for each, _ in self._parsers
        ]
        return ", or ".join(dict.fromkeys(filter(None, forms))) or EXPECTED["null"]

    def _parser(self, cell_type: CellType) -> Callable[[str], Any]:
        kind = cell_type.kind
        if kind in TIMES:
            return partial(self._times.read, cell_type)
        if kind == "enum":
            loose: dict[str, list[str]] = {}
            for symbol in () if self._is_text_later(cell_type) else cell_type.symbols:
                loose.setdefault(symbol.casefold().replace("_", " "), []).append(symbol)
            return partial(_symbol, cell_type, loose)
        if kind in ("array", "object"):
            return partial(self._nested, list if kind == "array" else dict)
        parsers: dict[str, Callable[[str], Any]] = {
            "integer": self._numbers.integer,
            "number": self._numbers.real,
            "decimal": partial(self._numbers.decimal, cell_type.scale),
            "boolean": _boolean,
            "text": str,
        }
        return parsers[kind]

    def _nested(self, expected: type, cell: str) -> Any:
        try:
            return self._members.read(_json(expected, cell))
        except RecursionError:
            raise Mismatch from None

    @cached_property
    def _members(self) -> MemberReader:
        return MemberReader(self.name, self.field, self.column, self._options, self._context.evidence, None)

    def _is_text_later(self, cell_type: CellType) -> bool:
        types = self.column.types
        return any(each.kind == "text" for each in types[types.index(cell_type) :])

    def _first_that_fits(self, cell: str) -> Any:
        """Tries the types whose plain spelling the cell has, and then the others."""
        errors = []
        for is_plain in (True, False):
            for is_text, plain, parse, adapt in self._choices:
                if is_plain == (plain is None or plain.fullmatch(cell) is not None):
                    try:
                        value = parse(cell if is_text else cell.strip())
                        return adapt(value) if adapt else value
                    except DataError as error:
                        errors.append(error)
                    except Mismatch:
                        continue
        if errors and not (self.column.has("null") and cell.casefold() in NULLS):
            raise errors[-1]
        raise Mismatch


class MemberReader:
    """Reads the member `name`, which holds the field `field`. A nested member is named by its path, such as `a.b`.

    `columns` has the fields of the top-level object. Only its members are renamed by the option `columns`."""

    def __init__(
        self, name: str, field: str, column: Column, options: ReadOptions, evidence: Evidence, columns: Columns | None
    ) -> None:
        self._cell = ColumnReader(name, field, column, options, evidence)
        self.column, self._options, self._evidence, self._top = column, options, evidence, columns

    def read(self, value: Any) -> Any:
        """Returns the value for Schema.encode(), or ABSENT. Raises DataError, RecursionError."""
        if isinstance(value, dict):
            if len(value) == 1 and self._branches:
                ((label, inner),) = value.items()
                branch = self._branches.get(label)
                # A record may have a field of its own name.
                if branch and (isinstance(inner, dict) or not branch.column.has("object")):
                    new = branch.read(inner)
                    return new if new is ABSENT or (new is None and inner is not None) else {label: new}
            return self._read_object(value)
        if isinstance(value, list):
            items = self._items
            return [None if each is ABSENT else each for each in map(items.read, value)] if items else value
        try:
            return value if value is None or isinstance(value, bool) else self._cell.read_json(value)
        except ValueError as error:
            if self._evidence.is_collecting:  # the other members are evidence too
                return value
            raise _MemberError(self._cell.explain(error), self._cell.field) from error

    def _read_object(self, value: dict[str, Any]) -> dict[str, Any]:
        """Reads it as the first type of object that has all its members and can read them."""
        if len(shapes := self._shapes) == 1:
            return shapes[0].read(value)
        errors = []
        for shape in shapes:
            if shape.is_open or value.keys() <= shape.names:
                try:
                    return shape.read(value)
                except DataError as error:
                    errors.append(error)
        if errors:
            raise errors[0]
        return value

    @cached_property
    def _branches(self) -> dict[str, MemberReader]:
        column = self.column
        nulls = [each for each in column.types if each.kind == "null"]
        return {
            label: MemberReader(self._cell.name, self._cell.field, own, self._options, self._evidence, None)
            for each in column.types
            if each.labels and each.kind != "null"
            for own in [column._replace(types=(*nulls, each._replace(adapt=None, labels=())))]
            for label in each.labels
        }

    @cached_property
    def _shapes(self) -> list[_Shape]:
        shapes = map(self._shape, [self._top] if self._top else self._inner("object"))
        return sorted(shapes, key=lambda shape: (shape.is_open, len(shape.names)))

    def _shape(self, columns: Columns) -> _Shape:
        renamed = {field: name for name, field in self._options.columns.items()} if self._top else {}
        prefix = f"{self._cell.field}." if self._cell.field else ""
        readers = {
            name: self._reader(renamed.get(field, prefix + name), prefix + field, column)
            for field, column in columns.fields.items()
            for name in (field, *column.aliases)
        }
        members, other = [(name, each) for name, each in readers.items() if each], columns.other("")
        rest = self._reader(self._cell.name, self._cell.field, other) if other and other.types else None
        return _Shape(frozenset(readers), members, other is not None, rest)

    @cached_property
    def _items(self) -> MemberReader | None:
        inner = self._inner("array")
        return self._reader(self._cell.name, self._cell.field, inner[0].whole) if inner else None

    def _inner(self, kind: Kind) -> list[Columns]:
        return [each.inner() for each in self.column.types if each.kind == kind and each.inner]

    def _reader(self, name: str, field: str, column: Column) -> MemberReader | None:
        """Returns None if nothing can change or be wrong in the field. Without options, only times can."""
        if self._options.has_cell_options or column.has(*TIMES, "object", "array"):
            return MemberReader(name, field, column, self._options, self._evidence, None)
        return None


class _Shape(NamedTuple):
    """A type of object. If it `is_open`, as a map is, `rest` reads the members that are not among its `names`."""

    names: frozenset[str]
    members: list[tuple[str, MemberReader]]
    is_open: bool
    rest: MemberReader | None

    def read(self, value: dict[str, Any]) -> dict[str, Any]:
        members, changes = self.members, {}
        if self.rest:
            members = members + [(name, self.rest) for name in value if name not in self.names]
        for name, reader in members:
            if (old := value.get(name)) is not None and (new := reader.read(old)) is not old:
                changes[name] = new
        return {name: each for name, each in (value | changes).items() if each is not ABSENT} if changes else value


def _plain(cell_type: CellType) -> re.Pattern[str] | None:
    """Returns the plain spelling of a type, or None if every spelling counts as plain."""
    # A JSON Schema's date has no unit. It is text as well, so any spelling is converted.
    return None if cell_type.kind in TIMES and not cell_type.unit else _PLAIN.get(cell_type.kind)


def _boolean(cell: str) -> bool:
    if (value := BOOLEANS.get(cell.casefold())) is None:
        raise Mismatch
    return value


def _symbol(enum: CellType, loose: dict[str, list[str]], cell: str) -> str:
    """Returns the symbol, or the only one that differs from the cell in case, or in underscores for spaces."""
    if cell in enum.symbols:
        return cell
    if len(symbols := loose.get(cell.casefold().replace("_", " "), [])) != 1:
        raise Mismatch
    return symbols[0]


def _json(expected: type, cell: str) -> Any:
    try:
        value = _JSON.decode(cell)
    except (ValueError, RecursionError):
        raise Mismatch from None
    if not isinstance(value, expected):
        raise Mismatch
    return value
