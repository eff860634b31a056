"""more-partitions: a topic for which the test gives no partition count gets three partitions."""

from collections.abc import Iterator
from contextlib import suppress
from math import inf
from operator import attrgetter
from typing import Any

import trio

from pykbroker.broker.metadata.topic_names import why_invalid
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.record.reader import iterate_records
from pykbroker.text import words
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.topics import BROKER_DEFAULT, PartitionChoices, add_partitions, ensure_topic
from pykbroker.workbench.shake.mishaps.arrival_order import ArrivalOrder, log_ends
from pykbroker.workbench.shake.mishaps.delivery import DeliveryMishap
from pykbroker.workbench.shake.mishaps.mishap import other_consumer
from pykbroker.workbench.shake.mishaps.spec import Spec, address_of, position_in
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import Recorder, topics_to_create
from pykbroker.workbench.shake.runs.doubt import Doubt
from pykbroker.workbench.shake.runs.inference import is_fed_by_test, roles_of

PARTITIONS = 3


class MorePartitions(DeliveryMishap):
    """One partition is delivered late. With `order=kept`, the records are delivered in the order of their arrival.

    `topic=#2` counts the topics that clients create, and `nth=2` those that the test creates without a count.
    """

    KEYS = (ApiKey.METADATA, ApiKey.CREATE_TOPICS, ApiKey.FETCH)
    OPTIONS = ("topic", "nth", "seconds", "order")
    SECONDS = 0.7
    CHANGES_OFFSETS = True
    WHY = "Kafka keeps records in order only within a partition, and most clusters set num.partitions above 1."
    REMEDY = "Give the same key to records that must stay in order, or create the topic with one partition in the test."
    MISSED = "the topic was not created without a partition count, or it had records already"
    _late: TopicPartition | None = None
    _order: ArrivalOrder | None = None
    _of_test: str | None = None
    _ends = inf

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        roles = roles_of(history)
        topics = [topic for topic in history.topics if topic in (*roles.inputs, *roles.outputs)]
        for topic in () if history.sets_partitions else topics:
            if history.written[topic] + history.test_records[topic] < 2 or history.delivered_offsets(topic) < 2:
                continue
            # The keys of the test's own records say nothing about the program, and neither does the order of its keys.
            is_by_test = topic in history.written_by_test or is_fed_by_test(history, topic)
            if not is_by_test and (topic in history.auto_created or not _has_keys(history, topic)):
                yield {"topic": topic}
            elif topic in history.subscribed:  # A consumer with assign() may know that there is one partition.
                yield {"topic": topic, "order": "kept"}

    @classmethod
    def used_names(cls, history: History, option: str) -> list[str]:
        return history.auto_created

    @classmethod
    def planned_spec(cls, kit: LocalCluster, spec: Spec, *, by_position: bool) -> Spec | None:
        history, topic = kit.part(Recorder).history, spec.topic or ""
        if topic in history.auto_created:
            return super().planned_spec(kit, spec, by_position=by_position)
        if topic not in (uncounted := _uncounted(kit)):
            return None
        position = position_in(address_of(topic, uncounted, by_position=by_position))
        return spec if position is None else spec._replace(topic=None, nth=position)

    @classmethod
    def objection(cls, kit: LocalCluster, spec: Spec) -> str | None:
        if spec.topic in kit.part(PartitionChoices).named:
            return f"the test names a partition of {spec.topic}"
        return other_consumer(kit.part(Recorder).history, spec.topic) or super().objection(kit, spec)

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self._lock = trio.Lock()
        self.kit.part(PartitionChoices).choose = self._choose

    def remove(self) -> None:
        self.kit.part(PartitionChoices).choose = None
        super().remove()

    @property
    def is_name_unused(self) -> bool:
        return super().is_name_unused and self.spec.topic not in _uncounted(self.kit)

    @property
    def is_over(self) -> bool:
        return MACHINE.monotonic() >= self._ends

    def is_consumer(self, exchange: LoggedExchange, partition: TopicPartition) -> bool:
        return True  # The user has requested the mishap if it affects other consumers, which then show a wrong key.

    def is_topic(self, name: str) -> bool:
        return name == self.topic and not self._keeps_order

    def _is_for_client(self, name: str) -> bool:
        # A text without an address applies to the test's first topic, and also to the first that a client creates.
        is_free = self.spec.nth is None and self.topic in (None, name, self._of_test)
        return is_free and why_invalid(name) is None and self.is_addressed("topic", name)

    def _is_for_test(self, name: str) -> bool:
        if self.topic is not None:
            return name in (self.topic, self._of_test)
        names = _uncounted(self.kit)
        if self.spec.nth is not None:
            names = names[self.spec.nth - 1 : self.spec.nth]
        return name in names and self.spec.topic in (None, name) and _is_empty(self.kit, name)

    def _to_create(self, exchange: LoggedExchange, request: Any) -> str | None:
        return next(filter(self._is_for_client, topics_to_create(exchange.node, request)), None)

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        if exchange.key == ApiKey.METADATA:
            return self.topic is None or self._to_create(exchange, request) is not None
        return True

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if exchange.key == ApiKey.FETCH:
            return await self._deliver(exchange, request, serve)
        if exchange.key == ApiKey.CREATE_TOPICS:
            self._set_count(exchange, request)
            return await serve(request)
        for name in _uncounted(self.kit) if self.topic is None else ():
            if name in exchange.broker.image.topics:  # It must grow before any client sees it.
                await self._choose(name)
        if (created := self._to_create(exchange, request)) is not None:
            self.topic = created
            with suppress(KafkaError):  # The request then fails to create the topic too, and the broker logs the cause.
                if await ensure_topic(self.kit, created, PARTITIONS, BROKER_DEFAULT, {}):
                    self._reach(exchange, created)
        return await serve(request)

    def _reach(self, exchange: LoggedExchange | None, name: str) -> None:
        self.topic = name
        self.reach(exchange, f'"{name}" was created with {PARTITIONS} partitions.')

    def _set_count(self, exchange: LoggedExchange, request: Any) -> None:
        for topic in () if request.validate_only else request.topics:
            is_uncounted = topic.num_partitions == BROKER_DEFAULT and not topic.assignments
            if is_uncounted and topic.name not in exchange.broker.image.topics and self._is_for_client(topic.name):
                topic.num_partitions = PARTITIONS
                self._reach(exchange, topic.name)

    async def _choose(self, name: str) -> int | None:
        """Returns the count for a topic that the test creates or writes. An existing topic grows to that count."""
        async with self._lock:
            if not self._is_for_test(name):
                return None
            if self.topic is None:
                if 0 < len(log_ends(self.kit, name)) < PARTITIONS:
                    await add_partitions(self.kit, name, PARTITIONS)
                self._of_test = name
                self._reach(None, name)
            return PARTITIONS

    async def _deliver(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if self._order is not None:
            self._order.on_fetch(exchange, request)
        response = await super().act(exchange, request, serve)
        topic = self.topic if self._keeps_order else self._of_test
        if topic is not None and (self._keeps_order or topic in self.history.written_by_test):
            self._order = self._order or ArrivalOrder(self.kit, topic, self.seconds)
            await self._order.arrange(exchange, request, response)
        return response

    @property
    def _keeps_order(self) -> bool:
        return self.spec.order is not None or self.topic in self.history.written_by_test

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

    @property
    def remedy(self) -> str:
        if not self._keeps_order:
            return self.REMEDY
        return "Track and commit offsets for each partition, or create the topic with one partition in the test."

    def _uncommitted(self) -> list[TopicPartition]:
        """Returns the partitions that were delivered and never committed, although another one was committed."""
        committed = {each for commit in self.history.commits for each in commit.offsets if each.topic == self.topic}
        delivered = {
            delivery.partition for delivery in self.history.deliveries if delivery.partition.topic == self.topic
        }
        return sorted(delivered - committed) if committed else []

    @property
    def doubt(self) -> Doubt | None:
        is_partly_read = self.topic not in self.history.subscribed and any(
            all(each.partition != write.partition for each in self.history.deliveries)
            for write in self.history.accepted_writes(self.topic or "")
        )
        return Doubt.CHANGED_OFFSETS if is_partly_read or (self._keeps_order and not self._uncommitted()) else None

    def findings(self) -> Iterator[str]:
        writes = self.history.accepted_writes(self.topic or "")
        if len(partitions := {str(write.partition) for write in writes}) > 1:
            yield f"The records of {self.topic} were spread over {words.names(partitions)}."
        delivered = [
            delivery.partition for delivery in self.history.deliveries if delivery.partition.topic == self.topic
        ]
        if self._late in delivered[1:] and delivered[0] != self._late:
            yield f"Records of {delivered[0]} were delivered before the first record of {self._late}."
        if uncommitted := self._uncommitted():
            yield f"No offset of {words.names(map(str, uncommitted))} was committed, unlike those of another partition."


def _has_keys(history: History, topic: str) -> bool:
    records = (record for write in history.accepted_writes(topic) for record in iterate_records(write.data))
    return all(record.key is not None for record in records)


def _is_empty(kit: LocalCluster, topic: str) -> bool:
    return not any(log_ends(kit, topic).values())


def _uncounted(kit: LocalCluster) -> list[str]:
    """Returns the topics that the test has created without a count, except those that only earlier tests have used."""
    choices, at_start, used = kit.part(PartitionChoices), kit.options.topics, kit.part(Recorder).history.topics
    names = (
        name for name in {**at_start, **choices.uncounted} if not at_start.get(name) and name not in choices.counted
    )
    return [name for name in names if name in used or _is_empty(kit, name)]
