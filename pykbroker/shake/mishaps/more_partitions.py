"""more-partitions: an automatically created topic gets three partitions, and one of them is delivered late."""

from collections.abc import Iterator
from contextlib import suppress
from math import inf
from operator import attrgetter
from typing import Any

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.rules import Serve
from pykbroker.admin.topics import BROKER_DEFAULT, ensure_topic
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.metadata.topic_names import why_invalid
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.protocol.apis import ApiKey
from pykbroker.shake.mishaps.delivery import DeliveryMishap
from pykbroker.shake.mishaps.mishap import MAX_SLOW_TARGETS
from pykbroker.shake.observation.history import History
from pykbroker.shake.observation.recorder import topics_to_create
from pykbroker.text import words

PARTITIONS = 3


class MorePartitions(DeliveryMishap):
    KEYS = (ApiKey.METADATA, ApiKey.FETCH)
    SECONDS = 0.7
    CHANGES_OFFSETS = True
    WHY = "Kafka keeps records in order only within a partition, and most clusters set num.partitions above 1."
    REMEDY = "Give the same key to records that must stay in order, or create the topic with one partition in the test."
    MISSED = "no client created the topic automatically"
    _late: TopicPartition | None = None
    _ends = inf

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        # The keys of records that the test writes say nothing about the application.
        topics = [
            topic
            for topic in history.auto_created
            if topic not in history.written_by_test
            and history.written[topic] > 1
            and history.delivered_offsets(topic) > 1
        ]
        yield from ({"topic": topic} for topic in topics[: 0 if history.sets_partitions else MAX_SLOW_TARGETS])

    @classmethod
    def used_names(cls, history: History, option: str) -> list[str]:
        return history.auto_created

    @property
    def is_over(self) -> bool:
        return MACHINE.monotonic() >= self._ends

    def is_topic(self, name: str) -> bool:
        return name == self.topic

    def _to_create(self, exchange: LoggedExchange, request: Any) -> str | None:
        names = (name for name in topics_to_create(exchange.node, request) if why_invalid(name) is None)
        return next((name for name in names if self.topic in (None, name) and self.is_addressed("topic", name)), None)

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return not self.is_over if exchange.key == ApiKey.FETCH else self._to_create(exchange, request) is not None

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if exchange.key == ApiKey.FETCH:
            return await super().act(exchange, request, serve)
        self.topic = name = self._to_create(exchange, request)
        with suppress(KafkaError):  # The request then fails to create the topic too, and the broker logs the cause.
            if name is not None and await ensure_topic(self.kit, name, PARTITIONS, BROKER_DEFAULT, {}):
                self.reach(exchange, f'"{name}" was created with {PARTITIONS} partitions.')
        return await serve(request)

    def allowed(self, partition: TopicPartition, offset: int, records: bytes) -> bytes:
        if self._late is None:
            first = min(self.history.accepted_writes(partition.topic), key=attrgetter("timestamp"), default=None)
            self._late = partition if first is None else first.partition
            self._ends = MACHINE.monotonic() + self.seconds
        return b"" if partition == self._late else records

    def on_held(self, exchange: LoggedExchange) -> None:
        created = f'"{self.topic}" was created with {PARTITIONS} partitions'
        self.what = f"{created}, and {self._late} was delivered {words.duration(self.seconds)} late."
        self.reach(exchange, self.what)

    def findings(self) -> Iterator[str]:
        writes = self.history.accepted_writes(self.topic or "")
        if len(partitions := {str(write.partition) for write in writes}) > 1:
            yield f"The records of {self.topic} were spread over {words.names(partitions)}."
        delivered = [
            delivery.partition for delivery in self.history.deliveries if delivery.partition.topic == self.topic
        ]
        if self._late in delivered[1:] and delivered[0] != self._late:
            yield f"Records of {delivered[0]} were delivered before the first record of {self._late}."
