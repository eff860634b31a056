"""Collects the account of recent clients from all brokers. See pykbroker.workbench.diagnostics.clients."""

from collections.abc import Container
from contextlib import suppress
from functools import partial
from importlib import import_module
from math import inf
from typing import Final

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.pending import Turn, in_thread
from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.registry_rejections import RegistryRejections
from pykbroker.workbench.diagnostics.clients import layout
from pykbroker.workbench.diagnostics.clients.model import Account, BrokerClients, RegistryError

RECENT_SECONDS: Final = 15 * 60.0
MAX_CLIENTS: Final = 200  # in one response
_READING_SECONDS = 10.0  # a consumer that has not fetched for this long has stopped reading


class Forgetting:
    """Notes that `clear` has emptied the account. An empty account then does not show that no client came."""

    def __init__(self, cluster: Cluster) -> None:
        self.has_happened = False


@broker_call(timeout=20.0, when_stopped=True)
async def clients_of_broker(local: LocalBroker) -> BrokerClients:
    """The caller must have run the rules just before, because they pass on the samples."""
    await in_thread(partial(import_module, "pykbroker.workbench.diagnostics.clients.summary"))
    from pykbroker.workbench.diagnostics.clients.summary import Summary

    broker = local.broker
    summary, turn = Summary(broker, broker.why, lambda: local.is_serving), Turn(MACHINE.monotonic)
    for _ in summary.steps([history for session in broker.tap.sessions if (history := session.named_history())]):
        if turn.is_over:
            await turn.pass_on()
    return summary.result


@broker_call
async def forget_clients(local: LocalBroker) -> None:
    LocalCluster.of(local).part(Forgetting).has_happened = True
    await local.broker.why.sweep()  # otherwise earlier samples would be added later
    local.broker.why.closed_connections.clear()
    for session in local.broker.tap.sessions:
        if session.history is not None:
            session.history.forget()


async def account(cluster: Cluster, seconds: float = RECENT_SECONDS, *, without: Container[int] = ()) -> Account:
    """Returns what the clients have done in the last `seconds`, which may be infinite.

    `without` has the brokers that are known not to respond.
    """
    parts = {}
    for number in cluster.brokers.ids:
        if number not in without:
            with suppress(BrokerUnavailable):  # the account then says that it is incomplete
                parts[number] = await cluster.brokers.call(number, clients_of_broker)
    has_absent = len(parts) < len(cluster.brokers.ids)
    is_complete = not (has_absent or cluster.other_brokers)
    machine_now = MACHINE.time_ns() / 1e9
    rejections = [
        RegistryError(request, response, round(max(machine_now - at, 0), 3), times)
        for (request, response), (at, times) in cluster.part(RegistryRejections).last.items()
    ]

    def combine() -> Account:
        from pykbroker.workbench.diagnostics.clients.combining import account_of

        return account_of(list(parts.values()), rejections, seconds, is_complete=is_complete, has_absent=has_absent)

    return await in_thread(combine)


async def whole_account(cluster: Cluster) -> Account:
    """Returns all that the brokers remember, because a test may have advanced their clock."""
    return await account(cluster, inf)


async def clients_that_went_back(cluster: Cluster) -> list[str]:
    """Returns the account's lines for the connected clients whose fetches went back, as those of a retry loop do."""
    connected = (client for client in (await whole_account(cluster)).clients if client.left_at is None)
    seeking = [client for client in connected if any(read.seeks_back for read in client.reads)]
    seeking.sort(key=lambda client: -sum(read.seeks_back for read in client.reads))
    return [one_line(line.lstrip()) for line in layout.client_lines(seeking[: layout.ONE_SCREEN])]


async def assigned_partitions(cluster: Cluster, group: str) -> list[tuple[str, str, int]]:
    """Returns the client, topic and partition for all that running consumers read with assign() for the group."""
    return (await assigned_by_group(cluster)).get(group, [])


async def assigned_by_group(cluster: Cluster) -> dict[str, list[tuple[str, str, int]]]:
    """Works like assigned_partitions(), for all groups.

    A client counts only after it has committed, because tools also look up a group's offsets and read from there.
    It must still fetch, because it stays connected after unassign().
    """
    recent = await account(cluster)
    rows = (
        (use.group, (client.name or client.host, read.topic, number))
        for client in recent.clients
        if client.left_at is None and recent.now - (client.fetched_at or 0) < _READING_SECONDS
        for use in client.groups
        if use.standing == "assign" and (use.committed or use.is_transactional)
        for read in client.reads
        for number in read.partitions
    )
    assigned: dict[str, list[tuple[str, str, int]]] = {}
    for group, row in rows:
        assigned.setdefault(group, []).append(row)
    return assigned
