"""Finds the offsets that a Fetch request reads, and the consumer's group."""

from collections.abc import Mapping

from pykbroker.diagnostics.requests import Peer, SampledRequest
from pykbroker.diagnostics.view import View
from pykbroker.ids import TopicPartition, Uuid

MAX_PARTITIONS = 500  # partitions that a rule examines in one step


def requested_offsets(sampled: SampledRequest, view: View) -> Mapping[TopicPartition, int]:
    """Returns the fetch offsets in the request itself, in their order. All rules share the result."""
    if sampled.fetch_offsets is None:
        rows = [] if sampled.query is None else sampled.query.rows
        topics = {row[0] for row in rows}
        names = {topic: view.topic_name(None, topic) if isinstance(topic, Uuid) else topic for topic in topics}
        sampled.fetch_offsets = {TopicPartition(name, row[1]): row[3] for row in rows if (name := names[row[0]])}
    return sampled.fetch_offsets


def positions(sampled: SampledRequest, view: View) -> Mapping[TopicPartition, int] | None:
    """Returns the fetch offsets, including the fetch session's. Returns None if they are unreadable or too many."""
    if (query := sampled.query) is None:
        return None
    session = view.broker.fetch_sessions.get(query.session_id)
    entries = session.rows.values() if session else ()
    if max(len(entries), len(query.rows)) > MAX_PARTITIONS:
        return None
    offsets = {TopicPartition(entry.name, entry.partition): entry.fetch_offset for entry in entries if entry.name}
    offsets.update(requested_offsets(sampled, view))
    return offsets


def group_of(peer: Peer, partition: TopicPartition, view: View) -> str | None:
    """Returns the group in which the client is assigned `partition`, if there is exactly one. Fetch has no group id."""
    groups = [
        group.name
        for group in view.groups.values()
        if any(member.client_id == peer.client for _, member in group.group.members.items())
        and any(
            (member.client, member.host) == (peer.client, peer.host) and partition in member.partitions
            for member in group.members
        )
    ]
    return groups[0] if len(groups) == 1 else None
