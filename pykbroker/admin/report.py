"""What the brokers have seen, in words: for a failed test, and for a wait whose time is up."""

from collections.abc import Iterator
from itertools import groupby

from pykbroker.admin.events import events
from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.registry import faults
from pykbroker.admin.faults.requests import Requests
from pykbroker.admin.fetches import Fetches
from pykbroker.admin.groups import Backlog, Groups
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.operation import operation
from pykbroker.admin.topics import describe_topic, topics
from pykbroker.node.advanceable_clock import MACHINE

_MOST_NAMED = 12  # in one sentence
_MOST_LINES = 50  # of topics, of groups, of clients
_LAST_REQUESTS = 8  # of each client; as many earlier errors come before them


@operation
async def report(kit: LocalCluster) -> str:
    """Topics with their offsets, groups with members and lag, faults, and each client's last requests, as text."""
    lines = await kit.reasons()
    lines += shortened([f"why, earlier: {event.text}" for event in await events(kit) if event.ended])
    lines += [f"broker {node.number} does not run" for node in kit.nodes.all.values() if not node.is_serving]
    if kit.nodes.serving():
        lines += shortened([await _topic(kit, name) for name in await topics(kit)], _MOST_LINES) or ["no topics"]
        lines += shortened([await _group(kit, name) for name in Groups(kit.nodes).names()], _MOST_LINES)
    lines += [f"fault {fault.description}: fired {fault.fired}×" for fault in await faults(kit)]
    by_client: dict[str, list[Exchange]] = {}
    for exchange in kit.part(Requests).kept:
        by_client.setdefault(exchange.client_id or "", []).append(exchange)
    clients = ["\n  ".join([f"client {_name(name)}", *_last_requests(own)]) for name, own in by_client.items()]
    return "\n".join(lines + (shortened(clients, _MOST_LINES) or ["no client has sent a request"]))


async def _topic(kit: LocalCluster, name: str) -> str:
    offsets = (await describe_topic(kit, name)).offsets
    rows = [f"{name}-{number} {start} to {end}" for number, (start, end) in offsets.items()]
    return f"topic {name}: offsets of {', '.join(shortened(rows))}" if rows else f"topic {name}: no leader"


async def _group(kit: LocalCluster, name: str) -> str:
    positions = await Backlog(kit.nodes, name, None).positions()
    group = Groups(kit.nodes).get(name)
    head = f"group {_name(name)}: {'Dead' if group is None else group.state}, lag {sum(one.lag for one in positions)}"
    return "\n  ".join([head, *about_members(kit, name), *shortened([f"partition {one}" for one in positions])])


def _last_requests(exchanges: list[Exchange]) -> Iterator[str]:
    """Equal requests in a row are one line."""
    runs = [(text, outcome, list(same)) for (text, outcome), same in groupby(exchanges, _request)]
    failed = [run for run in runs[:-_LAST_REQUESTS] if run[1]]
    for text, outcome, same in (*failed[-_LAST_REQUESTS:], *runs[-_LAST_REQUESTS:]):
        times = f" ({len(same)}×)" if len(same) > 1 else ""
        yield f"{MACHINE.monotonic() - same[-1].began:5.1f} s ago  {text}{times}{outcome and ': '}{outcome}"


def _request(exchange: Exchange) -> tuple[str, str]:
    names = sorted({_name(name) for place in exchange.places for name in (place.group, place.topic) if name})
    outcome = [exchange.error, "waits" if exchange.ended is None else "", *(f"by {one}" for one in exchange.faults)]
    return " ".join([exchange.api, f"v{exchange.version}", *shortened(names)]), " ".join(filter(None, outcome))


def about_members(kit: LocalCluster, group: str) -> list[str]:
    """When each member last fetched, or why there is none."""
    groups, last = Groups(kit.nodes), kit.part(Fetches).last
    if groups.get(group) is None:
        others = ", ".join(shortened(list(map(_name, groups.names()))))
        return ["nobody knows it" + (others and f" (the groups are: {others})")]
    now = MACHINE.monotonic()
    told = [
        f"member {_name(name)} " + (f"last polled {now - last[name]:.1f} s ago" if name in last else "has not polled")
        for name in (member.client_id for member in groups.members(group))
    ]
    return shortened(told) or ["no members"]


def shortened(texts: list[str], most: int = _MOST_NAMED) -> list[str]:
    return texts if len(texts) <= most else [*texts[:most], f"and {len(texts) - most} more"]


def _name(text: str) -> str:
    """A client chooses its names, which may hold line ends and escape codes."""
    return text if text and text.isprintable() else repr(text)
