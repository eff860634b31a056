"""A topic's columns, as views over its temporary file. Only the columns that the query needs exist.

Names of topics and fields reach DuckDB as constants, aliases and types, and never as SQL.
"""

import json
from functools import partial
from pathlib import Path
from typing import Any, Final

import duckdb
from duckdb import ColumnExpression, ConstantExpression, DuckDBPyRelation, Expression, FunctionExpression, SQLExpression

from pykbroker.text import words
from pykbroker.workbench.sql import inference, types
from pykbroker.workbench.sql.lines import NOT_AN_OBJECT, SEPARATOR, Lines, Needs
from pykbroker.workbench.sql.model import RECORD_COLUMNS, QueryError, Source, TableSummary, UndecodableRecord
from pykbroker.workbench.sql.statement import Statement, TableName, quoted

_MIN_BUFFER_BYTES: Final = 2 << 20
_PLAIN_COLUMNS: Final = {
    "_headers": "headers::MAP(VARCHAR, VARCHAR)",
    "_partition": '"partition"',
    "_offset": '"offset"',
    "_timestamp": 'try(make_timestamptz(nullif("timestamp", -1) * 1000))',
}
_BINARY_KEYS: Final = "Some keys are binary, and have no known schema or key type, so `_key` has their bytes as text."


