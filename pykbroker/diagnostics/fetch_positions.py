"""Finds the offsets that a Fetch request reads, and the consumer's group."""

from pykbroker.diagnostics.requests import Peer, SampledRequest
from pykbroker.diagnostics.view import View
from pykbroker.ids import TopicPartition

MAX_PARTITIONS = 500  # partitions that a rule examines in one step


def positions(asked: SampledRequest, view: View) -> dict[TopicPartition, int] | None:
    """Returns the fetch offsets, including the fetch session's. Returns None if they are unreadable or too many."""
    if (request := asked.request) is None:
        return None
    session = view.broker.fetch_sessions.get(request.session_id)
    rows = session.rows.values() if session else ()
    if max(len(rows), sum(len(topic.partitions) for topic in request.topics)) > MAX_PARTITIONS:
        return None
    found = {TopicPartition(row.name, row.partition): row.fetch_offset for row in rows if row.name}
    for topic in request.topics:
        if name := view.topic_name(topic.topic, topic.topic_id):
            found |= {TopicPartition(name, row.partition): row.fetch_offset for row in topic.partitions}
    return found


def group_of(peer: Peer, partition: TopicPartition, view: View) -> str | None:
    """Returns the client's group if exactly one has assigned it `partition`. A Fetch request has no group id."""
    groups = [
        group.name
        for group in view.groups.values()
        if any(one.client_id == peer.client for _, one in group.group.members.items())
        and any(
            (one.client, one.host) == (peer.client, peer.host) and partition in one.partitions for one in group.members
        )
    ]
    return groups[0] if len(groups) == 1 else None
