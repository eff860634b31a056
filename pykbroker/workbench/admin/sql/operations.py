"""The operation sql, and its form for the Python kit. Both return all rows, or fail."""

from decimal import Decimal
from typing import Any, NamedTuple

from pykbroker.text import words
from pykbroker.text.json_text import Number
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.notices.call_warnings import CallWarnings
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.sql import tagged
from pykbroker.workbench.admin.sql.process import WITHOUT_LIMITS
from pykbroker.workbench.admin.sql.query import MAX_ROWS, query_rows
from pykbroker.workbench.serde.json_bytes import bytes_from_json
from pykbroker.workbench.sql.model import Column, QueryError, UndecodableRecord, gaps_of


class SqlResult(NamedTuple):
    """Each row is an object by column name. `warnings` say why the result may lack records, or differ from them."""

    columns: list[Column]
    rows: list[dict[str, Any]]
    warnings: list[str]


@operation
async def sql(
    cluster: Cluster,
    query: str,
    parameters: list[Any] | dict[str, Any] | None = None,
    skip_undecodable: bool = False,
) -> SqlResult:
    """Runs one SELECT over the committed records of the topics that it names.

    `parameters` is a list for `?`, or an object for `$name`.
    A record that cannot be decoded fails a query that names a field, unless `skip_undecodable` leaves it out.
    In a row, a decimal is a string, and a time is in ISO 8601. `notices` repeats the warnings.
    The query fails if it exceeds 10,000 rows, a result of 16 MB, 60 s or 1 GB of memory."""
    return await _all_rows(cluster, query, _from_json(parameters), skip_undecodable)


@operation(public=False)
async def sql_tagged(cluster: Cluster, query: str, parameters: str, skip_undecodable: bool) -> str:
    """Works like `sql`, with the parameters and the rows in the form of tagged.py."""
    given = tagged.loads(parameters)
    result = await _all_rows(cluster, query, given, skip_undecodable, is_native=True)
    return tagged.dumps(result.rows)


async def _all_rows(cluster: Cluster, query: str, parameters: Any, skip_undecodable: bool, **options: Any) -> SqlResult:
    try:
        result = await query_rows(cluster, query, parameters, skip_undecodable=skip_undecodable, **options)
    except UndecodableRecord as error:
        raise UndecodableRecord(f"{words.ended(error)} To leave such records out, set `skip_undecodable`.") from None
    if result.is_cut:
        raise QueryError(f"The result has more than {MAX_ROWS:,} rows. Filter or aggregate them. {WITHOUT_LIMITS}")
    warnings = list(gaps_of(result.tables))
    for warning in warnings:
        cluster.part(CallWarnings).add(f"sql(): {warning}")
    names = [column.name for column in result.columns]
    return SqlResult(result.columns, [dict(zip(names, row, strict=True)) for row in result.rows], warnings)


def _from_json(value: Any) -> Any:
    """Converts {"base64": ...} to bytes, and a number that a float would change to a Decimal."""
    if isinstance(value, list):
        return list(map(_from_json, value))
    if not isinstance(value, dict):
        return Decimal(value.text) if isinstance(value, Number) else value
    if list(value) == ["base64"]:
        return bytes_from_json(value)
    return {name: _from_json(member) for name, member in value.items()}
