"""What one broker knows about a group, topic or client, for `pykbroker why NAME`."""

from functools import partial
from typing import TYPE_CHECKING, Any

from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.diagnostics.view import View
from pykbroker.ids import TopicPartition
from pykbroker.pending import in_thread
from pykbroker.state.groups import GroupView
from pykbroker.text.near_names import closest

if TYPE_CHECKING:
    from pykbroker.node.broker import Broker

Report = dict[str, Any]


@broker_call(timeout=10.0)
async def about_name(local: LocalBroker, name: str, topics: tuple[str, ...] = ()) -> Report:
    """Describes everything that has this name, and adds the offsets of `topics`."""
    report = _about(local.broker, name, topics)
    if name and not (report["group"] or report["topic"] or report["connections"]):
        report["similar"] = await in_thread(partial(closest, name, _known_names(local.broker)))
    return report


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
