"""Describes the group, topic or client that has a given name, for `pykbroker why NAME`."""

from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.text import words
from pykbroker.text.near_names import closest
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.groups import describe_group
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.report import shortened
from pykbroker.workbench.admin.topics import describe_topics
from pykbroker.workbench.diagnostics.clients.model import Account, RecentClient
from pykbroker.workbench.diagnostics.clients.text import scope_of
from pykbroker.workbench.diagnostics.event import BROKEN_BROKER_RULES, Event
from pykbroker.workbench.diagnostics.merging import EventFields
from pykbroker.workbench.state.groups import coordinated_groups, subscribed_topics
from pykbroker.workbench.state.lag import Lag, positions
from pykbroker.workbench.state.model import Group, Topic


class Status(NamedTuple):
    """The result for one name. `events` are the problems that concern it.

    `about` has a sentence for each group, topic or client with that name. If there is none, `similar` suggests names.
    `related` has the texts of other problems, also unconfirmed ones, that may concern it.
    """

    events: list[EventFields]
    about: list[str]
    similar: list[str]
    related: list[str]
    is_topic: bool = False


class _Uses(NamedTuple):
    """How a name is used.

    `readers` are the groups that read the topic with this name. The other fields describe the client with this id.
    """

    readers: list[str]
    member_of: list[str]
    connections: int


async def status(
    cluster: Cluster, name: str, events: list[EventFields], account: Account | None, *, may_be_well: bool
) -> Status:
    group = await describe_group(cluster, name)
    topics = await describe_topics(
        cluster, sorted({name, *(group.topics if group else ())}), readers=[group] if group else []
    )
    reported = (await cluster.brokers.call_all(uses_of, name)).values()
    uses = _Uses(
        [reader for part in reported for reader in part.readers],
        [joined for part in reported for joined in part.member_of],
        sum(part.connections for part in reported),
    )
    own = [
        event
        for event in events
        if name in (event["group"], event["topic"], event["client"])
        or (event["client"] is None and event["group"] in uses.member_of)
        or event["rule"] in BROKEN_BROKER_RULES
    ]
    clients = [client for client in account.about(name).clients if client.left_at is None] if account else []
    related = await _related(cluster, name, group, uses, clients, events, own) if name else []
    is_waiting = account is None or bool(account.about(name).rebalances)
    may_be_well = may_be_well and not (own or related or is_waiting)
    scope = scope_of(len(reported), is_complete=len(reported) == len(cluster.brokers.ids) + len(cluster.other_brokers))
    doubts = list(_doubts(group, account)) if group and account else []
    about = [
        f"{kind} {words.name(name)}{' is well' if works and may_be_well else ''}: {', '.join(figures)}."
        for kind, works, figures in _things(name, group, topics, uses, clients, doubts, scope)
    ]
    if group is not None and not own and (recreated := _unread_recreated_topics(group, topics, clients)):
        about[0] += (
            f" The topic {words.names(recreated)} was deleted and created again while the group was reading it. "
            "A running consumer can miss its records. If it does not catch up, restart its consumers."
        )
    if about or not name:
        return Status(own, about, [], related, is_topic=name in topics)
    candidates = (await cluster.brokers.call_all(similar_names, name)).values()
    return Status(own, about, closest(name, [similar for part in candidates for similar in part]), [])


async def _related(
    cluster: Cluster,
    name: str,
    group: Group | None,
    uses: _Uses,
    clients: list[RecentClient],
    events: list[EventFields],
    own: list[EventFields],
) -> list[str]:
    """Returns the problems, other than its `own`, of the groups, topics and clients that the name is connected with."""
    if own:
        return []
    groups = {name, *uses.readers, *uses.member_of}
    ids = {name, *(member.client for member in (group.members if group else ()))}
    ids.update(client.name for client in clients)
    topics = {name, *(group.topics if group else ())}
    topics.update(topic for client in clients if _is_named(client, name) for topic in client.topics)

    def is_related(event: Mapping[str, Any]) -> bool:
        if event["group"] is not None:
            return event["group"] in groups
        return event["topic"] in topics or (event["topic"] is None and event["client"] in ids)

    unconfirmed = (await cluster.brokers.call_all(unconfirmed_events)).values()
    return shortened(
        [f"This problem may concern it: {event['text']}" for event in events if is_related(event)]
        + [f"perhaps: {event.text}" for part in unconfirmed for event in part if is_related(event._asdict())]
    )


@broker_call(timeout=10.0)
async def unconfirmed_events(local: LocalBroker) -> list[Event]:
    return [event for event in local.broker.why.open_events() if not event.id]


def _doubts(group: Group, account: Account) -> Iterator[str]:
    """Yields the facts of the account that keep a group from being well."""
    members = [
        client
        for client in account.clients
        if any(use.group == group.name and use.standing == "member" for use in client.groups)
    ]
    connected = sum(client.times * client.clients for client in members if client.left_at is None)
    if connected < len(group.members) and any(client.left_at is not None for client in members):
        yield "a member has disconnected without leaving"
    reads = (read for client in members if client.left_at is None for read in client.reads)
    if any(problem.rule == "stuck_record" for problem in account.about(group.name).ended):
        yield "stuck at a record earlier"
    elif repeated := {f"{read.topic}-{each.partition}" for read in reads for each in read.went_back if each.times > 1}:
        yield f"its fetches went back repeatedly in {words.names(repeated)}"
    if skipped := _skipped_topics(group, account):
        yield f"began at the end of {words.names(skipped)} and skipped the older records"


