"""Finds the field of a schema that a rule names, and reads the rule's texts like the cells of a CSV file."""

from functools import partial
from typing import Any

from pykbroker.text import json_text, words
from pykbroker.text.near_names import closest
from pykbroker.workbench.generating.draws import moment_text
from pykbroker.workbench.generating.rule_values import Form
from pykbroker.workbench.schemas.base import JSON
from pykbroker.workbench.schemas.columns import ABSENT, Column, Columns, Kind
from pykbroker.workbench.serde.cells.column import TIMES, ColumnReader
from pykbroker.workbench.serde.cells.conventions import Evidence
from pykbroker.workbench.serde.options import FrontEnd, ReadOptions
from pykbroker.workbench.serde.schema_records import Encoder

_UNDECLARED = Columns(Column(()), {}, lambda _: Column(()))


def find(columns: Columns, name: str) -> tuple[list[str], Column]:
    """Returns the path and the types of a field such as `address.city`. A path leads through lists. Raises ValueError.

    An object that declares fields has no others here, even if it allows them, so that a typo is noticed.
    """
    first, dot, rest = (name, "", "") if name in columns.fields else name.partition(".")
    column = columns.fields.get(first) if columns.fields else columns.other(first)
    if column is None:
        near = closest(first, columns.fields)
        advice = f"did you mean {near[0]}?" if near else f"there is {words.names(columns.fields, 20) or 'none'}"
        raise ValueError(f"the schema has no field {words.name(first)}; {advice}")
    if not dot:
        return [first], column
    path, inner = find(fields_in(column, first), rest)
    return [first, *path], inner


def fields_in(column: Column, name: str) -> Columns:
    """Returns the fields of an object, or of the objects in a list. Raises ValueError."""
    kinds = [each for each in column.types if each.kind in ("object", "array")]
    if column.types and not kinds:
        raise ValueError(f"{words.name(name)} has no fields")
    inners = [each.inner() if each.inner else _UNDECLARED for each in kinds]
    inners = [
        fields_in(own.whole, name) if each.kind == "array" else own for each, own in zip(kinds, inners, strict=True)
    ]
    fields = {field: column for own in reversed(inners) for field, column in own.fields.items()}
    return inners[0]._replace(fields=fields) if inners else _UNDECLARED


def item_of(column: Column) -> Column | None:
    """Returns the types of the items, if the field can only be a list or null."""
    kinds = [each for each in column.types if each.kind != "null"]
    if [each.kind for each in kinds] != ["array"]:
        return None
    return kinds[0].inner().whole if kinds[0].inner else Column(())


def form_of(name: str, column: Column, encoder: Encoder, front_end: FrontEnd) -> Form:
    options = ReadOptions(decimal=".", front_end=front_end.without_options)
    reader = ColumnReader(name, name, column, options, Evidence(is_point_usual=True))

    def cell(text: str) -> Any:
        try:
            value = reader.read(text)
        except ValueError as error:
            raise ValueError(reader.explain(error)) from None
        return None if value is ABSENT else value

    def null(_: str) -> None:
        if column.types and not column.has("null") and (column.empty is not ABSENT or encoder.schema.TYPE == JSON):
            raise ValueError('it cannot be null. For the text, write "null"')

    if not column.types:
        return Form(str, _parsed, _parsed, _parsed, null, _parsed, moment_text)
    # The simplest types need no reader, which would take longer than all other steps.
    kinds = {each.kind for each in column.types} - {"null"}
    text = str if "text" in kinds and not column.has(*TIMES) else cell
    integer = int if kinds in ({"integer"}, {"number"}) else cell
    real = float if kinds == {"number"} and encoder.schema.TYPE != JSON else cell
    return Form(text, integer, real, cell, null, cell, partial(_time, column, cell))


def _parsed(text: str) -> Any:
    return json_text.loads(text.encode())


def _time(column: Column, cell: Any, milliseconds: int) -> Any:
    """Returns as much of a time as the field holds. A plain number gets the milliseconds, like Kafka's timestamps."""
    if nanos := next((each.nanos for each in column.types if each.nanos), 0):
        return cell(str(milliseconds * 1_000_000 // nanos))
    text = moment_text(milliseconds)
    local = text.removesuffix("+00:00")
    day, _, clock = local.partition("T")
    forms: dict[Kind, str] = {"timestamp": text, "local-timestamp": local, "date": day, "time": clock, "text": text}
    return cell(next((own for kind, own in forms.items() if column.has(kind)), str(milliseconds)))
