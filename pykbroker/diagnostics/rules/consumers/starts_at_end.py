"""A group without committed offsets starts at the end of a non-empty topic, and no new record arrives."""

from typing import NamedTuple

from pykbroker.diagnostics.fetch_positions import MAX_PARTITIONS
from pykbroker.diagnostics.positions import LATEST, Fetched, PositionRule
from pykbroker.diagnostics.recent import Recent
from pykbroker.diagnostics.requests import Peer
from pykbroker.diagnostics.rule import Finding, Findings, Over
from pykbroker.diagnostics.starts import Start
from pykbroker.diagnostics.view import View
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.text import words

_QUIET = 5.0  # seconds
# This limit bounds the periodic check, which reads the end offset of every partition for every waiting group.
_MAX_WAITING_GROUPS = 20


class _Waiting(NamedTuple):
    ends: dict[int, int]  # the end offset of each partition when the group started
    starts: dict[int, Start]


class StartsAtEnd(PositionRule):
    CAUSED_BY = ("expired_offsets", "earlier_cluster")
    INCLUDES_UNKNOWN_GROUPS = True

    def __init__(self) -> None:
        super().__init__()
        self._waiting: Recent[tuple[str, str], _Waiting] = Recent(_MAX_WAITING_GROUPS)
        # by group, or by connection if the group is unknown
        self._served: Recent[tuple[str | Peer, Uuid], None] = Recent()

    def started(self, start: Start, view: View) -> None:
        topic, number = start.partition
        key = start.group, topic
        if start.reset != LATEST:
            self._served[start.group or start.peer, start.topic_id] = None
            return
        if not start.group:
            if (now := view.offsets(start.partition)) and now[0] < start.offset == now[1]:
                self.look_up_group(start, view)
            return
        if key not in self._waiting:
            self._waiting[key] = _Waiting(_ends(topic, view), {})
        self._waiting[key].ends[number] = start.offset
        self._waiting[key].starts[number] = start

    def identified(self, start: Start, committed: dict[int, int], view: View) -> Findings:
        if not committed:  # A group with committed offsets is skipped, because it may simply have resumed at the end.
            self.started(start, view)
        return ()

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        if fetched.has_records or fetched.offset != start.offset:
            self._served[start.group or start.peer, start.topic_id] = None
        return ()

    def sweep(self, view: View) -> Findings:
        for key, (ends, starts) in list(self._waiting.items()):
            group, topic = key
            has_gone = not any(self.is_connected(start.peer) for start in starts.values())
            is_served = any(
                (reader, start.topic_id) in self._served for start in starts.values() for reader in (group, start.peer)
            )
            if has_gone or is_served or _ends(topic, view) != ends:
                del self._waiting[key]
                yield Over(key, is_silent=has_gone)
            elif skipped := sum(
                start.offset - now[0] for start in starts.values() if (now := view.offsets(start.partition))
            ):
                text = (
                    f"Group {words.name(group)} began at the end of {words.name(topic)} and skips "
                    f"{'at least ' if len(starts) < len(ends) else ''}{words.count(skipped, 'older record')} "
                    "(auto.offset.reset=latest). To read from the start, stop the group and reset its offsets, "
                    "or use a new group.id with auto.offset.reset=earliest."
                )
                client = next(iter(starts.values())).peer.client
                yield Finding(key, text, group=group, topic=topic, client=client, after=_QUIET)


def _ends(name: str, view: View) -> dict[int, int]:
    """Returns the high watermarks by partition, or an empty dict unless this broker hosts all partitions."""
    topic = view.broker.image.topics.get(name)
    if topic is None or len(topic.partitions) > MAX_PARTITIONS:
        return {}
    ends = {number: now[1] for number in topic.partitions if (now := view.offsets(TopicPartition(name, number)))}
    return ends if len(ends) == len(topic.partitions) else {}
