"""write-outage: a topic rejects all writes for some seconds."""

from collections.abc import Iterator
from typing import Any

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.text import words
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.shake.mishaps.writes import WriteMishap, confirmed_topics, rejection_for
from pykbroker.workbench.shake.observation.history import History


class WriteOutage(WriteMishap):
    OPTIONS = ("topic", "seconds")
    SECONDS = 3.0
    WHY = "Kafka does this during a rolling restart."
    REMEDY = "Let the producer retry for longer, check each delivery report, and commit only after the write succeeded."

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        return ({"topic": topic} for topic in confirmed_topics(history))

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return self.due_topic(exchange, request) is not None or self.has_topic(exchange, request)

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        self.topic = self.topic or self.due_topic(exchange, request)
        if MACHINE.monotonic() >= self.reached_at + self.seconds and not self.skips_rejected(exchange, request):
            return await self.accept(exchange, request, serve)
        error, duration = rejection_for(request).name, words.duration(self.seconds)
        self.reach(exchange, f'All writes to "{self.topic}" were rejected with {error} for {duration}.')
        return await self.reject(exchange, request, serve)
