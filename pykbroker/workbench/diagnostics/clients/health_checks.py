"""Recognizes possible health checks: clients that leave without naming a topic or a group."""

from collections.abc import Iterator
from string import digits

from pykbroker.ids import SCRIPTS_CLIENT_ID
from pykbroker.workbench.diagnostics.clients import text
from pykbroker.workbench.diagnostics.clients.model import RecentClient


def _kind(client: RecentClient) -> object:
    """Returns what the runs of one check have in common, or None for a client that may have had other work."""
    if client.left_at is None or client.topics or client.groups or client.transactions or client.errors:
        return None
    # Java numbers the clients of a process: adminclient-1, adminclient-2.
    work = client.has_listed_topics, frozenset(client.requests), client.unused_addresses
    return client.name.rstrip(digits), client.host, work


def without_needless_addresses(client: RecentClient) -> RecentClient:
    """Removes the unused addresses of a health check that has certainly finished its work.

    Our scripts stay on their first connection, and Java's admin client lists topics only at an advertised address.
    Any other client may have failed at that address.
    """
    is_done = client.name == SCRIPTS_CLIENT_ID or (client.name.startswith("adminclient-") and client.has_listed_topics)
    return client._replace(unused_addresses=()) if is_done and not (client.topics or client.groups) else client


def folded(clients: list[RecentClient]) -> Iterator[RecentClient]:
    """Yields the clients, with one entry for all runs of a health check."""
    by_kind: dict[object, list[RecentClient]] = {}
    for index, client in enumerate(clients):
        by_kind.setdefault(_kind(client) or index, []).append(client)
    for runs in by_kind.values():
        latest = runs[0]._replace(times=sum(each.times for each in runs))
        ids = "this id" if all(each.name == latest.name for each in runs) else "such an id"
        yield latest._replace(text=latest.text.removesuffix(text.repetition(runs[0])) + text.repetition(latest, ids))
