"""Writes the requests of clients to the journal. Of a busy connection, only a few requests are written.

The cost of all samples together is bounded. For a Fetch, the rules work only on the partitions that have changed.

A sample has up to 16 kB. The rules also see a connection's first 32 small Produce requests, and every request whose
records are rejected.
"""

from itertools import islice

from pykbroker.capture.exchange import Arrival
from pykbroker.capture.tap import Subscriber, resume
from pykbroker.diagnostics.requests import Closed, SampledRequest, SampledResponse, peer_of
from pykbroker.dispatch.session import Session
from pykbroker.events.journal import Journal
from pykbroker.protocol.apis import ApiKey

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
# This many of a connection's first small Produce requests are sampled beyond the limit in _FREQUENT, so that rules see
# the keys of a short-lived producer.
_FIRST_PRODUCES = 32
_MAX_FIRST_PRODUCE_BYTES = 2048
_MAX_FIRST_PRODUCES = 128  # per sweep, for all connections together
_MAX_RESUMED = 16  # each second, sampling resumes for at most this many connections that had used up their samples


class Sampler(Subscriber[SampledRequest]):
    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._left: dict[Session, dict[int, int]] = {}
        self._frequent = 0
        self._first_produces = 0
        self._produces: dict[Session, int] = {}  # the number of first Produce requests sampled so far
        self._busy: dict[Session, set[int]] = {}  # the APIs skipped for each busy connection, oldest first

    def capture(self, arrival: Arrival) -> SampledRequest | None:
        return None if arrival.key in self._busy.get(arrival.session, ()) else SampledRequest(arrival)

    def on_begin(self, exchange: SampledRequest, session: Session) -> None:
        is_extra = exchange.key == ApiKey.PRODUCE and self._take_first_produce(session, exchange.request_bytes)
        exchange.is_busy = not is_extra and self._count(session, exchange.key) <= 0
        self._journal.note(exchange, exchange.held)

    def on_end(self, exchange: SampledRequest) -> None:
        if not exchange.is_broken:
            self._journal.note(SampledResponse(exchange), exchange.held - len(exchange.head))

    def on_close(self, session: Session) -> None:
        self._left.pop(session, None)
        self._produces.pop(session, None)
        self._busy.pop(session, None)
        self._journal.note(Closed(peer_of(session, session.client_id)))

    def _take_first_produce(self, session: Session, size: int) -> bool:
        """Returns whether a Produce request is sampled without counting against the connection's samples."""
        sampled = self._produces.get(session, 0)
        if sampled >= _FIRST_PRODUCES or size > _MAX_FIRST_PRODUCE_BYTES or self._first_produces >= _MAX_FIRST_PRODUCES:
            return False
        self._produces[session] = sampled + 1
        self._first_produces += 1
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
        self._frequent = self._first_produces = 0
        resumed = list(islice(self._busy, _MAX_RESUMED))
        for session in resumed:
            del self._busy[session]
        resume(resumed)
