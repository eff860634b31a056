"""Lays out the account of recent clients as the lines of a terminal."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from pykbroker.text import words
from pykbroker.workbench.diagnostics.clients import health_checks, text
from pykbroker.workbench.diagnostics.clients.model import Account, RecentClient, RegistryError

ONE_SCREEN: Final = 12  # clients
_MAX_OTHERS: Final = 3  # rebalances, registry errors and ended problems, each
_RECONNECT_SECONDS: Final = 15.0  # clients wait for up to 10 s between their attempts
_MAX_NAME_WIDTH: Final = 28  # a longer name moves only its own line


def heading(account: Account) -> str:
    """Returns the sentence that precedes the clients."""
    period = "" if account.seconds is None else f" in the last {round(account.seconds / 60)} minutes"
    at = text.scope_of(account.brokers, is_complete=account.is_complete)
    if account.clients:
        return f"These clients were here{period}:" if not at else f"These clients were{at}{period}:"
    if account.has_forgotten:
        return f"No client is remembered{at}."
    if account.seconds is not None and (uptime := account.now - account.started_at) < account.seconds:
        period = f" since the start, {words.whole_seconds(uptime)} ago"
    return f"No client has sent a request{at}{period}, apart from pykbroker's commands."


def lines(account: Account, max_clients: int = ONE_SCREEN) -> Iterator[str]:
    """Yields the lines after the heading."""
    clients = list(health_checks.folded(account.clients))
    shown = _select(clients, max_clients)
    yield from client_lines(shown)
    if more := len(clients) - len(shown):
        hint = ". `pykbroker why NAME` shows those of one group, topic or client." if max_clients == ONE_SCREEN else ""
        yield f"  and {more:,} more{hint}"
    if account.has_forgotten and account.clients:
        yield "  Further clients have been forgotten, because so many have connected."
    if (restart := account.restarted_at) and any(each.arrived_at < restart + _RECONNECT_SECONDS for each in shown):
        ago = words.whole_seconds(account.now - restart)
        yield f"  A broker started {ago} ago, and does not know what its clients did before that."
    yield from _limited([rebalance.text for rebalance in account.rebalances], "rebalances")
    if account.registry_errors:
        yield "The schema registry rejected these requests:"
        yield from registry_lines(account.registry_errors, _MAX_OTHERS if max_clients <= ONE_SCREEN else max_clients)
    ended = [f"Earlier, {words.whole_seconds(account.now - each.time)} ago: {each.text}" for each in account.ended]
    yield from _limited(ended, "earlier problems")


def client_lines(clients: list[RecentClient]) -> Iterator[str]:
    has_hosts = len({client.host for client in clients}) > 1
    names = [_name(client, has_hosts=has_hosts) for client in clients]
    name_width = max((len(name) for name in names if len(name) <= _MAX_NAME_WIDTH), default=0)
    presence_width = max((len(client.presence) for client in clients), default=0)
    for name, client in zip(names, clients, strict=True):
        yield f"  {name:{name_width}}  {client.presence:{presence_width}}  {client.text}"


def _select(clients: list[RecentClient], limit: int) -> list[RecentClient]:
    """Returns up to `limit` clients in their order. The kinds of client take turns, so that none hides another."""
    seen: Counter[tuple[bool, ...]] = Counter()
    turns = []
    for client in clients:
        is_consumer = bool(client.reads or (client.groups and not client.writes))
        kind = is_consumer, client.has_moved_records, client.left_at is None
        seen[kind] += 1
        turns.append(seen[kind])
    chosen = sorted(range(len(clients)), key=turns.__getitem__)[:limit]
    return [clients[index] for index in sorted(chosen)]


def _name(client: RecentClient, *, has_hosts: bool) -> str:
    name = words.name(client.name) if client.name else "(no client id)"
    return f"{name} at {client.host}" if has_hosts else name


def registry_lines(errors: list[RegistryError], limit: int) -> Iterator[str]:
    """Yields the latest errors, the newest last."""
    if len(errors) > limit:
        yield f"  {len(errors) - limit} earlier ones, and"
    for error in errors[-limit:]:
        times = f" ({error.times}×)" if error.times > 1 else ""
        yield f"  {error.seconds_ago:5.1f} s ago  {error.request}{times}: {error.response}"


def _limited(texts: list[str], noun: str) -> list[str]:
    more = [f"There are {len(texts) - _MAX_OTHERS + 1} further {noun}."]
    return texts if len(texts) <= _MAX_OTHERS else [*texts[: _MAX_OTHERS - 1], *more]
