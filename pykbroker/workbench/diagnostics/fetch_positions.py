"""Finds the offsets that a Fetch request reads, and the consumer's group."""

from collections.abc import Mapping

from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.fast_fetch_request import Row
from pykbroker.workbench.diagnostics.requests import FetchOffsets, Peer, SampledRequest
from pykbroker.workbench.diagnostics.view import SampledFetch, View

MAX_PARTITIONS = 500  # partitions that a rule examines in one step


def requested_offsets(sampled: SampledRequest, view: View) -> FetchOffsets:
    """Returns the fetch offsets in the request itself. All rules share the result, and must not change it."""
    if sampled.fetch_offsets is None:
        rows = [] if sampled.query is None else sampled.query.rows
        previous = view.latest_fetches.get(sampled.peer) or SampledFetch({}, {})
        latest, moved = _compare(rows, previous, view)
        view.latest_fetches[sampled.peer] = latest
        sampled.fetch_offsets = latest.offsets, moved
    return sampled.fetch_offsets


def _compare(rows: list[Row], previous: SampledFetch, view: View) -> tuple[SampledFetch, dict[TopicPartition, int]]:
    known = previous.partitions
    if len(rows) == len(known) and all(map(known.__contains__, rows)):
        return previous, {}
    new = [row for row in rows if row not in known]
    names = {key: view.topic_name(None, key) if isinstance(key, Uuid) else key for key in {row[0] for row in new}}
    added = {row: TopicPartition(name, row[1]) for row in new if (name := names[row[0]])}
    partitions = {row: partition for row in rows if (partition := known.get(row) or added.get(row))}
    return SampledFetch(partitions, _offsets(partitions)), _offsets(added)


def _offsets(partitions: dict[Row, TopicPartition]) -> dict[TopicPartition, int]:
    return {partition: row[3] for row, partition in partitions.items()}


def positions(sampled: SampledRequest, view: View) -> Mapping[TopicPartition, int] | None:
    """Returns the fetch offsets, including the fetch session's. Returns None if they are unreadable or too many.

    Within a sweep, and between sweeps without a session, a connection that repeats its offsets gets the same object.
    """
    if (query := sampled.query) is None:
        return None
    session = view.broker.fetch_sessions.get(query.session_id)
    if max(len(session or ()), len(query.rows)) > MAX_PARTITIONS:
        return None
    requested, _ = requested_offsets(sampled, view)
    if session is None:
        return requested
    if session not in view.session_offsets:
        entries = session.rows.values()
        view.session_offsets[session] = {
            TopicPartition(entry.name, entry.partition): entry.fetch_offset for entry in entries if entry.name
        }
    return view.session_offsets[session] | requested if requested else view.session_offsets[session]


def group_of(peer: Peer, partition: TopicPartition, view: View) -> str | None:
    """Returns the group of this coordinator that a connection fetches `partition` for, if exactly one fits."""
    return view.namesakes.group_of(peer, partition, view.now)
