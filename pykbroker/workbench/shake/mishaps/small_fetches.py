"""small-fetches: each Fetch response has only one batch of a topic."""

from typing import Any

from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.shake.mishaps.delivery import DeliveryMishap

MAX_RESPONSES = 50  # Later responses are complete, so that a test with many records stays short.


class SmallFetches(DeliveryMishap):
    OPTIONS = ("topic",)
    WHY = "Kafka does this when records are large, or arrive one by one."
    REMEDY = "Do not expect one poll to return all records. Poll until the expected records have arrived."
    MISSED = "no Fetch response had more than one batch of the topic"
    _responses = 0
    _has_record = False

    @property
    def is_over(self) -> bool:
        return self._responses >= MAX_RESPONSES and not self._has_record

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        try:
            return await super().act(exchange, request, serve)
        finally:
            # No other response comes between this line and allowed(), because a response with a record never waits.
            self._has_record = False

    def allowed(self, partition: TopicPartition, offset: int, records: bytes) -> bytes:
        if self._has_record:
            return b""
        self._has_record = True
        self._responses += 1
        return self.first_part(records, offset)

    def on_held(self, exchange: LoggedExchange) -> None:
        self.reach(exchange, f'Each Fetch response had only one {self.unit} of "{self.topic}".')
