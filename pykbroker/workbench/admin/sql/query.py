"""Runs SQL queries for the kit, the HTTP API and the page."""

from typing import Final

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.sql import process
from pykbroker.workbench.admin.sql.child import Query, Rows
from pykbroker.workbench.admin.sql.topics import Topics, partition_counts
from pykbroker.workbench.admin.topics import no_such_topic
from pykbroker.workbench.serde.position import Position
from pykbroker.workbench.sql.model import LISTED_RECORDS, Column, Parameters

__all__ = ["MAX_ROWS", "Rows", "query_rows", "topic_columns"]

MAX_ROWS = 10_000
_MIN_LISTED_RECORDS: Final = 20  # of each partition


async def query_rows(
    cluster: Cluster,
    query: str,
    parameters: Parameters | None = None,
    *,
    skip_undecodable: bool = False,
    max_rows: int = MAX_ROWS,
    is_native: bool = False,
) -> Rows:
    """Returns the first rows, with the JSON forms of their values, or with Python's values if `is_native`.

    Raises QueryError, ValueError, LookupError or KafkaError.
    """
    # DuckDB counts only a part of the memory. With half of the limit, it uses the disk before the process is stopped.
    task = Query(query, parameters or (), skip_undecodable, max_rows, process.MAX_MEMORY_BYTES // 2, is_native)
    rows: Rows = await process.run_in_child(Topics(cluster), task)
    return rows


async def topic_columns(cluster: Cluster, topic: str) -> list[Column]:
    """Returns the columns that the topic's last records have. Raises what query_rows() raises."""
    if not (partitions := (await cluster.brokers.call_any(partition_counts, [topic])).get(topic)):
        raise LookupError(await no_such_topic(cluster, topic))
    last = Position("last", max(_MIN_LISTED_RECORDS, LISTED_RECORDS // partitions))
    columns: list[Column] = await process.run_in_child(Topics(cluster, last), topic)
    return columns
