"""Appends dead letters locally, or sends them to the partition's leader. (ShareGroupDLQStateManager's SendThread)"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final, cast

import trio

from pykbroker.broker.log.flush_loop import flush_appended
from pykbroker.broker.log.validator import NeedsThread
from pykbroker.broker.pending import in_thread
from pykbroker.broker.replica.partition import ACKS_ALL
from pykbroker.broker.replica.transaction.markers import committed
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.broker.share.dead_letters.dead_letter_queue import Append, Creation, DeadLetterQueue, Step
from pykbroker.broker.share.dead_letters.queue_topics import QueueTopics
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.other_brokers_loop import OtherBrokers
    from pykbroker.broker.services import Services
    from pykbroker.protocol.messages.create_topics import CreateTopicsResponse

BROKER_DEFAULT: Final = -1
TIMEOUT_SECONDS: Final = 30.0
MAX_READ_BYTES: Final = 1 << 20  # bytes per log read when records are copied
CONFIGS: Final = {"errors.deadletterqueue.group.enable": "true", "message.timestamp.type": "CreateTime"}


def dead_letter_queue(broker: Services) -> DeadLetterQueue:
    def read(tp: TopicPartition, offset: int) -> bytes:
        return broker.replicas.read_for_load(tp, offset, MAX_READ_BYTES)

    return DeadLetterQueue(QueueTopics(broker), read, broker.clock)


class DeadLetterLoop:
    """Executes the steps of a DeadLetterQueue. run() runs until cancelled."""

    def __init__(self, queue: DeadLetterQueue, broker: Services, others: Callable[[], OtherBrokers]) -> None:
        self._queue = queue
        self._broker = broker
        self._others = others
        self._wakeup = trio.Event()
        queue.on_work = self._wake

    def _wake(self) -> None:
        self._wakeup.set()

    async def run(self) -> None:
        queue, clock = self._queue, self._broker.clock
        async with trio.open_nursery() as nursery:
            while True:
                self._wakeup = trio.Event()
                for step in queue.next_steps():
                    nursery.start_soon(self._do, step, name="dead letters")
                with trio.move_on_after(max(queue.next_time() - clock.monotonic(), 0)):
                    await self._wakeup.wait()

    async def _do(self, step: Step) -> None:
        try:
            if isinstance(step, Creation):
                await self._create(step.topic)
            elif step.destination.leader == self._broker.node_id:
                await self._append(step)
            else:
                letters = self._others().batches
                await letters.append(step.destination.leader, step.destination.partition, step.batch).wait()
        except KafkaError as error:
            self._queue.failed(step, error)
        else:
            self._queue.done(step)

    async def _append(self, step: Append) -> None:
        """Appends the batch locally, like a Produce with acks=all. Raises KafkaError."""
        broker = self._broker
        partition = broker.replicas.partition(step.destination.partition.topic_partition)
        now_ms = broker.clock.wall_ms()
        try:
            info = partition.append(step.batch, ACKS_ALL, now_ms)
        except NeedsThread as late:
            checked = late.checked or await in_thread(partial(partition.log.check, step.batch, now_ms))
            info = partition.append(step.batch, ACKS_ALL, now_ms, checked=checked)
        if info.flush_due:
            leader_epoch = partition.leader_epoch
            await flush_appended(partition.log)
            if not partition.has_led_since(leader_epoch):
                raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            partition.on_flushed(info)
        if partition.log.high_watermark > info.last_offset:
            return
        pending = committed(partition, info.last_offset + 1)
        if not await pending.wait_until(broker.clock.monotonic() + TIMEOUT_SECONDS):
            pending.try_fail(KafkaError(ErrorCode.REQUEST_TIMED_OUT))
        pending.result()

    async def _create(self, name: str) -> None:
        """Asks the controller to create the dead letter topic. Raises KafkaError."""
        configs = [CreatableTopicConfig(name=key, value=value) for key, value in CONFIGS.items()]
        topic = CreatableTopic(
            name=name, num_partitions=BROKER_DEFAULT, replication_factor=BROKER_DEFAULT, configs=configs
        )
        request = CreateTopicsRequest(topics=[topic], timeout_ms=int(TIMEOUT_SECONDS * 1000))
        own = RequestContext(ApiKey.CREATE_TOPICS, API_TABLE[ApiKey.CREATE_TOPICS].max_version, principal=NODE)
        response = cast("CreateTopicsResponse", await self._broker.controller.forward(own, request))
        for topic_entry in response.topics:
            if topic_entry.error_code not in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS):
                raise KafkaError(ErrorCode(topic_entry.error_code), topic_entry.error_message)
