"""Decides which requests are kept, and for how long. No I/O: the caller calls tick() every second.

Each API of each client has its own buffer, called a lane. So a flood of requests evicts only its own entries, and
heartbeats do not evict the JoinGroup before them. A flooding lane is sampled: it is muted, and later resumed.

Once 300 requests have been kept in a second, a lane keeps at most 50 in that second. That drops to 20 under sustained
load, and to as few as 3 with hundreds of busy clients. Full recording resumes within about ten seconds after the load
drops, or later if there are many connections.
"""

from collections import Counter
from collections.abc import Iterator
from itertools import islice
from math import inf
from time import time_ns

from pykbroker.broker.dispatch.session import Session
from pykbroker.workbench.capture.abridged import AbridgedExchange
from pykbroker.workbench.capture.exchange import Arrival, short_client_id
from pykbroker.workbench.capture.tap import Subscriber, resume
from pykbroker.workbench.web.api.wire.summary import Summary

# Pairs of (total, share). While fewer than `total` requests were kept in this second, one lane may keep `share`
# requests.
_SHARES = ((300, 300), (1000, 50), (3000, 10))
_MIN_SHARE = 3
# A lane that was muted `_LASTING` times in a row may keep only `_FLOOD_SHARE` requests a second. Once in `_RETRIED`
# times it gets its full share, to test whether the flood is over.
_FLOOD_SHARE, _LASTING, _RETRIED = 20, 2, 10
_MAX_RESUMED = 10  # muted lanes that are resumed per second
_RESUMED_CONNECTIONS = 40  # muted connections that are resumed per second, on average
MAX_BYTES = 24 * 2**20
OVERHEAD = 1000  # estimated bytes of Python objects per request, including its summary
MAX_CLIENTS = 2000
CLIENT_RETENTION = 600  # seconds for which a disconnected client is kept


class Entry:
    """A recorded request.

    `is_before_gap`: the lane's next requests were skipped. `has_error` is false until checked.
    """

    __slots__ = ("exchange", "has_error", "is_before_gap", "summary")

    def __init__(self, exchange: AbridgedExchange) -> None:
        self.exchange = exchange
        self.summary: Summary | None = None
        self.has_error = self.is_before_gap = False

    @property
    def size(self) -> int:
        return self.exchange.held + OVERHEAD


class Lane:
    """The recorded requests of one client and API, oldest first.

    `unchecked` has the finished entries that were not checked for errors yet, `unread` those not summarized yet.
    """

    def __init__(self) -> None:
        self.entries: list[Entry] = []
        self.unchecked: list[Entry] = []
        self.unread: list[Entry] = []
        self.size = self.errors = self.forgotten = 0
        self.has_gaps = self.has_flooded = False

    def holds(self, entry: Entry) -> bool:
        return bool(self.entries) and self.entries[0].exchange.id <= entry.exchange.id

    def forget(self, count: int) -> int:
        """Drops the oldest entries and returns their size."""
        freed = sum(entry.size for entry in self.entries[:count])
        self.entries = self.entries[count:]  # a new list, because a search may be iterating over the old one
        first = self.entries[0].exchange.id if self.entries else inf
        for backlog in (self.unchecked, self.unread):
            backlog[:] = [entry for entry in backlog if entry.exchange.id >= first]
        self.size -= freed
        self.forgotten += count
        return freed


class Conversation:
    """The lanes of one client id. `session` is its latest connection, which identifies it after it disconnects."""

    def __init__(self, session: Session) -> None:
        self.session = session
        self.lanes: dict[int, Lane] = {}
        self.seen_at = 0


def client_of(session: Session) -> str:
    return short_client_id(session.client_id)


