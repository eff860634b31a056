"""Sends requests about topics, brokers and groups to handlers and the embedded controller in memory."""

import uuid
from collections.abc import Iterable
from itertools import count
from typing import Any, NoReturn

import trio
import trio.testing

from pykbroker.broker.share.dead_letters.dead_letter_loop import DeadLetterLoop
from pykbroker.broker.share.share_loop import ShareLoop
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.asker import Asker, MemoryAsker, Topic


class ClusterAsker(MemoryAsker):
    """Sends requests through the dispatcher to handlers that have an embedded controller."""

    SERVED = (
        ApiKey.METADATA,
        ApiKey.FIND_COORDINATOR,
        ApiKey.API_VERSIONS,
        ApiKey.CREATE_TOPICS,
        ApiKey.DESCRIBE_CONFIGS,
        ApiKey.DESCRIBE_ACLS,
        ApiKey.CREATE_ACLS,
        ApiKey.DELETE_ACLS,
        ApiKey.ALTER_CONFIGS,
        ApiKey.INCREMENTAL_ALTER_CONFIGS,
        ApiKey.DELETE_TOPICS,
        ApiKey.CREATE_PARTITIONS,
        ApiKey.ELECT_LEADERS,
        ApiKey.ALTER_PARTITION_REASSIGNMENTS,
        ApiKey.LIST_PARTITION_REASSIGNMENTS,
        ApiKey.DESCRIBE_QUORUM,
        ApiKey.UPDATE_FEATURES,
        ApiKey.UNREGISTER_BROKER,
        ApiKey.UNREGISTER_CONTROLLER,
        ApiKey.ADD_RAFT_VOTER,
        ApiKey.REMOVE_RAFT_VOTER,
        ApiKey.LIST_CONFIG_RESOURCES,
        ApiKey.DESCRIBE_CLUSTER,
        ApiKey.DESCRIBE_TOPIC_PARTITIONS,
        ApiKey.LIST_OFFSETS,
        ApiKey.PRODUCE,
        ApiKey.FETCH,
        ApiKey.DELETE_RECORDS,
        ApiKey.OFFSET_FOR_LEADER_EPOCH,
        ApiKey.DESCRIBE_LOG_DIRS,
        ApiKey.ALTER_REPLICA_LOG_DIRS,
        ApiKey.OFFSET_FETCH,
        ApiKey.INIT_PRODUCER_ID,
        ApiKey.ADD_PARTITIONS_TO_TXN,
        ApiKey.ADD_OFFSETS_TO_TXN,
        ApiKey.END_TXN,
        ApiKey.WRITE_TXN_MARKERS,
        ApiKey.TXN_OFFSET_COMMIT,
        ApiKey.DESCRIBE_PRODUCERS,
        ApiKey.DESCRIBE_TRANSACTIONS,
        ApiKey.LIST_TRANSACTIONS,
        ApiKey.INITIALIZE_SHARE_GROUP_STATE,
        ApiKey.READ_SHARE_GROUP_STATE,
        ApiKey.WRITE_SHARE_GROUP_STATE,
        ApiKey.DELETE_SHARE_GROUP_STATE,
        ApiKey.READ_SHARE_GROUP_STATE_SUMMARY,
    )

    def __init__(self, stand: MemoryCluster) -> None:
        super().__init__(stand)
        self._names = count(1)

    def create(self, partitions: int = 1, name: str | None = None, **configs: str) -> Topic:
        name = name or f"topic-{next(self._names)}"
        settings = [CreatableTopicConfig(name=key.replace("_", "."), value=value) for key, value in configs.items()]
        topic = CreatableTopic(name=name, num_partitions=partitions, replication_factor=1, configs=settings)
        (row,) = self.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7).topics
        assert row.error_code == 0, row
        return Topic(name, Uuid(row.topic_id))

    def delete(self, topic: Topic) -> None:
        (row,) = self.ask(
            DeleteTopicsRequest(topics=[DeleteTopicState(name=topic.name)], timeout_ms=10_000), 6
        ).responses
        assert row.error_code == 0, row


class GroupAsker(ClusterAsker):
    """Also serves the group APIs."""

    SERVED = (
        *ClusterAsker.SERVED,
        ApiKey.OFFSET_COMMIT,
        ApiKey.OFFSET_DELETE,
        ApiKey.JOIN_GROUP,
        ApiKey.SYNC_GROUP,
        ApiKey.HEARTBEAT,
        ApiKey.LEAVE_GROUP,
        ApiKey.DESCRIBE_GROUPS,
        ApiKey.LIST_GROUPS,
        ApiKey.DELETE_GROUPS,
        ApiKey.CONSUMER_GROUP_HEARTBEAT,
        ApiKey.CONSUMER_GROUP_DESCRIBE,
        ApiKey.SHARE_GROUP_HEARTBEAT,
        ApiKey.SHARE_GROUP_DESCRIBE,
        ApiKey.SHARE_FETCH,
        ApiKey.SHARE_ACKNOWLEDGE,
        ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS,
        ApiKey.ALTER_SHARE_GROUP_OFFSETS,
        ApiKey.DELETE_SHARE_GROUP_OFFSETS,
        ApiKey.STREAMS_GROUP_HEARTBEAT,
        ApiKey.STREAMS_GROUP_DESCRIBE,
        ApiKey.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE,
    )

    async def _ask(self, frame: bytearray) -> bytes:
        answer = await super()._ask(frame)
        while self.stand.jobs:
            await self.stand.jobs.pop()()
        return answer


class ShareAsker(ClusterAsker):
    """Also serves ShareFetch and ShareAcknowledge, and runs the background tasks of share partitions."""

    SERVED = (*ClusterAsker.SERVED, ApiKey.SHARE_FETCH, ApiKey.SHARE_ACKNOWLEDGE, ApiKey.DELETE_RECORDS)

    async def _ask(self, frame: bytearray) -> bytes:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(ShareLoop(self.stand.share_partitions, self.stand.clock).run)
            nursery.start_soon(DeadLetterLoop(self.stand.dead_letters, self.stand, _no_other_brokers).run)
            answer = await super()._ask(frame)
            await trio.testing.wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()
        return answer


def _no_other_brokers() -> NoReturn:
    raise AssertionError("there are no other brokers")


def unique(prefix: str = "topic") -> str:
    """Returns a name that no other test uses."""
    return f"{prefix}-{uuid.uuid4().hex[:8]}"


def metadata(asker: Asker, topics: Iterable[str | Uuid | None] | None, version: int = 13, **fields: Any) -> Any:
    """Sends a Metadata request for topics by name or id. None in `topics` is an entry with neither.

    Automatic topic creation is off unless `fields` enable it.
    """
    asked = None if topics is None else [_asked(topic) for topic in topics]
    if version >= 4:
        fields.setdefault("allow_auto_topic_creation", False)
    return asker.ask(MetadataRequest(topics=asked, **fields), version)


def _asked(topic: str | Uuid | None) -> MetadataRequestTopic:
    return (
        MetadataRequestTopic(topic_id=topic, name=None) if isinstance(topic, Uuid) else MetadataRequestTopic(name=topic)
    )


def topics_of(response: Any) -> dict[str | None, Any]:
    """Returns the response's topics by name."""
    rows = {row.name: row for row in response.topics}
    assert len(rows) == len(response.topics)
    return rows
