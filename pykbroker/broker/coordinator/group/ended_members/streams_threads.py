"""Evidence from Kafka Streams: the member's process has started the same stream thread again.

Streams can close without leaving its group. It keeps its process id in `state.dir` if it has a persistent store, and
locks that directory until its threads have stopped. Within an instance, only a dead thread's number is used again.

A copy of the directory has the same id. So the successor must also be in the same process of this machine, and the
member must have sent nothing since the successor's first request.
"""

import re
from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

from pykbroker.broker.coordinator.group.classic.member import ClassicMember
from pykbroker.broker.coordinator.group.classic.subscription import parse_subscription
from pykbroker.broker.coordinator.group.ended_members.evidence import Connection, Evidence, Member, Verdict
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.primitives import read_int32

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.ended_members.processes_loop import LocalProcesses
    from pykbroker.broker.services import Services
    from pykbroker.system.socket_holders import Holder

MAX_SUBSCRIPTION_BYTES: Final = 64 * 1024  # about 2,000 tasks, which take a few milliseconds to decode
# No request has a field for the number. Streams appends this to the client id, whatever the application configures.
_THREAD_NUMBER: Final = re.compile(r"-StreamThread-([0-9]+)-consumer\Z")


class StreamThread(NamedTuple):
    process_id: object
    number: str


_Place = tuple[str, StreamThread, frozenset["Holder"]]  # the group id, the thread and its operating system processes


class RestartedThreads(Evidence):
    """`find` returns the coordinator's object for a group id and a member id, or None."""

    def __init__(
        self,
        broker: Services,
        changed: Callable[[], None],
        processes: LocalProcesses,
        find: Callable[[str, str], object | None],
    ) -> None:
        super().__init__(broker, changed)
        self._processes, self._find = processes, find
        self._first_heard_at = WeakKeyDictionary[Member, float]()
        self._threads = WeakKeyDictionary[Member, StreamThread | None]()
        self._newest: dict[_Place | None, Member] | None = None  # computed at most once in a round

    def moved(self, member: Member, earlier: Connection | None) -> None:
        if earlier is None:
            self._first_heard_at[member] = member.heard_at

    def refresh(self) -> None:
        self._newest = None

    def verdict(self, member: Member) -> Verdict:
        # LocalProcesses has the check repeated while the member's process runs, so a successor needs no event.
        if (place := self._place(member)) is None:
            return Verdict.UNKNOWN
        if self._newest is None:
            self._newest = {self._place(other): other for other in self._first_heard_at}
        newest = self._newest.get(place, member)
        is_replaced = newest is not member and member.heard_at <= self._first_heard_at.get(newest, -inf)
        return Verdict.ENDED if is_replaced else Verdict.UNKNOWN

    def _place(self, member: Member) -> _Place | None:
        if member not in self._threads and (listed := self._find(member.group_id, member.member_id)) is not None:
            self._threads[member] = stream_thread(listed)
        if (thread := self._threads.get(member)) is None or not (holders := self._processes.holders_of(member)):
            return None
        return member.group_id, thread, frozenset(holders)


def stream_thread(listed: object) -> StreamThread | None:
    """Returns the thread of a member of any group type, or None if the member is not from Kafka Streams."""
    if not (number := _THREAD_NUMBER.search(getattr(listed, "client_id", ""))):
        return None
    if isinstance(listed, ClassicMember):
        process_id = _subscribed_process_id(listed.metadata("stream") or b"")
    else:
        process_id = getattr(listed, "process_id", None)
    return StreamThread(process_id, number[1]) if process_id else None


def _subscribed_process_id(subscription: bytes) -> object | None:
    """Returns the process id in the user data, or None if that is large, malformed or of an unknown version."""
    from pykbroker.protocol.embedded.subscription_info import SubscriptionInfoData

    if len(subscription) > MAX_SUBSCRIPTION_BYTES:
        return None
    try:
        user_data = parse_subscription(subscription).user_data or b""
        version, _ = read_int32(user_data, 0)
        if not SubscriptionInfoData.MIN_VERSION <= version <= SubscriptionInfoData.MAX_VERSION:
            return None
        return SubscriptionInfoData.decode(user_data, version)[0].process_id
    except MalformedFrame:
        return None
