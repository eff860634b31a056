"""Describes what the brokers have seen, for a failed test and for a wait that times out."""

from collections.abc import Iterator
from itertools import groupby
from typing import NamedTuple

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.events import events
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.registry import faults
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.fetches import activity_of
from pykbroker.workbench.admin.groups import describe_group, describe_groups
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.recent_clients import whole_account
from pykbroker.workbench.admin.topics import describe_topics, topic_names
from pykbroker.workbench.diagnostics.clients import layout
from pykbroker.workbench.diagnostics.clients.model import Account
from pykbroker.workbench.state.lag import Lag, PartitionProgress, positions
from pykbroker.workbench.state.model import Topic

_MAX_NAMED = 12  # names in one sentence
_MAX_LINES = 50  # for each of topics, groups and clients
_LAST_REQUESTS = 8  # shown per client; up to this many earlier failed requests are shown too


class _Run(NamedTuple):
    """Consecutive equal requests from one client to one broker. `began` is when the last of them began."""

    began: float
    text: str
    outcome: str
    repeats: int


@operation
async def report(cluster: Cluster) -> str:
    """Returns a text with what each client did, topics and offsets, groups and lag, faults, and the last requests."""
    lines = await diagnoses(cluster)
    serving = await cluster.brokers.call_all(topic_names)
    lines += await about_stopped(cluster)
    lines += filter(None, [cluster.partial_notice])
    lines += map(one_line, about_clients(await whole_account(cluster)))
    if serving:
        names, groups = next(iter(serving.values())), list(await describe_groups(cluster))
        topics = await describe_topics(cluster, names[:_MAX_LINES])
        lines += [*map(_about_topic, topics.values()), *_more(names)] or ["no topics"]
        lines += [await _about_group(cluster, name) for name in groups[:_MAX_LINES]] + _more(groups)
    lines += [f"fault {fault.description}: fired {fault.fired}×" for fault in await faults(cluster)]
    by_client: dict[str, list[_Run]] = {}
    for reported in (await cluster.brokers.call_all(last_requests)).values():
        for client, runs in reported.items():
            by_client.setdefault(client, []).extend(runs)
    clients = [
        "\n  ".join([f"client {_name(name)}", *map(_about_run, _last(sorted(runs)))])
        for name, runs in by_client.items()
    ]
    return "\n".join(lines + (shortened(clients, _MAX_LINES) or ["no client has sent a request"]))


async def about_stopped(cluster: Cluster) -> list[str]:
    serving = await cluster.brokers.serving()
    return [f"broker {number} does not run" for number in cluster.brokers.ids if number not in serving]


def about_clients(account: Account) -> Iterator[str]:
    """Yields the lines of the account that follow those of diagnoses()."""
    if account.clients:
        yield layout.heading(account)
    yield from layout.lines(account._replace(ended=[], registry_errors=[]), _MAX_LINES)  # diagnoses() has the ended
    if account.registry_errors:
        yield "the schema registry rejected"
        yield from layout.registry_lines(account.registry_errors, _MAX_LINES)


async def diagnoses(cluster: Cluster) -> list[str]:
    """Returns a line for each current problem, and then for each one that has ended."""
    lines = await cluster.reasons()
    ended = dict.fromkeys(event.text for event in await events(cluster) if event.ended)
    return lines + shortened([f"why, earlier: {cluster.direct(text)}" for text in ended])


def _about_topic(topic: Topic) -> str:
    rows = [f"{topic.name}-{number} {offsets.start} to {offsets.log_end}" for number, offsets in topic.offsets.items()]
    if not rows:
        return f"topic {topic.name}: no leader"
    has_gaps = topic.readable.records != sum(offsets.end - offsets.start for offsets in topic.offsets.values())
    records = f", which hold {topic.readable}" if has_gaps else ""
    return f"topic {topic.name}: offsets of {', '.join(shortened(rows))}{records}"


async def _about_group(cluster: Cluster, name: str) -> str:
    if (group := await describe_group(cluster, name)) is None:
        return f"group {_name(name)}: Dead"
    topics = await describe_topics(cluster, group.topics, readers=[group])
    head = f"group {_name(name)}: {group.state}, {Lag.of(group, topics)}"
    rows = shortened(list(map(about_position, positions(group, topics))))
    return "\n  ".join([head, *await about_members(cluster, name), *rows])


def about_position(position: PartitionProgress) -> str:
    partition, offset, offsets, lag, share_lag = position
    if offsets is None:
        return f"partition {partition} without a leader"
    end = offsets.end if lag and share_lag else offsets.records_end  # a share group may also get aborted records
    return f"partition {partition} at {'no offset' if offset is None else offset} of {end}"


@broker_call(when_stopped=True)
async def last_requests(local: LocalBroker) -> dict[str, list[_Run]]:
    """Returns the last requests of each client to this broker."""
    by_client: dict[str, list[LoggedExchange]] = {}
    for exchange in LocalCluster.of(local).part(Requests).kept:
        if exchange.node is local.node:
            by_client.setdefault(exchange.client_id or "", []).append(exchange)
    return {client: _last(list(_runs(exchanges))) for client, exchanges in by_client.items()}


def _runs(exchanges: list[LoggedExchange]) -> Iterator[_Run]:
    for (text, outcome), equal in groupby(exchanges, _request):
        times = [exchange.began for exchange in equal]
        yield _Run(times[-1], text, outcome, len(times))


def _last(runs: list[_Run]) -> list[_Run]:
    failed = [run for run in runs[:-_LAST_REQUESTS] if run.outcome]
    return [*failed[-_LAST_REQUESTS:], *runs[-_LAST_REQUESTS:]]


def _about_run(run: _Run) -> str:
    times = f" ({run.repeats}×)" if run.repeats > 1 else ""
    return f"{MACHINE.monotonic() - run.began:5.1f} s ago  {run.text}{times}{run.outcome and ': '}{run.outcome}"


def _request(exchange: LoggedExchange) -> tuple[str, str]:
    names = sorted({_name(name) for place in exchange.places for name in (place.group, place.topic) if name})
    outcome = [exchange.error, "waits" if exchange.ended is None else "", *(f"by {fault}" for fault in exchange.faults)]
    return " ".join([exchange.api, f"v{exchange.version}", *shortened(names)]), " ".join(filter(None, outcome))


async def about_members(cluster: Cluster, name: str) -> list[str]:
    """Returns a line for each member with the time of its last fetch, or the reason why there are no members."""
    if (group := await describe_group(cluster, name, share_offsets=False)) is None:
        if stopped := await about_stopped(cluster):  # A stopped broker may have the group.
            return ["no running broker has it", *stopped]
        others = ", ".join(shortened(list(map(_name, await describe_groups(cluster)))))
        return ["no such group" + (others and f" (the groups are: {others})")]
    activities, lines = await activity_of(cluster, group), []
    for member in group.members:
        polled = activities[member.client].polled.values()
        when = (
            f"last polled {MACHINE.monotonic() - max(polled):.1f} s ago"
            if polled
            else "has sent no fetch since the start or clear()"
        )
        lines.append(f"member {_name(member.client)} {when}")
    return shortened(lines) or ["no members"]


def shortened(texts: list[str], limit: int = _MAX_NAMED) -> list[str]:
    return [*texts[:limit], *_more(texts, limit)]


def _more(texts: list[str], limit: int = _MAX_LINES) -> list[str]:
    return [f"and {len(texts) - limit} more"] if len(texts) > limit else []


def _name(text: str) -> str:
    """Quotes a name if needed. Clients choose their names, which may contain line ends and escape codes."""
    return text if text and text.isprintable() else repr(text)
