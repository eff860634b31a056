"""Queues the completed requests of one broker for one `pykbroker watch -v`. The queue is bounded."""

from time import monotonic
from typing import TYPE_CHECKING, Any

from pykbroker.broker.pending import Turn, in_thread
from pykbroker.protocol.schema import schemas
from pykbroker.workbench.capture.abridged import AbridgedExchange
from pykbroker.workbench.capture.exchange import Arrival, Exchange
from pykbroker.workbench.capture.tap import Subscriber
from pykbroker.workbench.web.api.wire.summary import decoding, summarize

if TYPE_CHECKING:
    from pykbroker.broker.node.broker import Broker

MAX_QUEUED = 500
_MAX_BYTES = 16 * 2**20
LEASE = 15.0  # seconds without a poll, after which the watcher counts as gone


class Tail(Subscriber[Exchange]):
    def __init__(self, broker: Broker, watcher: str) -> None:
        self.watcher = watcher
        self._broker = broker
        self._queue: list[tuple[int, Exchange]] = []
        self._held = self._skipped = 0
        self._polled_at = monotonic()

    @classmethod
    def of(cls, broker: Broker, watcher: str) -> Tail:
        """Returns the watcher's Tail.

        The first call creates it and subscribes it to the broker's requests (`broker.tap`).
        """
        tails = {tail.watcher: tail for tail in broker.tap.watchers if isinstance(tail, Tail)}
        if watcher not in tails:
            for tail in tails.values():
                tail.leave_if_gone()
            broker.tap.add_watcher(tails.setdefault(watcher, cls(broker, watcher)))
        return tails[watcher]

    def capture(self, arrival: Arrival) -> Exchange:
        self.leave_if_gone()
        return AbridgedExchange(arrival)

    def on_end(self, exchange: Exchange) -> None:
        if exchange.is_broken:
            return
        if len(self._queue) < MAX_QUEUED and self._held < _MAX_BYTES:
            self._queue.append((self._broker.clock.wall_ms(), exchange))
            self._held += exchange.held
        else:
            self._skipped += 1

    def leave_if_gone(self) -> None:
        if monotonic() - self._polled_at > LEASE:
            self._broker.tap.remove_watcher(self)

    async def take(self) -> dict[str, Any]:
        queue, skipped = self._queue, self._skipped
        self._queue, self._held, self._skipped, self._polled_at = [], 0, 0, monotonic()
        if queue:
            await in_thread(schemas)  # the first call reads a large file
        turn = Turn(monotonic)
        return {"requests": [await self._shown(at, exchange, turn) for at, exchange in queue], "skipped": skipped}

    async def _shown(self, at: int, exchange: Exchange, turn: Turn) -> dict[str, Any]:
        if turn.is_over:
            await turn.pass_on()
        summary = await decoding(summarize, exchange, self._broker.image)
        return {
            "time": at / 1000,
            "broker": self._broker.node_id,
            "client": exchange.client,
            "host": exchange.host,
            "api": exchange.api,
            "version": exchange.version,
            "groups": list(summary.groups),
            "topics": list(summary.topics),
            "request_bytes": exchange.request_bytes,
            "response_bytes": exchange.response_bytes,
            "error": summary.error,
        }
