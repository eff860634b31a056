"""What one broker answers to a Question."""

import os
from functools import partial
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

import trio

from pykbroker.diagnostics.view import View
from pykbroker.ids import TopicPartition
from pykbroker.pending import in_thread
from pykbroker.state.groups import GroupView
from pykbroker.text.near_names import closest
from pykbroker.web.diagnostics.tail import Tail

if TYPE_CHECKING:
    from pykbroker.node.broker import Broker
    from pykbroker.web.diagnostics.question import Question, Report

# A broker that starts again counts its events from 1 again.
_LIVES: "WeakKeyDictionary[Broker, str]" = WeakKeyDictionary()


async def report(broker: "Broker", question: "Question", *, serves: bool) -> "Report":
    """A broker that does not serve reports only its events, all as ended."""
    why, number = broker.why, broker.node_id
    result: Report = {"broker": number, "serves": serves, "life": _LIVES.setdefault(broker, os.urandom(8).hex())}
    if serves:
        if question.name is not None:
            result |= _about(broker, question.name, question.topics)
            if question.name and not (result["group"] or result["topic"] or result["connections"]):
                result["similar"] = await in_thread(partial(closest, question.name, _known_names(broker)))
        if question.watcher is not None:
            result |= await Tail.of(broker, question.watcher).take()
        if question.sweep:
            with trio.CancelScope(shield=True):  # half a sweep would lose happenings
                await why.sweep()
    told = {one.id: one for one in (*why.events(), *why.open_events()) if one.id}
    result["events"] = [one._asdict() | {"broker": number, "ended": one.ended or not serves} for one in told.values()]
    return result


def _about(broker: "Broker", name: str, topics: tuple[str, ...]) -> dict[str, Any]:
    view = broker.why.view()
    group, topic = view.group(name), broker.image.topics.get(name)
    members = [(one.name, member) for one in view.groups.values() for member in one.members]
    return {
        "group": None if group is None else _group(group),
        "topic": None if topic is None else {"name": name, "partitions": len(topic.partitions)},
        "readers": [own for own, one in members if name in one.topics or any(tp[0] == name for tp in one.partitions)],
        "member_of": [own for own, one in members if one.client == name],
        "connections": sum(one.client_id == name for one in broker.why.sampler.sessions),
        "offsets": [row for one in topics for row in _offsets(view, one)],
    }


def _known_names(broker: "Broker") -> list[str]:
    runtime = broker.groups.runtime
    shards = [runtime.shard(number) for number in runtime.partitions() if runtime.is_active(number)]
    groups = [group.group_id for shard in shards for group in shard.groups]
    clients = {session.client_id for session in broker.why.sampler.sessions if session.client_id}
    return [*clients, *groups, *broker.image.topics.names()]


def _group(group: GroupView) -> dict[str, Any]:
    return {
        "members": len(group.members),
        "is_stable": group.is_stable,
        "assigned": sorted({tp for member in group.members for tp in member.partitions}),
        "committed": [(*tp, offset) for tp, offset in group.committed.items() if offset >= 0],
    }


def _offsets(view: View, name: str) -> list[tuple[str, int, int, int]]:
    """Topic, partition, start and end, of the partitions that this broker leads."""
    topic = view.broker.image.topics.get(name)
    led = [] if topic is None else [n for n, one in topic.partitions.items() if one.leader == view.broker.node_id]
    return [(name, number, *found) for number in led if (found := view.offsets(TopicPartition(name, number)))]
