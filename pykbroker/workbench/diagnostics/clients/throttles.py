"""Finds the clients that a quota makes wait, and puts that into words. Sans-I/O."""

from collections import defaultdict
from collections.abc import Iterable

from pykbroker.text import words
from pykbroker.workbench.diagnostics.clients.identity import Client
from pykbroker.workbench.diagnostics.clients.model import Connection, Throttle, ThrottledClient


def throttled_clients(clients: Iterable[Client]) -> tuple[ThrottledClient, ...]:
    """Returns an entry for each client id, groups and quota, the longest wait first."""
    waits: dict[tuple[str, tuple[str, ...], str], list[tuple[Connection, Throttle]]] = defaultdict(list)
    for client in clients:
        groups = tuple(sorted({each.group for each in client.memberships if each.standing not in ("left", "gone")}))
        # A connection that neither writes, fetches nor uses a group may belong to another client with this id.
        for connections, own_groups in ((client.working, groups), (client.others, ())):
            for connection in connections:
                if (throttle := connection.throttle) is not None:
                    waits[connection.client, own_groups, describe_quota(throttle)].append((connection, throttle))
    entries = (
        ThrottledClient(
            name,
            list(groups),
            sorted({topic for connection, _ in rows for topic in _topics(connection)}),
            sorted({connection.broker for connection, _ in rows}),
            max((throttle for _, throttle in rows), key=lambda throttle: throttle.until),
        )
        for (name, groups, _), rows in waits.items()
    )
    return tuple(sorted(entries, key=lambda entry: -entry.throttle.until))


def _topics(connection: Connection) -> set[str]:
    return {row[0] for rows in (connection.written, connection.reads, connection.acquired) for row in rows}


def describe_throttled(client: ThrottledClient, now: float) -> str:
    subject = f"Client {words.name(client.name)}" if client.name else "A client without an id"
    if client.groups:
        subject += f" of group{'s' if len(client.groups) > 1 else ''} {words.names(client.groups)}"
    brokers = f"broker{'s' if len(client.brokers) > 1 else ''} {words.listed(list(map(str, client.brokers)))}"
    return (
        f"{subject} is throttled at {brokers} for another {words.whole_seconds(client.throttle.until - now)}, "
        f"by the quota {describe_quota(client.throttle)}."
    )


def describe_quota(throttle: Throttle) -> str:
    parts = [
        f"the default {kind}" if name is None else f"{kind} {words.name(name)}"
        for kind, name in sorted(throttle.entity.items(), reverse=True)  # the user first, as in Kafka's tools
    ]
    return f"{throttle.key}={throttle.limit:.15g} of {words.listed(parts)}"
