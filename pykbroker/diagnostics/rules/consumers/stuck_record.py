"""A group returns to the same offset again and again, by seeking or by restarting."""

from dataclasses import dataclass

from pykbroker.diagnostics.positions import Fetched, PositionRule, committed_now
from pykbroker.diagnostics.recent import Recent
from pykbroker.diagnostics.resets import first_record, reset_advice
from pykbroker.diagnostics.rule import Finding, Findings, Over
from pykbroker.diagnostics.starts import Start
from pykbroker.diagnostics.view import View
from pykbroker.ids import Uuid
from pykbroker.text import words

_MIN_DELIVERIES = 5
# Retries that end sooner are normal, because error handlers retry in a burst and then skip the record.
_MAX_RETRY_SECONDS = 5.0
_MAX_PAUSE_SECONDS = 600.0
_Key = tuple[str, Uuid, int]


@dataclass(slots=True)
class _Loop:
    offset: int  # the offset that the group last went back to
    latest: int  # the offset of the last Fetch that returned records
    began_at: float
    returned_at: float
    deliveries: int = 1


class StuckRecord(PositionRule):
    CAUSED_BY = ("no_commits", "slow_poll")

    def __init__(self) -> None:
        super().__init__()
        self._loops: Recent[_Key, _Loop] = Recent()
        self._reported: Recent[_Key, tuple[Start, int]] = Recent(100)

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        if not fetched.has_records:
            return
        (topic, number), offset = start.partition, fetched.offset
        key = start.group, start.topic_id, number
        loop = self._loops.get(key)
        if loop is not None and offset > loop.latest and offset != start.offset:
            loop.latest = offset  # A fetch at a later offset does not count as progress, because clients read ahead.
            return
        is_again = loop is not None and offset == loop.offset and view.now - loop.returned_at <= _MAX_PAUSE_SECONDS
        if loop is None or not is_again or committed_now(start, view) > offset:
            self._loops[key] = _Loop(offset, offset, view.now, view.now)
            return
        self._loops.move_to_end(key)
        loop.latest, loop.returned_at = offset, view.now
        loop.deliveries += 1
        if loop.deliveries >= _MIN_DELIVERIES and view.now - loop.began_at >= _MAX_RETRY_SECONDS:
            self._reported[key] = start, offset
            text = (
                f"Group {words.name(start.group)} got offset {offset} of {words.name(topic)}-{number} at least "
                f"{words.count(loop.deliveries, 'time')} and has not committed past it. The program probably fails on "
                "that record or one soon after: catch the error, and skip the record or move it to another topic."
                f"{_how_to_skip(start, fetched, committed_now(start, view), view)}"
            )
            yield Finding(key, text, group=start.group, topic=topic, client=start.peer.client)

    def sweep(self, view: View) -> Findings:
        for key, (start, offset) in list(self._reported.items()):
            if committed_now(start, view) > offset:
                del self._reported[key]
                yield Over(key)


def _how_to_skip(start: Start, fetched: Fetched, committed: int, view: View) -> str:
    """Returns the sentences on skipping the first record that the group gets again. They name all that is skipped."""
    replica = view.broker.replicas.find(*start.partition)
    record = replica and first_record(replica.log, fetched.offset, read_committed=fetched.read_committed)
    if replica is None or record is None:
        return ""
    text = f" To skip the record at offset {record}, {reset_advice(start.group, start.partition, record + 1)}."
    if (first := max(committed, replica.log.log_start_offset)) < (last := fetched.offset - 1):
        text += f" That also skips offsets {first} to {last}, which the group has not committed."
    elif first == last:
        text += f" That also skips offset {last}, which the group has not committed."
    return f"{text} Check first that this is the record that fails."
