"""Runs a query over topics. All front ends call this module, and DuckDB is imported only when they do."""

import json
import re
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from pykbroker.system.installation import install_command
from pykbroker.text import words
from pykbroker.text.near_names import closest
from pykbroker.workbench.schemas.floats import shorten_float
from pykbroker.workbench.sql.model import (
    LATEST,
    RECORD_COLUMNS,
    Column,
    MissingEngine,
    Parameters,
    QueryError,
    Result,
    Source,
)
from pykbroker.workbench.sql.statement import Statement, quoted, without_quotes

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

    from pykbroker.workbench.sql.table import Table

_FETCHED_ROWS: Final = 2048
_INTERRUPT_SECONDS: Final = 0.05
_SETTINGS: Final[dict[str, Any]] = {
    "autoinstall_known_extensions": False,
    "autoload_known_extensions": False,
    "python_enable_replacements": False,
    "disabled_optimizers": "type_pushdown",  # it would cast a cell as CSV text, and not as JSON
}
_DASHED_WORD: Final = re.compile(r"\b\w++(?:-\w++)++")
_MISSING_COLUMN: Final = re.compile(r"""[Cc]olumn (?:named )?["']([^"']+)["'](?: not found| does not exist|$)""")


@contextmanager
def run_query(
    source: Source,
    query: str,
    parameters: Parameters = (),
    *,
    folder: Path,
    skip_undecodable: bool = False,
    max_memory: int | None = None,
) -> Iterator[Result]:
    """Reads the topics that the query names, and gives its result. Raises QueryError.

    `folder` is an empty temporary directory, which the caller deletes. Above `max_memory` bytes, DuckDB moves what it
    can to that directory.
    """
    with _connected(folder, max_memory) as connection, ExitStack() as stack:
        from duckdb import BinderException

        from pykbroker.workbench.sql.table import Table

        statement = _parsed(connection, query, source)
        topics = list(dict.fromkeys(name.topic for name in statement.tables))
        _require(topics, source.topics() if topics else ())
        tables = {topic: Table(source, topic, statement, is_skipping=skip_undecodable) for topic in topics}
        for table in tables.values():
            stack.enter_context(closing(table.lines))
        for records in source.read(topics) if topics else ():
            tables[records[0].topic].lines.add(records)
        for number, table in enumerate(tables.values()):
            table.load(connection, folder / f"{number}.txt")
        stack.close()
        for topic, is_latest in statement.tables:
            connection.execute(f"use {LATEST if is_latest else 'main'}")
            tables[topic].view(is_latest=is_latest).create_view(topic)
        connection.execute("use main; set lock_configuration = true")
        try:
            _interruptibly(connection, connection.execute, query, parameters)
        except BinderException as error:
            raise _explained(str(error), query, list(tables.values())) from None
        described = connection.description
        columns = list(map(Column, _distinct([own[0] for own in described]), (str(own[1]) for own in described)))
        rows = _rows(connection, [_converter(own[1]) for own in described])
        yield Result(columns, rows, [table.summary() for table in tables.values()])


def columns_of(source: Source, topic: str, *, folder: Path) -> list[Column]:
    """Returns the columns that fit the records which `source` reads. Raises QueryError."""
    with run_query(source, f"select * from {quoted(topic)} limit 0", folder=folder) as result:
        return result.columns


@contextmanager
def _connected(folder: Path, max_memory: int | None) -> Iterator[DuckDBPyConnection]:
    try:
        import duckdb
    except ModuleNotFoundError:
        line = install_command("duckdb")
        raise MissingEngine(f"SQL needs DuckDB, which is pykbroker's extra `sql`. Install it with: {line}") from None
    memory = {"memory_limit": f"{max_memory}B"} if max_memory else {}
    with duckdb.connect(config=_SETTINGS | memory | {"temp_directory": str(folder / "spilled")}) as connection:
        connection.execute("set allowed_directories = ?", [[str(folder)]])
        connection.execute(
            f"set enable_external_access = false; set TimeZone = 'UTC'; set enable_progress_bar = false; "
            f"create schema {LATEST}"
        )
        with _reported():
            yield connection


@contextmanager
def _reported() -> Iterator[None]:
    from duckdb import Error

    try:
        yield
    except Error as error:
        raise QueryError(_message(str(error))) from None


def _message(text: str) -> str:
    """Returns DuckDB's message as one line, without its drawing of the query."""
    return " ".join(text.partition("\n\nLINE ")[0].split())


