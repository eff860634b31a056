"""Finds the types that fit all the JSON objects of a topic, in the cell `fields` of its file.

A structure is DuckDB's: a type's name, an object of structures, or a list with one.
"""

import json
from collections import Counter
from itertools import chain
from typing import Any, Final, NamedTuple

from duckdb import (
    ColumnExpression,
    ConstantExpression,
    DuckDBPyRelation,
    Expression,
    FunctionExpression,
    InvalidInputException,
)

from pykbroker.workbench.sql.types import can_be_struct

_MAX_DEPTH: Final = 16
_LONG_INTEGER: Final = r"(^|[\[:,])-?\d{16,}($|[\]},])"  # a double may not hold it
_HUGE_INTEGER: Final = r"(^|[\[:,])-?(9\d{18}|\d{20,})($|[\]},])"  # a BIGINT may not hold it
_NAMES: Final = {"UBIGINT": "BIGINT", "HUGEINT": "BIGINT"}


class Survey(NamedTuple):
    """`names` has all fields, those of the most common objects first. `structures` has the wanted ones."""

    names: list[str]
    structures: dict[str, Any]


def extracted(names: list[str]) -> Expression:
    """Returns the list of these fields' JSON. Each name is a constant, and never part of SQL."""
    pointers = ["/" + name.replace("~", "~0").replace("/", "~1") for name in names]
    return FunctionExpression("json_extract", ColumnExpression("fields"), ConstantExpression(pointers))


def survey(file: DuckDBPyRelation, wanted: list[str]) -> Survey | None:
    """Reads all objects. Returns None if one is invalid, or repeats a name."""
    values = file.project(ColumnExpression("fields"), *[extracted(wanted).alias("v")] if wanted else ())
    cells = [f"v[{number + 1}]" for number in range(len(wanted))]
    # DuckDB finds the structure that fits all items of a list, which needs only one row of each shape.
    shape = ["json_keys(fields)", *(f"json_structure({cell}), {_has_long_number(cell)}" for cell in cells)]
    kept = "json_keys(fields) as names, count(*) as n" + ", any_value(v) as v" * bool(wanted)
    shapes = values.aggregate(kept, ", ".join(shape))
    checks = (
        f"json_structure(to_json(list({cell} order by n desc, json_structure({cell}))))->0, "
        f"bool_or({_has_long_number(cell)})"
        for cell in cells
    )
    try:
        ((counts, *found),) = shapes.aggregate(", ".join(["list((n, names))", *checks])).fetchall()
    except InvalidInputException as error:
        if "Malformed JSON" not in str(error):
            raise
        return None
    totals = Counter[tuple[str, ...]]()
    for count, names in counts or ():
        totals[tuple(names or ())] += count
    lists = sorted(totals, key=lambda names: (-totals[names], names))
    if any(len(set(names)) < len(names) for names in lists):
        return None
    structures = {}
    for name, cell, text, has_long_number in zip(wanted, cells, found[::2], found[1::2], strict=True):
        structure = _usable(json.loads(text or '"NULL"'), 0)
        if has_long_number:
            doubtful = _LONG_INTEGER if '"DOUBLE"' in text else _HUGE_INTEGER
            for (value,) in values.filter(f"regexp_matches({cell}, '{doubtful}')").project(cell).iter_rows():
                structure = _widened(structure, json.loads(value))
        structures[name] = structure
    return Survey(list(dict.fromkeys(chain.from_iterable(lists))), structures)


def _has_long_number(cell: str) -> str:
    return f"regexp_matches({cell}, '\\d{{16}}')"


def _usable(structure: Any, depth: int) -> Any:
    if isinstance(structure, str):
        return _NAMES.get(structure, structure)
    if depth == _MAX_DEPTH or (isinstance(structure, dict) and not can_be_struct(structure)):
        return "JSON"
    if isinstance(structure, list):
        return [_usable(structure[0], depth + 1)]
    return {name: _usable(inner, depth + 1) for name, inner in structure.items()}


def _widened(structure: Any, value: Any) -> Any:
    """Returns the structure that also holds the integers of `value` exactly."""
    if isinstance(structure, dict) and value:
        return structure | {name: _widened(structure[name], inner) for name, inner in value.items()}
    if isinstance(structure, list) and value:
        for item in value:
            structure = [_widened(structure[0], item)]
    elif type(value) is int and structure == "BIGINT" and not -(2**63) <= value < 2**63:
        return "HUGEINT"
    elif type(value) is int and structure == "DOUBLE" and abs(value) > 2**53:
        return "JSON"
    return structure
