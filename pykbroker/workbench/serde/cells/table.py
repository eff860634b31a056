"""Matches the columns of a CSV file with the fields of a schema, and reads its rows as values."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

from pykbroker.text.near_names import most_similar
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.columns import ABSENT, Column, Columns, plain_name
from pykbroker.workbench.serde.cells.column import ColumnReader
from pykbroker.workbench.serde.cells.conventions import Evidence
from pykbroker.workbench.serde.json_file import Row
from pykbroker.workbench.serde.options import ReadOptions

_INDEX = re.compile(r"(?:Unnamed: 0(?:\.\d+)?)?")  # pandas and R leave the name of the row numbers empty
_MAX_NAMES = 20


class TableReader:
    """Reads rows that have the same columns as `first`. The constructor and the methods raise ValueError."""

    def __init__(self, columns: Columns, first: Row, options: ReadOptions, evidence: Evidence) -> None:
        self._options = options
        self._indexes: list[str] = []
        self.readers = [
            ColumnReader(name, field, column, options, evidence)
            for name, (field, column) in self._match(columns, first.value).items()
        ]

    def read(self, row: Row) -> dict[str, Any]:
        """Returns the fields of a row. Raises DataError."""
        cells, fields = row.value, {}
        for name in self._indexes:
            if not cells[name].isdigit():
                raise DataError(f"{cells[name][:60]!r} is not a row number. {column_advice(self._options, name)}")
        for reader in self.readers:
            try:
                value = reader.read(cells[reader.name])
            except ValueError as error:
                raise reader.misfit(error) from None
            if value is not ABSENT:
                fields[reader.field] = value
        return fields

    def _match(self, columns: Columns, cells: Mapping[str, str]) -> dict[str, tuple[str, Column]]:
        """Returns the field of each column that is stored."""
        options, fields = self._options, columns.fields
        if unknown := [name for name in options.columns if name not in cells]:
            problem = f"{options.name('columns')} names the column {unknown[0]!r}"
            raise ValueError(f"{problem}, but the header has only {listed(cells)}")
        wanted = {
            name: field for name in cells if (field := options.columns.get(name, name)) or name not in options.columns
        }
        exact = {field for field in wanted.values() if field in fields}
        similar: dict[str, dict[str, None]] = {}
        for field, column in fields.items():
            for alias in () if field in exact else (field, *column.aliases):
                similar.setdefault(plain_name(alias), {})[field] = None
        matched: dict[str, tuple[str, Column]] = {}
        owners: dict[str, str] = {}
        undeclared = []
        for name, field in wanted.items():
            if field not in fields and name not in options.columns:
                field = self._similar_field(name, list(similar.get(plain_name(name), ())))
            if field not in fields and fields and _INDEX.fullmatch(field) and cells[name].isdigit():
                self._indexes.append(name)
                continue
            if (found := fields.get(field) or columns.other(field)) is None:
                choices = column_advice(options, name, most_similar(field, fields.keys() - exact))
                raise ValueError(f"no field matches the column {name!r}; the fields are {listed(fields)}. {choices}")
            if owners.setdefault(field, name) != name:
                problem = f"the columns {owners[field]!r} and {name!r} both match the field {field}"
                raise ValueError(f"{problem}. {column_advice(options, name)}")
            if field not in fields and not found.types and name not in options.columns:
                undeclared.append(name)
            matched[name] = field, found
        # Row numbers start at 0 or 1. Other numbers may be ids.
        undeclared += [name for name in self._indexes if cells[name] not in ("0", "1")]
        if undeclared and (missing := [field for field in fields if field not in owners]):
            name = undeclared[0]
            problem = f"no field matches the column {name!r}, and no column matches {listed(missing)}"
            choices = column_advice(options, name, most_similar(name, missing))
            keep = f". To keep it under its own name, set {options.setting('columns', f'{name}={name}')}"
            raise ValueError(f"{problem}. {choices}{keep * (name in matched)}")
        return matched

    def _similar_field(self, name: str, candidates: list[str]) -> str:
        if len(candidates) > 1:
            settings = " or ".join(self._options.setting("columns", f"{name}={field}") for field in candidates)
            raise ValueError(f"the column {name!r} matches the fields {listed(candidates)}. Set {settings}")
        return candidates[0] if candidates else name


def column_advice(options: ReadOptions, name: str, field: str | None = None) -> str:
    """Returns the advice for a column that has no field of its own. `field` is the likeliest one."""
    store, drop = (options.setting("columns", f"{name}={target}") for target in (field or "FIELD", ""))
    return f"Set {store} to store the column in a field, or {drop} to leave it out"


def listed(names: Iterable[str]) -> str:
    quoted = [repr(name[:100]) for name in names]
    return ", ".join(quoted[:_MAX_NAMES]) + (", ..." if len(quoted) > _MAX_NAMES else "") or "none"
