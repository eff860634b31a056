"""Checks that the facts behind a preview still apply when the user confirms it. Sans-I/O.

New records alone change no fact, except that a topic was empty.
"""

from collections.abc import Iterable
from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.state.model import Count, Group


class MoveBasis(NamedTuple):
    """The facts from which the move of a group's offset in one partition is planned.

    `start` and `end` are the partition's. `finished` counts the later offsets that a share group has finished.
    """

    topic_id: str
    start: int
    end: int
    offset: int | None
    finished: int = 0


class TopicBasis(NamedTuple):
    """The facts behind the preview of deleting a topic or its records.

    `starts` is None where there is no leader. `groups` read the topic, and is None if the preview does not show them.
    """

    id: str
    starts: list[int | None]
    readable: Count
    groups: list[str] | None


def outdated_move(group: str, partition: TopicPartition, target: int, shown: MoveBasis, now: MoveBasis) -> str | None:
    """Returns why a move to `target` would no longer do what its preview has shown, if there is a reason."""
    if now.topic_id != shown.topic_id:
        return _recreated(partition.topic)
    if now.offset != shown.offset:
        return _moved(group, partition, shown.offset, now.offset)
    if now.finished != shown.finished:
        return _has_read(group, partition)
    if now.start > max(shown.start, min(shown.offset or 0, target)) or now.end < target:
        return _trimmed(str(partition))
    return None


def outdated_topic(name: str, shown: TopicBasis, now: TopicBasis | None) -> str | None:
    """Returns how a topic differs from its preview, if it does. `now` is None if the topic does not exist."""
    if now is None:
        return f"{name} has been deleted since the preview"
    if now.id != shown.id:
        return _recreated(name)
    if len(now.starts) != len(shown.starts):
        return f"partitions have been added to {name} since the preview"
    if not shown.readable.records and (now.readable.records or now.readable.held_back > shown.readable.held_back):
        return f"{name} was shown as empty, and now has {now.readable}"
    if shown.groups is not None and (added := set(now.groups or ()) - set(shown.groups)):
        return f"{words.names(sorted(added))} began to read {name} after the preview"
    starts = zip(shown.starts, now.starts, strict=True)
    if any(before is not None and after is not None and after > before for before, after in starts):
        return _trimmed(name)
    return None


def outdated_offsets(shown: Group, now: Group, topics: Iterable[str]) -> str | None:
    """Returns where the group's progress in `topics` differs from its preview, if it does."""
    for topic in topics:
        for number in sorted({*shown.offsets.get(topic, ()), *now.offsets.get(topic, ())}):
            partition = TopicPartition(topic, number)
            if (before := shown.offset(*partition)) != (after := now.offset(*partition)):
                return _moved(shown.name, partition, before, after)
            # A share group's start offset trails its acknowledgements, but its lag does not.
            lag, lag_now = (group.share_lags.get(topic, {}).get(number) for group in (shown, now))
            if lag is not None and lag_now is not None and lag_now.records < lag.records:
                return _has_read(shown.name, partition)
    return None


def _recreated(topic: str) -> str:
    return f"{topic} has been deleted and created again since the preview"


def _trimmed(place: str) -> str:
    return f"records of {place} have been deleted since the preview"


def _has_read(group: str, partition: TopicPartition) -> str:
    return f"the progress of {words.name(group)} in {partition} has changed since the preview"


def _moved(group: str, partition: TopicPartition, old: int | None, new: int | None) -> str:
    before, after = ("none" if offset is None else f"{offset:,}" for offset in (old, new))
    return f"the offset of {words.name(group)} in {partition} has changed from {before} to {after} since the preview"
