"""GET /metrics."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

import trio

from pykbroker.broker.pending import in_turns
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.records.remote_partitions import remote_ends
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.health import ReadinessChecks
from pykbroker.workbench.web.api.metrics import of_broker, of_cluster, of_groups
from pykbroker.workbench.web.api.metrics.exposition import CONTENT_TYPE, Exposition
from pykbroker.workbench.web.api.metrics.table import Table, unpack
from pykbroker.workbench.web.messages import HttpError, Response

NO_BROKER = "none"
UP = Table[bool]("pykbroker_", (), ("broker_up", "1 if the broker has answered this scrape.", int))


@endpoint("GET", "/metrics", public=True)
async def metrics(cluster: Cluster, broker: str = "") -> Response:
    """Returns metrics in Prometheus' text format, with the names of the JMX exporter and of kafka_exporter.

    If `broker` is an id, returns only that broker's series (503 while it is down). If it is `none`, only the cluster's.
    """
    ids, broker = cluster.brokers.ids, broker.strip().lower()
    wanted = [number for number in ids if broker in ("", NO_BROKER, str(number))]
    if not wanted:
        raise ValueError(f"there is no broker {broker!r:.40} here: give {', '.join(map(str, ids))} or {NO_BROKER}")
    # Check the brokers first, so that a frozen broker costs one timeout instead of one per call.
    states = await _of_each(wanted, cluster.part(ReadinessChecks).is_ready)
    living = [number for number, state in states.items() if state is not None]
    out = Exposition()
    if broker in ("", NO_BROKER):
        await _add_cluster(cluster, out, living)
    elif not living:
        raise HttpError(503, f"broker {broker} is not serving requests")
    if broker != NO_BROKER:
        await _add_brokers(cluster, out, wanted, living)
    return Response(200, out.chunks(), CONTENT_TYPE)


async def _add_brokers(cluster: Cluster, out: Exposition, wanted: list[int], living: list[int]) -> None:
    rows_by_broker = await _of_each(living, lambda number: cluster.brokers.call(number, of_broker.broker_rows))
    for number in wanted:
        await out.add(UP, [UP.row(number in rows_by_broker)], number)
    for number, rows in rows_by_broker.items():
        for table in of_broker.TABLES:
            await out.add(table, unpack(rows[table.key]), number)


async def _add_cluster(cluster: Cluster, out: Exposition, living: list[int]) -> None:
    ask, is_supervised = cluster.brokers.call, cluster.is_supervised
    for number in living:
        with suppress(BrokerUnavailable):
            rows = await ask(number, of_cluster.cluster_rows, cluster.brokers.ids, is_supervised)
            for table in of_cluster.TABLES:
                await out.add(table, unpack(rows[table.key]))
            break
    # Read commits before high watermarks, or a group that keeps up could get a negative lag.
    groups = await _of_each(living, lambda number: ask(number, of_groups.group_rows))
    offsets = await _of_each(living, lambda number: ask(number, of_groups.offset_rows))
    remote = []
    if others := cluster.other_brokers:
        topics = list(set(await in_turns(row[1] for own in groups.values() for row in unpack(own.commits))))
        for ends in (await _of_each(living[:1], lambda number: ask(number, remote_ends, others, topics))).values():
            remote += ends
    await of_groups.add_groups(out, groups.values(), offsets.values(), remote)


async def _of_each[T](numbers: list[int], ask: Callable[[int], Awaitable[T]]) -> dict[int, T]:
    """Calls `ask` for all brokers concurrently. Returns the results by id, without unavailable brokers."""
    results: dict[int, T] = {}

    async def ask_one(number: int) -> None:
        with suppress(BrokerUnavailable):
            results[number] = await ask(number)

    async with trio.open_nursery() as nursery:
        for number in numbers:
            nursery.start_soon(ask_one, number)
    return {number: results[number] for number in numbers if number in results}
