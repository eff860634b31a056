"""write-rejected: one write is rejected, and those after it succeed."""

from typing import Any

from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.shake.mishaps.mishap import ordinal
from pykbroker.workbench.shake.mishaps.writes import ACKS_ALL, WriteMishap, rejection_for


class WriteRejected(WriteMishap):
    """The error is `NOT_ENOUGH_REPLICAS`, or `NOT_LEADER_OR_FOLLOWER` with `acks=1`."""

    OPTIONS = ("topic", "nth", "seconds")
    # After an immediate error the client holds its later records back. The delay lets the next request leave first.
    SECONDS = 0.2
    WHY = "Kafka does this when a follower briefly drops out of sync."
    REMEDY = "Let the producer retry, and enable idempotence so that its retries keep the order."

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return self.due_topic(exchange, request) is not None or self.has_topic(exchange, request)

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if self.topic is None:
            self.topic = self.due_topic(exchange, request)
            await self.pause(exchange)
        elif not self.skips_rejected(exchange, request):
            return await self.accept(exchange, request, serve)
        if request.acks != ACKS_ALL and self.what is None:
            self.why = "Kafka does this when a partition gets a new leader."
        record = f'{ordinal(self.spec.nth or 1)} record for "{self.topic}"'
        self.reach(exchange, f"The write of the {record} was rejected once with {rejection_for(request).name}.")
        return await self.reject(exchange, request, serve)
