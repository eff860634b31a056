"""Finds the types that fit all the JSON objects of a topic, in the cell `fields` of its file.

A structure is DuckDB's: a type's name, an object of structures, or a list with one.
"""

import json
from typing import Any, Final

from duckdb import ColumnExpression, ConstantExpression, DuckDBPyRelation, Expression, FunctionExpression

from pykbroker.workbench.sql.types import can_be_struct

_MAX_DEPTH: Final = 16
_LONG_INTEGER: Final = r"(^|[\[:,])-?\d{16,}($|[\]},])"  # a double may not hold it
_HUGE_INTEGER: Final = r"(^|[\[:,])-?(9\d{18}|\d{20,})($|[\]},])"  # a BIGINT may not hold it
_NAMES: Final = {"UBIGINT": "BIGINT", "HUGEINT": "BIGINT"}


def field_names(file: DuckDBPyRelation) -> list[str] | None:
    """Returns all names, those of the first records first. Returns None if a value is invalid or repeats a name."""
    objects = file.filter("fields is not null").project('try(json_keys(fields)) as names, "offset", "partition"')
    groups = objects.aggregate('names, min(("offset", "partition")) as first', "names").order("first")
    found: dict[str, None] = {}
    for names, _ in groups.iter_rows():
        if names is None or len(set(names)) < len(names):
            return None
        found |= dict.fromkeys(names)
    return list(found)


def extracted(names: list[str]) -> Expression:
    """Returns the list of these fields' JSON. Each name is a constant, and never part of SQL."""
    pointers = ["/" + name.replace("~", "~0").replace("/", "~1") for name in names]
    return FunctionExpression("json_extract", ColumnExpression("fields"), ConstantExpression(pointers))


def structures(file: DuckDBPyRelation, names: list[str]) -> list[Any]:
    """Returns the structure of each field."""
    values = file.project(extracted(names).alias("v"))
    cells = [f"v[{number + 1}]" for number in range(len(names))]
    checks = (f"json_group_structure({cell}), bool_or(regexp_matches({cell}, '\\d{{16}}'))" for cell in cells)
    (found,) = values.aggregate(", ".join(checks)).fetchall()
    result = []
    for cell, text, has_long_number in zip(cells, found[::2], found[1::2], strict=True):
        structure = _usable(json.loads(text or '"NULL"'), 0)
        if has_long_number:
            doubtful = _LONG_INTEGER if '"DOUBLE"' in text else _HUGE_INTEGER
            for (value,) in values.filter(f"regexp_matches({cell}, '{doubtful}')").project(cell).iter_rows():
                structure = _widened(structure, json.loads(value))
        result.append(structure)
    return result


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
