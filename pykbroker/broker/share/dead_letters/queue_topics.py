"""Finds and validates a share group's dead letter topic. (validateDlqTopic, ShareGroupDLQMetadataCacheHelper)"""

from typing import TYPE_CHECKING, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.services import Services


class Destination(NamedTuple):
    """The partition that a batch of dead letters goes to. `leader` is a node id, or NO_LEADER."""

    partition: TopicIdPartition
    leader: int


class QueueTopics:
    """Looks up dead letter topics. Every call reads the current configs and metadata."""

    def __init__(self, broker: Services) -> None:
        self._broker = broker

    def topic_of(self, group_id: str) -> str:
        """Returns the group's dead letter topic. Raises KafkaError INVALID_CONFIG if it has no usable one."""
        configs = self._broker.dynamic_config
        name = configs.group_config(group_id).errors_deadletterqueue_topic_name
        prefix = configs.current.errors_deadletterqueue_topic_name_prefix
        if not name:
            raise _unsuitable_error("the group has no dead letter queue any more")
        if name.startswith("__"):
            raise _unsuitable_error(f"{name} begins with __, which is reserved for internal topics")
        if not name.startswith(prefix):
            raise _unsuitable_error(
                f"{name} does not begin with errors.deadletterqueue.topic.name.prefix, which is {prefix}"
            )
        if not self.exists(name):
            if not configs.current.errors_deadletterqueue_auto_create_topics_enable:
                raise _unsuitable_error(f"topic {name} does not exist, nor is it created automatically")
        elif not configs.topic_config(name).errors_deadletterqueue_group_enable:
            raise _unsuitable_error(f"errors.deadletterqueue.group.enable is not true for topic {name}")
        return name

    def exists(self, name: str) -> bool:
        return name in self._broker.image.topics

    def copies_records(self, group_id: str) -> bool:
        return self._broker.dynamic_config.group_config(group_id).errors_deadletterqueue_copy_record_enable

    def max_batch_bytes(self, name: str) -> int:
        config = self._broker.dynamic_config.log_config(name)
        return min(config.max_message_bytes, config.segment_bytes)

    def partition_for(self, name: str, source: int) -> int:
        """Returns the dead letter partition for a source partition. The topic must exist."""
        return source % len(self._broker.image.topics.by_name[name].partitions)

    def destination(self, name: str, index: int) -> Destination | None:
        """Returns the partition and its leader, or None if it no longer exists."""
        topic = self._broker.image.topics.get(name)
        partition = None if topic is None else topic.partitions.get(index)
        if topic is None or partition is None:
            return None
        return Destination(TopicIdPartition(topic.id, name, index), partition.leader)


def _unsuitable_error(why: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_CONFIG, why)
