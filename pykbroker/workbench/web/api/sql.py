"""The endpoints of the view SQL. Closing a query's request stops it.

Both take POST, because any website can make a browser send a GET, and each call starts a process.
"""

import csv
import io
import re
from typing import NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.text import words
from pykbroker.text.formulas import escape_formulas
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.sql.query import Rows, query_rows, topic_columns
from pykbroker.workbench.sql.model import RECORD_COLUMNS, Column, QueryError, TableSummary, UndecodableRecord, gaps_of
from pykbroker.workbench.sql.statement import quoted
from pykbroker.workbench.sql.values import text_of
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.messages import Response, json_response

_ID = re.compile(r"(^|_)(?i:(uu)?id)$|I[dD]$")


class ShownTable(NamedTuple):
    """The names of `columns` are written as in a query. `examples` has a query for each title."""

    columns: list[Column]
    examples: dict[str, str]


class ShownResult(NamedTuple):
    """`rows` has the text of each cell, because JavaScript would round numbers. `csv` has the same rows."""

    columns: list[Column]
    rows: list[list[str | None]]
    is_cut: bool
    tables: list[TableSummary]
    gaps: list[str]
    csv: str


@endpoint("POST", "/api/sql/table")
async def describe_table(cluster: Cluster, topic: str) -> ShownTable:
    """Returns the columns of a topic's last records, and example queries."""
    columns = await topic_columns(cluster, topic)
    return ShownTable([Column(quoted(name), kind) for name, kind in columns], _examples(quoted(topic), columns))


@endpoint("POST", "/api/sql/query", ShownResult)
async def run_query(cluster: Cluster, query: str, skip_undecodable: bool = False) -> Response:
    """Works like the operation sql, but also returns a result that is cut."""
    try:
        result = await query_rows(cluster, query, skip_undecodable=skip_undecodable)
    except UndecodableRecord as error:
        advice = "To leave such records out, select “Skip undecodable records”."
        raise QueryError(f"{words.ended(str(error))} {advice}") from None
    return await in_thread(lambda: json_response(to_json(_shown(result))))


def _examples(table: str, columns: list[Column]) -> dict[str, str]:
    fields = (name for name, kind in columns if kind in ("VARCHAR", "BOOLEAN") and name not in RECORD_COLUMNS)
    label = next((name for name in fields if not _ID.search(name)), "_partition")
    count = f"count(*) as records\nfrom {table}\ngroup by 1"
    return {
        "Newest records": f"select *\nfrom {table}\norder by _timestamp desc, _offset desc\nlimit 20",
        f"Records by {label}": f"select {quoted(label)}, {count}\norder by 2 desc\nlimit 20",
        "Records per minute": f"select date_trunc('minute', _timestamp) as minute, {count}\norder by 1",
        "Repeated keys": f"select _key, {count}\nhaving count(_key) > 1\norder by 2 desc\nlimit 20",
    }


def _shown(result: Rows) -> ShownResult:
    rows = [[None if value is None else text_of(value) for value in row] for row in result.rows]
    file = io.StringIO()
    names: list[str | None] = [column.name for column in result.columns]
    csv.writer(file).writerows([escape_formulas(text or "") for text in row] for row in (names, *rows))
    return ShownResult(result.columns, rows, result.is_cut, result.tables, [*gaps_of(result.tables)], file.getvalue())