class Recording(Subscriber[AbridgedExchange]):
    """The recorded requests of one broker. `sessions` are the broker's open connections.

    An exchange's id is its arrival time, in microseconds since 1970.
    """

    def __init__(self, sessions: set[Session]) -> None:
        self.conversations: dict[str, Conversation] = {}  # least recently active first
        self.size = 0
        self._sessions = sessions
        self._second = self._total = self._resumable = self._last_id = 0
        self._waiting: dict[AbridgedExchange, tuple[Lane, Entry]] = {}
        self._counts: Counter[Lane] = Counter()  # requests kept in this second; _total is their sum
        self._muted: dict[Lane, set[Session]] = {}  # in the order in which they were muted
        self._floods: Counter[Lane] = Counter()  # how often a lane has been muted in a row
        self._unlimited: str | None = None
        self._unlimited_until = 0

    def lanes(self, client: str | None = None) -> Iterator[tuple[int, Lane]]:
        """Yields (API key, lane) for one client, or for all."""
        for name, conversation in self.conversations.items():
            if client is None or client == name:
                yield from conversation.lanes.items()

    def keep_all_of(self, client: str, seconds: int) -> None:
        self._unlimited, self._unlimited_until = client, self._second + seconds
        for _, lane in self.lanes(client):
            resume(self._muted.pop(lane, ()))

    def _wants(self, session: Session, client: str, key: int) -> bool:
        lanes = self._seen(session, client).lanes
        lane = lanes.get(key) or lanes.setdefault(key, Lane())
        if lane not in self._muted and self._counts[lane] < self._share(lane):
            self._counts[lane] += 1
            self._total += 1
            return True
        lane.has_flooded = True
        if client == self._unlimited:
            return True
        lane.has_gaps = True
        if lane.entries:
            lane.entries[-1].is_before_gap = True
        self._muted.setdefault(lane, set()).add(session)
        return False

    def _share(self, lane: Lane) -> int:
        floods = self._floods.get(lane, 0)
        for total, share in _SHARES:
            if self._total < total:
                return min(share, _FLOOD_SHARE) if floods >= _LASTING and floods % _RETRIED else share
        return _MIN_SHARE

    def capture(self, arrival: Arrival) -> AbridgedExchange | None:
        if not self._wants(arrival.session, arrival.client, arrival.key):
            return None
        self._last_id = max(self._last_id + 1, time_ns() // 1000)
        exchange = AbridgedExchange(arrival, self._last_id)
        lane = self.conversations[exchange.client].lanes[exchange.key]
        lane.entries.append(entry := Entry(exchange))
        self._grow(lane, entry.size)
        self._waiting[exchange] = lane, entry
        return exchange

    def on_end(self, exchange: AbridgedExchange) -> None:
        lane, entry = self._waiting.pop(exchange)
        entry.summary = None  # an earlier summary would still show the request as waiting
        if lane.holds(entry):
            lane.unchecked.append(entry)
            lane.unread.append(entry)
            self._grow(lane, exchange.held - len(exchange.head))

    def on_close(self, session: Session) -> None:
        if session.client_id is not None:  # skip connections that never sent a request, such as port checks
            for lane in self._seen(session, client_of(session)).lanes.values():
                self._muted.get(lane, set()).discard(session)

    def tick(self) -> None:
        self._second += 1
        self._total = 0
        self._counts.clear()
        if self._second >= self._unlimited_until:
            self._unlimited = None
        self._resume()
        if self._second % 60 == 0:
            for client in self.conversations.keys() - map(client_of, self._sessions):
                if self._second - self.conversations[client].seen_at >= CLIENT_RETENTION:
                    self._drop(client)

    def _resume(self) -> None:
        """Resumes some muted lanes.

        Resuming costs time per connection, so lanes with many connections stay muted longer.
        """
        self._muted = {lane: sessions for lane, sessions in self._muted.items() if sessions}
        self._floods = Counter({lane: self._floods[lane] for lane in self._muted})
        self._resumable = min(self._resumable, 0) + _RESUMED_CONNECTIONS
        for lane in list(islice(self._muted, _MAX_RESUMED)):
            if self._resumable > 0:
                self._resumable -= len(self._muted[lane])
                self._floods[lane] += 1
                resume(self._muted.pop(lane))

    def _seen(self, session: Session, client: str) -> Conversation:
        conversation = self.conversations.pop(client, None) or Conversation(session)
        self.conversations[client] = conversation
        conversation.session, conversation.seen_at = session, self._second
        if len(self.conversations) > MAX_CLIENTS:
            connected = {client, *map(client_of, self._sessions)}
            for name in sorted(self.conversations, key=connected.__contains__)[: MAX_CLIENTS // 10]:
                self._drop(name)
        return conversation

    def _drop(self, client: str) -> None:
        for lane in self.conversations.pop(client).lanes.values():
            self.size -= lane.forget(len(lane.entries))
            resume(self._muted.pop(lane, ()))

    def _grow(self, lane: Lane, size: int) -> None:
        lane.size += size
        self.size += size
        while self.size > MAX_BYTES:
            self._trim()

    def _trim(self) -> None:
        """Drops the oldest eighth of the entries of the largest lanes.

        While flooded lanes use more than a quarter of MAX_BYTES, only those lanes are trimmed.
        """
        lanes = [lane for _, lane in self.lanes()]
        floods = [lane for lane in lanes if lane.has_flooded]
        if sum(lane.size for lane in floods) > MAX_BYTES / 4:
            lanes = floods
        large = max(lane.size for lane in lanes) / 2
        for lane in lanes:
            if lane.size > large:
                self.size -= lane.forget(len(lane.entries) // 8 + 1)