def _skipped_topics(group: Group, account: Account) -> set[str]:
    """Returns the topics at whose end the group's first client began, unless the group has gone back since."""
    if account.restarted_at is not None:  # the group may have read the records before that
        return set()
    skipped, served = set(), set()
    for client in sorted(account.clients, key=lambda client: client.arrived_at):
        for read in client.reads if any(use.group == group.name for use in client.groups) else ():
            if read.seeks_back or (read.origins and read.at_beginning):
                skipped.discard(read.topic)
            elif "end" in read.origins and read.skipped.most != 0 and read.topic not in served:
                skipped.add(read.topic)
            if read.has_responses:
                served.add(read.topic)
    return skipped.intersection(group.topics)


def _is_named(client: RecentClient, name: str) -> bool:
    return client.name == name or any(use.group == name for use in client.groups)


def _awaited_topics(name: str, clients: list[RecentClient]) -> set[str]:
    """Returns the topics that the client, or a client of the group, did not find when it last looked them up."""
    return {
        each.topic
        for client in clients
        if _is_named(client, name)
        for each in client.lookups
        if not each.found and each.topic not in client.requests.get("CreateTopics", ())
    }


def _not_found(topics: set[str]) -> str:
    return f"did not find {words.names(topics)} at its last lookup"


def _unread_recreated_topics(group: Group, topics: Mapping[str, Topic], clients: list[RecentClient]) -> set[str]:
    """Returns the topics with records and without commits, of which a member has read only an earlier incarnation."""
    replaced = {
        read.topic for each in clients if _is_named(each, group.name) for read in each.reads if read.is_replaced
    }
    behind = (position for position in positions(group, topics) if position.offset is None and not position.is_at_end)
    return replaced.intersection(position.partition.topic for position in behind)


@broker_call(timeout=10.0)
async def uses_of(local: LocalBroker, name: str) -> _Uses:
    groups = list(coordinated_groups(local.broker, with_members=True))
    return _Uses(
        [group.name for group in groups if name in subscribed_topics(group.members)],
        [group.name for group in groups if any(member.client == name for member in group.members)],
        sum(session.client_id == name and not session.has_hung_up for session in local.broker.tap.sessions),
    )


@broker_call(timeout=10.0)
async def similar_names(local: LocalBroker, name: str) -> list[str]:
    broker = local.broker
    clients = {session.client_id for session in broker.tap.sessions if session.client_id}
    known = [*clients, *(group.name for group in coordinated_groups(broker)), *broker.image.topics.names()]
    return await in_thread(partial(closest, name, known))


def _things(
    name: str,
    group: Group | None,
    topics: Mapping[str, Topic],
    uses: _Uses,
    clients: list[RecentClient],
    doubts: list[str],
    scope: str,
) -> Iterator[tuple[str, bool, list[str]]]:
    """Yields (kind, whether it is healthy, facts) for the group, the topic and the client with this name."""
    awaited = _awaited_topics(name, clients)
    if group is not None:
        missing = [topic for topic in group.subscribed if topic not in topics]
        # librdkafka leaves a topic out of its subscription until it has found that topic.
        unnoticed = awaited.difference(group.subscribed)
        figures = [*_about_group(group, topics), *doubts]
        if missing:
            figures.append(f"no topic named {words.names(missing)}")
        if unnoticed:
            figures.append(_not_found(unnoticed))
        is_reading = group.state == "Stable" and not (missing or unnoticed or doubts)
        yield "Group", is_reading and _has_caught_up(group, topics), figures
    if (topic := topics.get(name)) is not None:
        spans = [offsets.end - offsets.start for offsets in topic.offsets.values()]
        leaderless = len(topic.partitions) - len(spans)
        fetching = (client for client in clients if any(read.topic == name for read in client.reads))
        readers = {*uses.readers, *(use.group for each in fetching for use in each.groups if use.standing == "assign")}
        figures = [
            words.count(len(topic.partitions), "partition"),
            f"{leaderless:,} without a leader" if leaderless else words.count(sum(spans), "offset"),
            f"read by {words.names(readers)}" if readers else f"no group{scope} reads it now",
        ]
        yield "Topic", False, figures  # the broker cannot know whether the consumers can read all its records
    if uses.connections or uses.member_of:
        membership = f"member of {words.names(uses.member_of)}" if uses.member_of else f"in no group{scope}"
        figures = [words.count(uses.connections, "connection"), membership]
        figures += [_not_found(awaited)] if awaited else []
        yield "Client", uses.connections > 0 and not awaited, figures


def _has_caught_up(group: Group, topics: Mapping[str, Topic]) -> bool:
    """Returns whether nothing is left to read. One look at a group that is behind cannot show that it progresses."""
    return all(position.is_at_end for position in positions(group, topics))


def _about_group(group: Group, topics: Mapping[str, Topic]) -> Iterator[str]:
    assigned: set[tuple[str, int]] = {partition for member in group.members for partition in member.partitions}
    read = assigned or {(topic, number) for topic, offsets in group.offsets.items() for number in offsets}
    yield words.count(len(group.members), "member")
    if group.members and group.state != "Stable":
        yield "rebalancing"
    if read:
        yield f"{words.count(len(read), 'partition')} of {words.names(topic for topic, _ in read)}"
    if others := group.offsets.keys() - {topic for topic, _ in read}:  # the lag includes them
        yield f"offsets for {words.names(sorted(others))}"
    if not group.offsets:
        yield "no committed offsets"
    if group.topics:
        yield str(Lag.of(group, topics))
