"""The answered requests of one broker, in a bounded queue for one watcher."""

from collections.abc import Callable
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, Any

from pykbroker.capture.wire_exchange import Exchange
from pykbroker.dispatch.dispatcher import Session
from pykbroker.pending import Turn, in_thread
from pykbroker.protocol.schema import schemas
from pykbroker.web.api.wire.summary import decoding, summarize

if TYPE_CHECKING:
    from pykbroker.node.broker import Broker

MOST_QUEUED = 500
_MOST_BYTES = 16 * 2**20
LEASE = 15.0  # seconds without a question, after which the watcher counts as gone


class Tail:
    """A watchers.Watcher that wants every request."""

    def __init__(self, broker: "Broker", watcher: str) -> None:
        self.watcher = watcher
        self._broker = broker
        self._queue: list[tuple[int, Exchange]] = []
        self._held = self._skipped = 0
        self._asked_at = monotonic()

    @classmethod
    def of(cls, broker: "Broker", watcher: str) -> "Tail":
        """Begins to listen with the watcher's first question."""
        sampler = broker.why.sampler
        tails = [one for one in sampler.watchers.members if isinstance(one, Tail)] if sampler.watchers else []
        found = next((one for one in tails if one.watcher == watcher), None)
        if found is None:
            for one in tails:
                one._leave_if_gone()
            sampler.add_watcher(found := cls(broker, watcher))
        return found

    def wants(self, session: Session, client: str, key: int) -> bool:
        self._leave_if_gone()
        return True

    def asked(self, exchange: Exchange) -> Callable[[], None]:
        return partial(self._ended, exchange)

    def closed(self, session: Session) -> None:
        """A tail keeps nothing about connections."""

    def _ended(self, exchange: Exchange) -> None:
        if exchange.is_broken:
            return
        if len(self._queue) < MOST_QUEUED and self._held < _MOST_BYTES:
            self._queue.append((self._broker.clock.wall_ms(), exchange))
            self._held += exchange.held
        else:
            self._skipped += 1

    def _leave_if_gone(self) -> None:
        if monotonic() - self._asked_at > LEASE:
            self._broker.why.sampler.remove_watcher(self)

    async def take(self) -> dict[str, Any]:
        queue, skipped = self._queue, self._skipped
        self._queue, self._held, self._skipped, self._asked_at = [], 0, 0, monotonic()
        if queue:
            await in_thread(schemas)  # the first call reads a large file
        turn = Turn(monotonic)
        return {"requests": [await self._shown(at, one, turn) for at, one in queue], "skipped": skipped}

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
