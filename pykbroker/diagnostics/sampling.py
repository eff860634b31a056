"""Notes the requests of clients in the journal: all of a quiet connection, and a few of a busy one.

A busy connection's requests pay one look into Session.unnoted, and the cost of all samples together is bounded.
"""

from collections.abc import Callable
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from pykbroker.diagnostics.events.journal import Journal
from pykbroker.diagnostics.requests import LONGEST_CLIENT_ID, Answered, Asked, Closed, Peer
from pykbroker.dispatch.dispatcher import EVERY_API, Answer, Later, Session, Tap
from pykbroker.protocol.apis import ApiKey
from pykbroker.request import is_broker

if TYPE_CHECKING:
    from pykbroker.capture.watchers import Watched, Watcher, Watchers
    from pykbroker.quota.quota_managers import Usage

# Requests of one API that are noted for a connection between two sweeps.
_FREQUENT: dict[int, int] = {
    ApiKey.PRODUCE: 2,
    ApiKey.FETCH: 6,
    ApiKey.SHARE_FETCH: 3,
    ApiKey.OFFSET_COMMIT: 3,
    ApiKey.HEARTBEAT: 3,
}
_OTHERS = 8
_MOST_FREQUENT = 200  # of all connections between two sweeps
# A connection's first small Produce requests are noted in addition, so that rules see a short-lived producer's keys.
_FIRST_PRODUCES = 32
_MAX_FIRST_PRODUCE_BYTES = 2048
_MAX_FIRST_PRODUCES = 128  # of all connections between two sweeps
_MOST_RESUMED = 16  # busy connections that are sampled again after a sweep
_LARGEST = 16 * 1024  # bytes that are decoded in a few milliseconds
_LARGEST_WITH_RECORDS = 256 * 1024
_SECRET = frozenset((ApiKey.SASL_AUTHENTICATE, ApiKey.ALTER_USER_SCRAM_CREDENTIALS))


class Sampler:
    """`watchers`: None unless somebody looks at the requests, on the page or with `pykbroker watch -v`."""

    def __init__(self, journal: Journal) -> None:
        self.watchers: Watchers | None = None
        self.sessions: set[Session] = set()  # the open connections of clients
        self._journal = journal
        self._left: dict[Session, dict[int, int]] = {}
        self._frequent = 0
        self._first_produces = 0
        self._produces: dict[Session, int] = {}  # how many of its first Produce requests were noted
        self._busy: dict[Session, set[int]] = {}  # with the APIs that are not noted; the longest unnoted first

    def begin(
        self, session: Session, key: int, version: int, frame: memoryview, at: float, usage: "Usage | None"
    ) -> Answer | Later:
        """As Session.begin."""
        unnoted, session.unnoted = session.unnoted, EVERY_API
        is_noted = key not in self._busy.get(session, ())
        head = bytes(frame[:_LARGEST]) if is_noted and key not in _SECRET else b""
        watched = self._watched(session, frame)
        serve = partial(Session.begin, session, frame, at, usage)
        answer = serve() if watched is None else watched.serve(serve)
        if not is_noted:
            # The tap may go at any time, and then the watchers must hear the next request here.
            is_wanted = watched is not None or (session.is_past_tap and self.watchers is not None)
            session.unnoted = unnoted if is_wanted else unnoted | {key}
            return answer
        if is_broker(session.principal, session.client_id):
            return answer
        self.sessions.add(session)
        session.unnoted = unnoted
        is_extra = key == ApiKey.PRODUCE and self._take_first_produce(session, len(frame))
        is_busy = not is_extra and self._count(session, key) <= 0
        asked = Asked(peer_of(session), key, version, head, len(frame), at, is_busy)
        self._journal.note(asked, len(head))
        finish = partial(self._answered, asked)
        return finish(answer) if answer is None or isinstance(answer, (bytearray, tuple)) else _Awaited(answer, finish)

    def add_watcher(self, watcher: "Watcher") -> None:
        from pykbroker.capture.watchers import Watchers, listen_again

        self.watchers = self.watchers or Watchers()
        self.watchers.members += (watcher,)
        listen_again(self.sessions)

    def remove_watcher(self, watcher: "Watcher") -> None:
        if self.watchers is not None:
            self.watchers.members = tuple(one for one in self.watchers.members if one is not watcher)
            if not self.watchers.members:
                self.watchers = None

    def overhear(self, tap: Tap, session: Session, frame: memoryview, at: float) -> Answer | Later:
        """Shows the watchers a request that `tap` may answer without Session.begin: a login, or one with a fault."""
        watched = self._watched(session, frame)
        return tap(session, frame, at) if watched is None else watched.serve(partial(tap, session, frame, at))

    def _watched(self, session: Session, frame: memoryview) -> "Watched | None":
        # A request that is past the tap has been overheard there.
        return None if self.watchers is None or session.is_past_tap else self.watchers.watch(session, frame)

    def _take_first_produce(self, session: Session, size: int) -> bool:
        """Returns whether a Produce request is noted without counting against the connection's samples."""
        noted = self._produces.get(session, 0)
        if noted >= _FIRST_PRODUCES or size > _MAX_FIRST_PRODUCE_BYTES or self._first_produces >= _MAX_FIRST_PRODUCES:
            return False
        self._produces[session] = noted + 1
        self._first_produces += 1
        return True

    def _count(self, session: Session, key: int) -> int:
        """How many more such requests are noted."""
        counts = self._left.setdefault(session, {})
        left = counts.get(key, _FREQUENT.get(key, _OTHERS)) - 1
        if key in _FREQUENT:
            self._frequent += 1
            if self._frequent >= _MOST_FREQUENT:
                left = 0
        counts[key] = left
        if left <= 0:
            self._busy.setdefault(session, set()).add(key)
        return left

    def _answered(self, asked: Asked, answer: Answer) -> Answer:
        parts, size = answer if isinstance(answer, tuple) else ([answer], len(answer)) if answer else ([], 0)
        kept: list[bytes | int] = []
        if size <= _LARGEST_WITH_RECORDS and asked.key not in _SECRET:
            kept = [bytes(one) if isinstance(one, (bytes, bytearray, memoryview)) else one.length for one in parts]
        held = sum(len(one) for one in kept if isinstance(one, bytes))
        if held > _LARGEST:
            kept, held = [], 0
        self._journal.note(Answered(asked, kept, size), held)
        return answer

    def closed(self, session: Session) -> None:
        self.sessions.discard(session)
        self._left.pop(session, None)
        self._produces.pop(session, None)
        self._busy.pop(session, None)
        if not is_broker(session.principal, session.client_id):
            self._journal.note(Closed(peer_of(session)))
            if self.watchers is not None:
                self.watchers.closed(session)

    def resume(self) -> None:
        """After each sweep."""
        self._left.clear()
        self._frequent = self._first_produces = 0
        for session in list(islice(self._busy, _MOST_RESUMED)):
            del self._busy[session]
            session.unnoted = frozenset()


class _Awaited:
    """A noted request whose answer comes later (dispatch.Later)."""

    def __init__(self, later: Later, note: Callable[[Answer], Answer]) -> None:
        self._note = note
        self._later = later
        self.keeps_frame = later.keeps_frame

    @property
    def throttle_time(self) -> float:
        return self._later.throttle_time

    async def finish(self) -> Answer:
        return self._note(await self._later.finish())


def peer_of(session: Session) -> Peer:
    ends = session.client_host, session.client_port, session.local_host, session.local_port
    return Peer((session.client_id or "")[:LONGEST_CLIENT_ID], *ends, session.listener_name, session.principal)
