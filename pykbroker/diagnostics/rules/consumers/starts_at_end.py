"""A group without committed offsets starts at the end of a non-empty topic, and no new record arrives."""

from dataclasses import dataclass, field
from math import inf

from pykbroker.diagnostics.fetch_positions import MAX_PARTITIONS
from pykbroker.diagnostics.positions import EARLIEST, LATEST, Fetched, PositionRule, group_offsets
from pykbroker.diagnostics.recent import Recent
from pykbroker.diagnostics.remote.facts import Ends, HasNewRecords
from pykbroker.diagnostics.rule import Finding, Findings, Over
from pykbroker.diagnostics.starts import Start
from pykbroker.diagnostics.view import View
from pykbroker.ids import Uuid
from pykbroker.state.topics import led_logs
from pykbroker.text import words

_QUIET = 5.0  # seconds
# This limit bounds the periodic check, which reads the end offset of every partition for every waiting group.
_MAX_WAITING_GROUPS = 20


@dataclass
class _Waiting:
    """`ends` has the end offset of each partition when the group started. Those of other leaders are added later."""

    since: float
    ends: dict[int, int]
    starts: dict[int, Start] = field(default_factory=dict)
    has_other_leaders: bool = False
    checked_at: float = -inf  # when the other leaders last confirmed their ends


class StartsAtEnd(PositionRule):
    CAUSED_BY = ("expired_offsets", "earlier_cluster")

    def __init__(self) -> None:
        super().__init__()
        self._waiting: Recent[tuple[str, str], _Waiting] = Recent(_MAX_WAITING_GROUPS)
        self._served: Recent[tuple[str, Uuid], None] = Recent()

    def started(self, start: Start, view: View) -> None:
        name, number = start.partition
        key, topic = (start.group, name), view.broker.image.topics.get(name)
        if start.reset == EARLIEST and view.offsets(start.partition) == (start.offset, start.offset):
            return  # the beginning of an empty partition is also its end
        if start.reset != LATEST:
            self._served[start.group, start.topic_id] = None
        elif topic is not None and len(topic.partitions) <= MAX_PARTITIONS:
            if key not in self._waiting:
                ends = _own_ends(name, view)
                self._waiting[key] = _Waiting(view.now, ends, has_other_leaders=len(ends) < len(topic.partitions))
            self._waiting[key].ends[number] = start.offset
            self._waiting[key].starts[number] = start

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        if fetched.has_records or fetched.offset != start.offset:
            self._served[start.group, start.topic_id] = None
        return ()

    def sweep(self, view: View) -> Findings:
        for key, waiting in list(self._waiting.items()):
            (group, topic), starts = key, waiting.starts.values()
            has_gone = not any(self.is_connected(start.peer, view.now) for start in starts)
            is_served = any((group, start.topic_id) in self._served for start in starts)
            skipped = sum(start.offset - now[0] for start in starts if (now := view.offsets(start.partition)))
            has_moved = not _own_ends(topic, view).items() <= waiting.ends.items()
            if has_gone or is_served or has_moved or (skipped and not _is_quiet_elsewhere(group, topic, waiting, view)):
                del self._waiting[key]
                yield Over(key, is_silent=has_gone)
            elif skipped:
                is_partial = len(starts) < len(waiting.ends) or waiting.has_other_leaders
                text = (
                    f"Group {words.name(group)} began at the end of {words.name(topic)} and skips "
                    f"{'at least ' if is_partial else ''}{words.count(skipped, 'older record')} "
                    "(auto.offset.reset=latest). To read from the start, stop the group and reset its offsets, "
                    "or use a new group.id with auto.offset.reset=earliest."
                )
                is_checked = not waiting.has_other_leaders or waiting.checked_at >= waiting.since + _QUIET
                client = next(iter(starts)).peer.client
                yield Finding(key, text, group=group, topic=topic, client=client, after=_QUIET if is_checked else inf)


def _own_ends(topic: str, view: View) -> dict[int, int]:
    return {number: log.high_watermark for number, log in led_logs(view.broker, topic)}


def _is_quiet_elsewhere(group: str, topic: str, waiting: _Waiting, view: View) -> bool:
    """Returns False if another leader has new records for the group, or cannot be queried. Updates `waiting`."""
    if not waiting.has_other_leaders:
        # The leader may have changed, and this broker would then miss the new records.
        return len(_own_ends(topic, view)) == len(waiting.ends)
    ends = view.facts.poll(Ends(topic), view.now)
    if waiting.checked_at == -inf:
        # The first ends are read after the start, so timestamps must show whether a record has arrived in between.
        ends, offsets = view.facts.get(Ends(topic), waiting.since), group_offsets(group, waiting.since, view)
        arrivals = None if ends is None else view.facts.get(HasNewRecords(topic, waiting.since), ends.at)
        if ends is None or offsets is None or arrivals is None:
            return True
        # A group with committed offsets may simply have resumed in the other partitions.
        if arrivals.value is not False or offsets.value is None or any(key.topic == topic for key in offsets.value):
            return False
        waiting.ends = (ends.value or {}) | waiting.ends
    if ends is None:
        return True
    waiting.checked_at = ends.at
    return ends.value == waiting.ends