class Table:
    """Give `lines` all records, and then call load() and view(). They raise QueryError.

    `columns` has the column of every field, by the field's name. `first_problem` names an undecodable record.
    """

    def __init__(self, source: Source, topic: str, statement: Statement, *, is_skipping: bool) -> None:
        self.topic = topic
        self.columns: dict[str, str] = {}
        self.first_problem: str | None = None
        self._source, self._statement, self._is_skipping = source, statement, is_skipping
        may_name_field = any(name.lower() not in RECORD_COLUMNS for name in statement.names)
        self._needs = Needs(
            partial(statement.needs, topic=topic),
            values=may_name_field or statement.needs("_value", topic) or is_skipping,
            latest=TableName(topic, True) in statement.tables,
        )
        self.lines = Lines(source, topic, self._needs)
        self._wanted: dict[str, str] = {}  # the part of `columns` that the query needs
        self._undecodable = 0
        self._structures: list[Any] = []

    def load(self, connection: duckdb.DuckDBPyConnection, path: Path) -> None:
        lines = self.lines
        for part, is_needed in ((lines.key, self._needs.column("_key")), (lines.value, self._needs.values)):
            if is_needed and not lines.records:
                part.note_latest_schema()
        lines.key.combine()
        lines.value.combine(self._choose)
        lines.write(path)
        self._file = partial(self._read, connection, path)
        if self._needs.values and lines.value.type is None:
            self._infer(path)

    def _infer(self, path: Path) -> None:
        """One pass is enough if the query spells its fields as the records do."""
        guessed = [name for name in self._statement.names if self._statement.mentions(name, self.topic)]
        if (survey := inference.survey(self._file(), guessed)) is None:
            self.lines.write(path, checks_json=True)
            survey = inference.survey(self._file(), guessed)
        if survey:
            wanted = list(self._choose(list(dict.fromkeys(survey.names) | self.lines.value.properties)))
            survey = survey if survey.structures.keys() >= {*wanted} else inference.survey(self._file(), wanted)
        if survey is None:
            raise QueryError(f"{words.name(self.topic)} has JSON that DuckDB cannot read")
        self._structures = [survey.structures[name] for name in self._wanted]

    def view(self, *, is_latest: bool) -> DuckDBPyRelation:
        rows = self._file().filter("is_latest") if is_latest else self._file()
        if self.lines.has_problems:
            rows = self._checked(rows)
        value_type, fields = self.lines.value.type, ColumnExpression("fields")
        if self._wanted or (self._is_bare and self._needs.column("_value")):
            parsed = _cast(fields.cast("JSON"), value_type) if value_type else inference.extracted(list(self._wanted))
            rows = rows.project(duckdb.StarExpression(), parsed.alias("parsed"))
        columns = dict(zip(self._wanted.values(), self._fields(), strict=True))
        columns |= {name: self._record_column(name) for name in RECORD_COLUMNS if self._needs.column(name)}
        columns = columns or {"_offset": self._record_column("_offset")}
        return rows.project(*(column.alias(name) for name, column in columns.items()))

    def summary(self) -> TableSummary:
        lines, needs = self.lines, self._needs.column
        return TableSummary(
            self.topic,
            lines.records,
            lines.tombstones,
            self._undecodable,
            self._is_skipping,
            self._source.hidden(self.topic),
            {name: column for name, column in self.columns.items() if name != column and needs(name)},
            lines.value.doubt or lines.key.doubt or (_BINARY_KEYS if lines.has_binary_keys else None),
            self.first_problem,
        )

    @property
    def _is_bare(self) -> bool:
        """Returns whether the values have a type without fields, which is then that of `_value`."""
        return not isinstance(self.lines.value.type, types.Struct | None)

    def _choose(self, names: list[str]) -> dict[str, str]:
        """Gives each field a column, and returns those that the query needs."""
        statement, taken = self._statement, {"", *RECORD_COLUMNS}
        reserved = {name.lower() for name in names}
        for name in names:
            column = stem = name.replace("\0", "")
            number = 1
            while column.lower() in taken or (column != name and column.lower() in reserved):
                column = f"{stem}_{(number := number + 1)}"
            taken.add(column.lower())
            self.columns[name] = column
            if column != name and name in statement.names and self._needs.column(name) and name not in RECORD_COLUMNS:
                raise QueryError(
                    f"SQL ignores letter case, so the field {words.name(name)} of {words.name(self.topic)} is the "
                    f"column {quoted(column)}"
                )
        self._wanted = {name: column for name, column in self.columns.items() if self._needs.column(column)}
        if len(self._wanted) > types.MAX_FIELDS:
            raise QueryError(
                f"{words.name(self.topic)} has {len(names):,} fields, and a query can use {types.MAX_FIELDS:,}. "
                "Name the fields, or select _value"
            )
        return self._wanted

    def _read(self, connection: duckdb.DuckDBPyConnection, path: Path) -> DuckDBPyRelation:
        size = max(_MIN_BUFFER_BYTES, 2 * self.lines.max_line_bytes)
        return connection.read_csv(
            str(path),
            columns=self.lines.cells,
            sep=SEPARATOR.decode(),
            quotechar="",
            escapechar="",
            header=False,
            auto_detect=False,
            max_line_size=size,
            buffer_size=size,
        )

    def _checked(self, rows: DuckDBPyRelation) -> DuckDBPyRelation:
        """Counts the undecodable records. Fails if the query computes with what they lack, unless it skips them."""
        statement, is_used, is_typed = self._statement, {}, self.lines.value.type is not None
        lacks_value = self._wanted or not self.columns or (is_typed and self._needs.column("_value"))
        if self._needs.values and (lacks_value or self._is_skipping):
            # A value that is no object lacks nothing, unless others have fields.
            problem = "value_problem->>'$'" if self.columns else f"nullif(value_problem->>'$', '{NOT_AN_OBJECT}')"
            typed = ["_value"] if self._is_bare else self.columns.values()
            is_used["value", problem] = any(statement.mentions(column, self.topic) for column in typed)
        if self._needs.column("_key"):
            is_used["key", "key_problem->>'$'"] = statement.mentions("_key", self.topic)
        if not is_used:
            return rows
        is_whole = " and ".join(f"({problem}) is null" for _, problem in is_used)
        firsts = (f'min(("partition", "offset", {problem})) filter (({problem}) is not null)' for _, problem in is_used)
        ((count, *found),) = rows.filter(f"not ({is_whole})").aggregate(f"count(*), {', '.join(firsts)}").fetchall()
        self._undecodable = max(self._undecodable, count)
        for ((part, _), is_named), first in zip(is_used.items(), found, strict=True):
            if first:
                text = f"the {part} at {self.topic}:{first[0]}:{first[1]} cannot be decoded. {words.ended(first[2])}"
                self.first_problem = self.first_problem or text
                if (is_named or statement.uses_all_fields) and not self._is_skipping:
                    raise UndecodableRecord(text + f" In all, {count:,} records cannot be decoded." * (count > 1))
        return rows.filter(is_whole) if self._is_skipping else rows

    def _fields(self) -> list[Expression]:
        parsed = ColumnExpression("parsed")
        if self.lines.value.type is not None:
            return [_call("struct_extract_at", parsed, number + 1) for number in range(len(self._wanted))]
        return [
            _call("json_transform", _call("list_extract", parsed, number + 1), json.dumps(structure))
            for number, structure in enumerate(self._structures)
        ]

    def _record_column(self, name: str) -> Expression:
        if name == "_key":
            return _cast(ColumnExpression("key"), self.lines.key.type or types.TEXT)
        if name == "_value" and not self._is_bare:
            return SQLExpression("coalesce(\"text\"->>'$', fields)")
        return ColumnExpression("parsed") if name == "_value" else SQLExpression(_PLAIN_COLUMNS[name])


def _call(function: str, argument: Expression, constant: object) -> Expression:
    return FunctionExpression(function, argument, ConstantExpression(constant))


def _cast(listed: Expression, own: types.Type) -> Expression:
    """Returns the value of a JSON list with one item. The cast fails instead of giving null."""
    return _call("list_extract", listed.cast(duckdb.list_type(_duckdb_type(own))), 1)


def _duckdb_type(own: types.Type) -> Any:
    if isinstance(own, types.Struct):
        return duckdb.struct_type({field.name: _duckdb_type(field.type) for field in own.fields})
    if isinstance(own, types.ListOf):
        return duckdb.list_type(_duckdb_type(own.item))
    if isinstance(own, types.MapOf):
        return duckdb.map_type(duckdb.sqltype(own.key), _duckdb_type(own.item))
    assert not isinstance(own, types.Union)
    return duckdb.sqltype(own.name)
