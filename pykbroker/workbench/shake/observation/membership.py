"""Follows the consumers of each group as they join, learn of their removal, and leave."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from math import inf
from typing import Any

from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.capture.entries import first_error
from pykbroker.workbench.shake.observation.history import Attendance, History, Start
from pykbroker.workbench.shake.observation.readers import Readers

_WITH_EPOCH = (ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.STREAMS_GROUP_HEARTBEAT)
_OF_MEMBERS = (ApiKey.JOIN_GROUP, ApiKey.HEARTBEAT, ApiKey.LEAVE_GROUP, *_WITH_EPOCH)
GROUP_KEYS = (*_OF_MEMBERS, ApiKey.OFFSET_COMMIT, ApiKey.TXN_OFFSET_COMMIT, ApiKey.OFFSET_FETCH)
_REMOVED = (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION, ErrorCode.FENCED_MEMBER_EPOCH)
_IDLE_SECONDS, _CLOSE_SECONDS = 1.5, 0.5


class Membership:
    """Fills `history.attendance`."""

    def __init__(self, history: History, progress: Sequence[float]) -> None:
        self._history, self._progress = history, progress
        self.told_offsets: set[tuple[str, TopicPartition, int]] = set()  # by OffsetFetch responses, with the group
        self.readers: dict[str | None, Readers] = defaultdict(Readers)  # by client id
        self._sessions: dict[str, set[Session]] = {}
        # By client id and group: the partitions that the client has fetched since it last joined.
        self._started: dict[str | None, dict[str, set[TopicPartition]]] = {}
        self._join_ticks: dict[tuple[str | None, str], int] = {}  # by client id and group
        # By client id, partition and offset: when a ListOffsets response last had that offset.
        self._lookup_ticks: dict[tuple[str | None, TopicPartition, int], int] = {}

    def is_connected(self, group: str) -> bool:
        """Returns whether a client that has joined the group still has that connection."""
        return bool(self._sessions.get(group))

    def observe(self, exchange: LoggedExchange, request: Any) -> None:
        """Takes a request of one of the GROUP_KEYS, when it arrives and when it has ended."""
        if exchange.key == ApiKey.OFFSET_FETCH:
            for name, partition, offset in _told_offsets(exchange, request):
                self.told_offsets.add((name, partition, offset))
                self.readers[exchange.client_id].starting[partition].add(name)
            return
        group, attendance = request.group_id, self._history.attendance
        if exchange.ended is not None:
            if exchange.key == ApiKey.JOIN_GROUP and group in attendance:
                attendance[group].join_ended_at = exchange.ended
                attendance[group].longest_join = max(attendance[group].longest_join, exchange.ended - exchange.began)
            if group in attendance and not _is_leave(exchange, request) and first_error(exchange.response) in _REMOVED:
                each = attendance[group]
                each.removed_at, each.learned_at = each.removed_at or exchange.ended, each.learned_at or exchange.ended
                if exchange.key in _OF_MEMBERS:
                    each.heartbeat_failed_at = each.heartbeat_failed_at or exchange.ended
        elif exchange.key in _OF_MEMBERS:
            self._on_arrival(exchange, request, attendance.setdefault(group, Attendance()))

    def _on_arrival(self, exchange: LoggedExchange, request: Any, attendance: Attendance) -> None:
        group, session = request.group_id, exchange.session
        if _is_leave(exchange, request):
            self._on_leave(attendance)
            return
        attendance.left_at = None
        if session not in (sessions := self._sessions.setdefault(group, set())):
            sessions.add(session)
            session.add_close_listener(partial(self._on_close, group, session))
        if exchange.key == ApiKey.JOIN_GROUP:
            attendance.join_began_at, attendance.join_ended_at = exchange.began, inf
        if exchange.key == ApiKey.JOIN_GROUP or (exchange.key in _WITH_EPOCH and request.member_epoch == 0):
            attendance.removed_at = None
            self._started.setdefault(exchange.client_id, {})[group] = set()
            self._join_ticks[exchange.client_id, group] = self._history.tick

    def _on_close(self, group: str, session: Session) -> None:
        self._sessions[group].discard(session)
        if not self._sessions[group]:
            self._on_leave(self._history.attendance[group])

    def _on_leave(self, attendance: Attendance) -> None:
        attendance.left_at = attendance.left_at or MACHINE.monotonic()
        if (learned_at := attendance.learned_at) is not None and attendance.heartbeat_failed_at is None:
            last = max((time for time in self._progress if time < learned_at), default=learned_at)
            if learned_at - last > _IDLE_SECONDS and attendance.left_at - learned_at < _CLOSE_SECONDS:
                attendance.learned_at = None  # The commit that failed was that of close(), after a timeout.

    def yet_to_start(self, client_id: str | None, partition: TopicPartition) -> set[str]:
        """Returns the groups that this client has joined, and for which it has not fetched the partition since."""
        return {group for group, fetched in self._started.get(client_id, {}).items() if partition not in fetched}

    def on_lookup(self, client_id: str | None, partition: TopicPartition, offset: int) -> None:
        self._lookup_ticks[client_id, partition, offset] = self._history.tick

    def on_start(self, client_id: str | None, group: str, partition: TopicPartition, offset: int) -> None:
        self._started[client_id][group].add(partition)
        # A client that has looked up this offset has moved there, and has discarded what it had received before.
        since = max(self._join_ticks[client_id, group], self._lookup_ticks.get((client_id, partition, offset), 0))
        self._history.starts.append(Start(self._history.next_tick(), group, partition, offset, since))


def _told_offsets(exchange: LoggedExchange, request: Any) -> Iterator[tuple[str, TopicPartition, int]]:
    if exchange.ended is None or (response := exchange.response) is None:
        return
    groups = [(each.group_id, each.topics) for each in response.groups] or [(request.group_id, response.topics)]
    for group, topics in groups:
        for topic in topics:
            known = None if topic.name else exchange.broker.image.topics.by_id(topic.topic_id)
            for row in topic.partitions:
                partition = TopicPartition(known.name if known else topic.name, row.partition_index)
                yield group, partition, row.committed_offset


def _is_leave(exchange: LoggedExchange, request: Any) -> bool:
    return exchange.key == ApiKey.LEAVE_GROUP or (exchange.key in _WITH_EPOCH and request.member_epoch < 0)