def _parsed(connection: DuckDBPyConnection, query: str, source: Source) -> Statement:
    ((text,),) = connection.execute("select json_serialize_sql(?, skip_null := true)", [query]).fetchall()
    tree = json.loads(text)
    if tree.get("error_type") != "parser":
        return Statement(tree)
    message = tree["error_message"]
    if topic := without_quotes(query, source.topics()):
        raise QueryError(f"{message}. The topic's name needs quotes: {quoted(topic)}")
    for word in _DASHED_WORD.finditer(query):
        if word.start() <= int(tree.get("position", -1)) < word.end():
            raise QueryError(f"{message}. A name with a dash needs quotes: {quoted(word[0])}")
    raise QueryError(message)


def _require(topics: list[str], known: Collection[str]) -> None:
    spellings: dict[str, str] = {}
    for topic in topics:
        if topic not in known:
            near = closest(topic, known)
            advice = f"; did you mean {quoted(near[0])}?" if near else ""
            raise QueryError(f"there is no topic {words.name(topic)}{advice}")
        if (other := spellings.setdefault(topic.lower(), topic)) != topic:
            raise QueryError(f"SQL ignores letter case, so one query cannot read both {other} and {topic}")


def _explained(text: str, query: str, tables: list[Table]) -> QueryError:
    """Replaces DuckDB's suggestions for a missing column, because it knows only the columns that the query names."""
    first_line = text.partition("\n")[0]
    known = [*(column for table in tables for column in table.columns.values()), *RECORD_COLUMNS]
    if name := without_quotes(query, known):
        return QueryError(f"{first_line.rstrip('!')}. The field's name needs quotes: {quoted(name)}")
    if not (match := _MISSING_COLUMN.search(first_line)):
        return QueryError(_message(text))
    missing = f"there is no column {words.name(match[1])}"
    for table in tables:
        if not table.columns and table.first_problem:
            return QueryError(f"{missing}, and {table.first_problem}")
    if match[1].lower() in map(str.lower, known):  # it is a column of another table, or outside a subquery
        missing = first_line.rstrip("!")
    elif near := closest(match[1], known):
        missing += f"; did you mean {quoted(near[0])}?"
    for table in tables:
        if not table.columns:
            reason = "has no objects, and so only _value" if table.lines.records else "is empty, so it has no fields"
            missing = f"{words.ended(missing)} {words.name(table.topic)} {reason}"
    return QueryError(missing)


def _distinct(names: list[str]) -> list[str]:
    """Numbers the repeated names, as those of a join, because a row becomes an object."""
    taken, result = set(names), dict[str, None]()
    for name in names:
        column, number = name, 1
        while column in result or (column != name and column in taken):
            column = f"{name}_{(number := number + 1)}"
        result[column] = None
    return list(result)


def _rows(connection: DuckDBPyConnection, converters: list[Any]) -> Iterator[tuple[Any, ...]]:
    with _reported():
        while rows := _interruptibly(connection, connection.fetchmany, _FETCHED_ROWS):
            yield from (tuple(map(_apply, converters, row)) for row in rows) if any(converters) else rows


def _interruptibly[T](connection: DuckDBPyConnection, function: Callable[..., T], *arguments: object) -> T:
    """Calls the function in a thread. In this one, DuckDB would wait for its query to end after Ctrl-C."""
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(function, *arguments)
        try:
            return future.result()
        finally:
            while not future.done():
                connection.interrupt()  # it has no effect before the query has started
                wait([future], _INTERRUPT_SECONDS)


def _apply(convert: Callable[[Any], Any] | None, value: Any) -> Any:
    return convert(value) if convert and value is not None else value


def _converter(own: Any) -> Callable[[Any], Any] | None:
    """Returns the function that parses the JSON and shortens the floats in a value of this type, if it has any."""
    if str(own) in ("JSON", "FLOAT"):
        return json.loads if str(own) == "JSON" else shorten_float
    if own.id == "struct" and any(members := [_converter(inner) for _, inner in own.children]):
        return lambda value: dict(zip(value, map(_apply, members, value.values()), strict=True))
    if own.id == "list" and (item := _converter(own.children[0][1])):
        return lambda value: [_apply(item, inner) for inner in value]
    if own.id == "map" and own.children[0][1].id not in ("struct", "list") and (item := _converter(own.children[1][1])):
        return lambda value: {key: _apply(item, inner) for key, inner in value.items()}
    return None
