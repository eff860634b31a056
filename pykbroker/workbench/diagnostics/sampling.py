"""Writes the requests of clients to the journal. Of a busy connection, only a few requests are written.

The cost of all samples together is bounded. For a Fetch, the rules work only on the partitions that have changed.

A sample has up to 16 kB. The rules also see a connection's first small Produce and ListOffsets requests, and every
request whose records are rejected.
"""

from collections import Counter
from itertools import islice

from pykbroker.broker.dispatch.session import Session
from pykbroker.events.journal import Journal
from pykbroker.ids import COMMANDS_CLIENT_ID
from pykbroker.protocol.apis import ApiKey
from pykbroker.workbench.capture.exchange import Arrival
from pykbroker.workbench.capture.tap import Subscriber, resume
from pykbroker.workbench.diagnostics.closed_connections import ClosedConnections
from pykbroker.workbench.diagnostics.requests import Closed, SampledRequest, SampledResponse, peer_of

# How many requests of each of these APIs are sampled per connection in one sweep (one run of the rules).
_FREQUENT: dict[int, int] = {
    ApiKey.PRODUCE: 2,
    ApiKey.FETCH: 6,
    ApiKey.SHARE_FETCH: 3,
    ApiKey.OFFSET_COMMIT: 3,
    ApiKey.HEARTBEAT: 3,
}
_OTHERS = 8
_MAX_FREQUENT = 200  # samples of the _FREQUENT APIs per sweep, for all connections together
# A connection's first small requests of these APIs are sampled beyond the limits above. The rules then see the keys of
# a short-lived producer, and the start of a librdkafka consumer, which sends a ListOffsets for each partition. The
# values are the numbers for one connection, and for all connections together in one sweep.
_FIRST: dict[int, tuple[int, int]] = {ApiKey.PRODUCE: (32, 128), ApiKey.LIST_OFFSETS: (500, 400)}
_MAX_FIRST_BYTES = 2048
_MAX_RESUMED = 16  # each second, sampling resumes for at most this many connections that had used up their samples


class Sampler(Subscriber[SampledRequest]):
    def __init__(self, journal: Journal, closed: ClosedConnections) -> None:
        self._journal, self._closed = journal, closed
        self.sessions: set[Session] = set()  # the open connections that have sent a request
        self._left: dict[Session, dict[int, int]] = {}
        self._frequent = 0
        self._first_in_sweep: Counter[int] = Counter()
        self._first: dict[tuple[Session, int], int] = {}  # the number of first requests sampled so far
        self._busy: dict[Session, set[int]] = {}  # the APIs skipped for each busy connection, oldest first

    def capture(self, arrival: Arrival) -> SampledRequest | None:
        return None if arrival.key in self._busy.get(arrival.session, ()) else SampledRequest(arrival)

    def on_begin(self, exchange: SampledRequest, session: Session) -> None:
        if session.history is not None and session.history.opened_at is None:
            session.history.opened_at = exchange.at
        if session.history is not None and session.history.closed_at is None:
            self.sessions.add(session)
        is_extra = exchange.key in _FIRST and self._take_first(session, exchange.key, exchange.request_bytes)
        exchange.is_busy = not is_extra and self._count(session, exchange.key) <= 0
        self._journal.note(exchange, exchange.held)

    def on_end(self, exchange: SampledRequest) -> None:
        if not exchange.is_broken:
            self._journal.note(SampledResponse(exchange), exchange.held - len(exchange.head))

    def on_close(self, session: Session) -> None:
        self.sessions.discard(session)
        self._left.pop(session, None)
        for key in _FIRST:
            self._first.pop((session, key), None)
        self._busy.pop(session, None)
        self._journal.note(Closed(peer_of(session, session.client_id)))
        if (history := session.named_history()) is not None:
            session.hung_up()
            # A health check may run one of our commands every few seconds.
            if not (history.has_only_looked and history.client.startswith(COMMANDS_CLIENT_ID)):
                self._closed.add(history)

    def _take_first(self, session: Session, key: int, size: int) -> bool:
        """Returns whether a request is sampled without counting against the connection's samples."""
        sampled, (max_own, max_in_sweep) = self._first.get((session, key), 0), _FIRST[key]
        if sampled >= max_own or size > _MAX_FIRST_BYTES or self._first_in_sweep[key] >= max_in_sweep:
            return False
        self._first[session, key] = sampled + 1
        self._first_in_sweep[key] += 1
        return True

    def _count(self, session: Session, key: int) -> int:
        """Counts a sample, and returns how many more this connection gets for this API."""
        counts = self._left.setdefault(session, {})
        left = counts.get(key, _FREQUENT.get(key, _OTHERS)) - 1
        if key in _FREQUENT:
            self._frequent += 1
            if self._frequent >= _MAX_FREQUENT:
                left = 0
        counts[key] = left
        if left <= 0:
            self._busy.setdefault(session, set()).add(key)
        return left

    def resume(self) -> None:
        """Resets the counts after a sweep, and samples some of the busy connections again."""
        self._left.clear()
        self._frequent = 0
        self._first_in_sweep.clear()
        resumed = list(islice(self._busy, _MAX_RESUMED))
        for session in resumed:
            del self._busy[session]
        resume(resumed)
