"""Adds the missing replicas of internal topics, by ordinary reassignments.

A partition's leader does this, because only brokers have the replication settings. It works from the metadata alone,
so it continues after a restart or a controller failover.
"""

from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.config.known_names import REASSIGNED
from pykbroker.broker.controller_link import internal_replicas
from pykbroker.broker.metadata.image import BROKER_RESOURCE, TOPIC_RESOURCE, MetadataImage
from pykbroker.broker.metadata.topics import NO_LEADER, TopicImage
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.enums import AlterConfigOp
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.protocol.message import Message

LOG = get_logger(__name__)
_CHECK_INTERVAL = 1.0  # seconds; a change of the voters causes no metadata update
_MIN_ISR = "min.insync.replicas"


class InternalReplicasLoop:
    def __init__(self, broker: Services) -> None:
        self._broker = broker
        self._topics: dict[Uuid, TopicImage] = {}
        self._reassigned: set[Uuid] = set()  # the topics whose mark is not yet in the metadata
        self._last_error = ""
        self._wake = trio.Event()

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        self._observe()

    def _observe(self) -> None:
        """Notices the reassignments of users."""
        image, config = self._broker.image, self._broker.config
        before, self._topics = self._topics, {topic.id: topic for topic in internal_replicas.internal_topics(image)}
        self._reassigned.intersection_update(self._topics)
        for topic in self._topics.values():
            old = before.get(topic.id, topic)
            if old is not topic and internal_replicas.was_reassigned(old, topic, config, image.brokers.keys()):
                self._reassigned.add(topic.id)
                self._wake.set()

    async def run(self) -> None:
        while True:
            with trio.move_on_after(_CHECK_INTERVAL):
                await self._wake.wait()
            self._wake = trio.Event()
            try:
                await self.check()
            except KafkaError as error:
                if str(error) != self._last_error:
                    LOG.warning("Cannot update the replication of the internal topics, retrying: %s", error)
                self._last_error = str(error)

    async def check(self) -> None:
        """Marks the reassigned topics, and adds replicas to the others. Raises KafkaError."""
        for topic in [self._topics[topic_id] for topic_id in self._reassigned]:
            await self._set_config(BROKER_RESOURCE, "", REASSIGNED + topic.name, str(topic.id))
        for name in internal_replicas.FACTOR_SETTINGS:
            await self._grow(name)

    def _additions(self, name: str) -> dict[int, list[int]]:
        broker = self._broker
        image = broker.image
        self._observe()  # the broker has an image before its subscribers get it
        for topic, count in internal_replicas.short_topics(broker):
            if topic.name == name and topic.id not in self._reassigned:
                return internal_replicas.additions(image, topic, count, broker.node_id)
        return {}

    async def _grow(self, name: str) -> None:
        image = self._broker.image
        if (topic := image.topics.get(name)) is None or not (additions := self._additions(name)):
            return
        min_isr = None
        if internal_replicas.has_several_voters(self._broker.controller.quorum_view()):
            min_isr = internal_replicas.default_min_isr(name, self._broker.config, max(map(len, additions.values())))
        if min_isr is None or min_isr <= int(image.configs.topic(name).get(_MIN_ISR, min_isr)):
            await self._reassign(name, additions)
        elif all(partition.leader != NO_LEADER for partition in topic.partitions.values()):
            # The minimum is raised first, because a low one on a complete topic is the user's choice.
            # The change clears the ELRs, without which a leaderless partition would not recover.
            await self._set_config(TOPIC_RESOURCE, name, _MIN_ISR, str(min_isr))

    async def _reassign(self, name: str, additions: dict[int, list[int]]) -> None:
        from pykbroker.protocol.messages import alter_partition_reassignments as api

        partitions = [api.ReassignablePartition(index, replicas) for index, replicas in additions.items()]
        request = api.AlterPartitionReassignmentsRequest(topics=[api.ReassignableTopic(name, partitions)])
        response = await self._send(ApiKey.ALTER_PARTITION_REASSIGNMENTS, request)
        _check(response, *(partition for topic in response.responses for partition in topic.partitions))
        LOG.info("Adding replicas to %s of %s", words.count(len(additions), "partition"), name)

    async def _set_config(self, kind: int, resource_name: str, name: str, value: str) -> None:
        from pykbroker.protocol.messages import incremental_alter_configs as api

        config = api.AlterableConfig(name=name, config_operation=AlterConfigOp.SET, value=value)
        resource = api.AlterConfigsResource(resource_type=kind, resource_name=resource_name, configs=[config])
        request = api.IncrementalAlterConfigsRequest(resources=[resource])
        _check(*(await self._send(ApiKey.INCREMENTAL_ALTER_CONFIGS, request)).responses)

    async def _send(self, api_key: int, request: Message) -> Any:
        """Uses the oldest version, which the controllers of all Kafka releases accept."""
        ctx = RequestContext(api_key, API_TABLE[api_key].min_version, principal=NODE)
        return await self._broker.controller.forward(ctx, request)


def _check(*results: Any) -> None:
    for result in results:
        if result.error_code:
            raise KafkaError(ErrorCode(result.error_code), result.error_message)
