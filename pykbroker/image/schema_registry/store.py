"""The registry's Store for a topic on any Kafka cluster. The client blocks, so each call runs in a thread."""

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

import trio

from pykbroker.errors import KafkaError
from pykbroker.events.schemas import SchemaHazard
from pykbroker.ids import TopicPartition
from pykbroker.image.schema_registry.writer_lock import WriterLock
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.workbench.admin.records.remote_log import RemoteLog
from pykbroker.workbench.admin.records.schemas_topic import (
    CLEANUP_POLICY,
    TOPIC,
    log_hazards,
    remote_tail,
)
from pykbroker.workbench.admin.records.sending import (
    PRODUCE_VERSION,
    Appended,
    Batch,
    Target,
    appended_of,
    produce_request,
)
from pykbroker.workbench.client import admin
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import BrokerError, ClientError, check
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.store import TailPosition, TopicView
from pykbroker.workbench.serde.batches import batch_of
from pykbroker.workbench.serde.record import NewRecord

_MAX_MESSAGE_BYTES: Final = "max.message.bytes"
_COMPACTED: Final = {CLEANUP_POLICY: "compact"}
_NOOP: Final = NewRecord(None, b'{"keytype":"NOOP","magic":0}')  # all registries skip this record


class KafkaStore:
    """While `outage` names a problem, calls fail immediately, so that the registry serves reads from memory."""

    def __init__(self, client: Client, topic: str, lock: WriterLock) -> None:
        self.topic = topic
        self.outage: str | None = None
        self._client = client
        self._lock = lock
        self._partition = TopicPartition(topic, 0)
        self._leader = -1
        self._max_message_bytes = 0
        self._settled_join = 0  # the lock's `joins` at the last acknowledged write; 0 after a failed write

    async def view(self, position: TailPosition, *, for_write: bool) -> TopicView:
        return await self._run(partial(self._client.retry, partial(self._view, position, for_write=for_write)))

    async def reserved_ids(self) -> dict[str, int]:
        return {}  # a client cannot see the brokers' saved copies

    async def other_registry(self) -> str | None:
        return None if await self._run(self._lock.renew) else self._lock.group

    async def create_topic(self, replicas: int) -> None:
        def create() -> None:
            try:
                admin.create_topic(self._client, self.topic, 1, replicas, _COMPACTED)
            except BrokerError as error:
                if error.code != ErrorCode.TOPIC_ALREADY_EXISTS:
                    raise

        await self._run(partial(self._client.retry, create))

    async def make_compacted(self) -> None:
        await self._run(partial(admin.alter_configs, self._client, ConfigResourceType.TOPIC, self.topic, _COMPACTED))

    async def target(self) -> Target | None:
        return Target(self.topic, [self._leader], self._max_message_bytes, _now())

    async def send(self, target: Target, batch: Batch) -> Appended:
        # The group membership is the write lock, and it may have expired while the schema was checked.
        if await self.other_registry() or self._settled_join != self._lock.joins:
            raise ConnectionError("this registry has lost its group membership meanwhile. Repeat the call")
        return await self._run(partial(self._produce, batch.data))

    async def report_hazards(self, hazards: Sequence[SchemaHazard]) -> None:
        log_hazards(hazards)

    async def _run[T](self, function: Callable[[], T]) -> T:
        if self.outage is not None:
            raise ConnectionError(self.outage)
        try:
            return await trio.to_thread.run_sync(function)
        except ClientError as error:
            if error.code is None:
                raise ConnectionError(f"no connection to Kafka: {error}") from error
            raise KafkaError(error.code, getattr(error, "detail", None)) from error

    def _view(self, position: TailPosition, *, for_write: bool) -> TopicView:
        metadata = self._client.fetch_metadata([self.topic])
        view, [topic] = TopicView(metadata.cluster_id or "", len(metadata.brokers)), metadata.topics
        if topic.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            return view
        check(topic.error_code)
        self._leader = topic.partitions[0].leader_id
        view = view._replace(partitions=len(topic.partitions), leader=self._leader)
        if view.partitions > 1 or self._leader < 0:
            return view
        is_compacted = self._prepare_write() if for_write else True
        log = RemoteLog(self._ask_leader, self._partition, committed=False)
        read = partial(remote_tail, log, str(topic.topic_id), position, is_compacted=is_compacted)
        try:
            return view._replace(tail=trio.from_thread.run(read))
        except KafkaError as error:
            raise BrokerError(error.code, error.message) from error  # so that the client retries with new metadata

    async def _ask_leader(self, request: Message, version: int) -> Any:
        send = partial(self._client.send_once, request, self._leader, max_version=version)
        return await trio.to_thread.run_sync(send)

    def _prepare_write(self) -> bool:
        """Returns whether the topic is compacted. Afterwards all records that were written earlier can be read."""
        keys = [CLEANUP_POLICY, _MAX_MESSAGE_BYTES]
        result = admin.describe_configs(self._client, ConfigResourceType.TOPIC, self.topic, keys, node_id=self._leader)
        check(result.error_code, result.error_message)
        configs = {config.name: config.value or "" for config in result.configs}
        self._max_message_bytes = int(configs[_MAX_MESSAGE_BYTES])
        is_compacted = configs[CLEANUP_POLICY] == "compact"
        if not is_compacted and self.topic != TOPIC:  # the topic may hold other data, which compaction would delete
            message = f"The topic {self.topic} is not compacted. Set its cleanup.policy to compact, or choose another"
            raise RegistryError(Code.STORE_FAILED, message)
        if self._settled_join != self._lock.joins:
            # A client cannot see records that are not committed. Once this one is, so are all before it.
            self._produce(batch_of([_NOOP], _now()))
        return is_compacted

    def _produce(self, batch: bytes) -> Appended:
        """Is not retried, because the batch may have been written."""
        joins, self._settled_join = self._lock.joins, 0
        request = produce_request(self.topic, 0, batch, self._client.broker_timeout_ms)
        appended = appended_of(self._client.send_once(request, self._leader, max_version=PRODUCE_VERSION))
        check(appended.error_code, appended.error_message)
        self._settled_join = joins
        return appended


def _now() -> int:
    return time.time_ns() // 1_000_000
