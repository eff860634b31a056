"""The broker calls with which the registry reads and prepares the topic `_schemas`."""

from typing import Final, NamedTuple

from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.admin.records.read import read_led_partitions
from pykbroker.admin.topics import SCHEMAS_TOPIC
from pykbroker.diagnostics.events.schemas import SchemaHazard
from pykbroker.errors import KafkaError
from pykbroker.pending import in_turns
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.state.groups import coordinated_groups

TOPIC: Final = SCHEMAS_TOPIC
CLEANUP_POLICY: Final = "cleanup.policy"
# the protocol type of the group in which Confluent's registry and Karapace elect their writer
_REGISTRY_PROTOCOL: Final = "sr"
_TOPIC_RESOURCE, _SET = 2, 0  # a resource type and an operation of IncrementalAlterConfigs


class Position(NamedTuple):
    """How far a reader has read. The records read so far are invalid if the topic's id or log start offset changes."""

    topic_id: str = ""
    log_start: int = 0
    offset: int = 0


class Tail(NamedTuple):
    """Records as offset, key, value and timestamp, up to `position`. If `is_restart`, they are the topic's first.

    `end` is the offset up to which records can be read now, and `log_end` includes records that are not committed.
    """

    records: list[tuple[int, bytes | None, bytes | None, int]]
    is_restart: bool
    position: Position
    end: int
    log_end: int
    is_compacted: bool


class TopicView(NamedTuple):
    """The topic as one broker knows it. `partitions` is 0 if it does not exist. Only its leader returns a `tail`."""

    cluster_id: str
    brokers: int
    partitions: int = 0
    leader: int = -1
    tail: Tail | None = None


@broker_call
async def read_tail(local: LocalBroker, position: Position) -> TopicView:
    """Reads a few thousand records from `position` on."""
    broker = local.broker
    view = TopicView(str(broker.cluster_id), len(broker.image.brokers))
    if (image := broker.image.topics.get(TOPIC)) is None:
        return view
    view = view._replace(partitions=len(image.partitions), leader=image.partitions[0].leader)
    if (partition := broker.replicas.find(TOPIC, 0)) is None or not partition.is_leader:
        return view
    log = partition.log
    start = Position(str(image.id), log.log_start_offset, log.log_start_offset)
    if is_restart := position[:2] != start[:2] or position.offset > log.log_end_offset:
        position = start
    records, end = [], log.last_stable_offset
    if position.offset < end:
        read = await read_led_partitions(local, TOPIC, 0, True, {0: position.offset}, {})
        if read is None or read.topic_id != position.topic_id or 0 not in read.led:
            return view
        records = [(offset, key, value, timestamp) for offset, key, value, _, timestamp in read.led[0].rows]
        position = position._replace(offset=read.led[0].next_offset)
    is_compacted = list(log.config.cleanup_policy) == ["compact"]
    return view._replace(tail=Tail(records, is_restart, position, end, log.log_end_offset, is_compacted))


@broker_call
async def make_compacted(local: LocalBroker) -> None:
    """Sets cleanup.policy=compact on the topic `_schemas`. Raises KafkaError."""
    config = AlterableConfig(name=CLEANUP_POLICY, config_operation=_SET, value="compact")
    resource = AlterConfigsResource(resource_type=_TOPIC_RESOURCE, resource_name=TOPIC, configs=[config])
    [result] = (await local.client.ask(IncrementalAlterConfigsRequest(resources=[resource]))).responses
    if result.error_code:
        raise KafkaError(ErrorCode(result.error_code), result.error_message)


@broker_call(timeout=2.0)
async def registry_groups(local: LocalBroker) -> list[str]:
    """Returns the groups of other registries that have members."""
    views = await in_turns(coordinated_groups(local.broker, with_members=True))
    return [view.name for view in views if getattr(view.group, "protocol_type", None) == _REGISTRY_PROTOCOL]


@broker_call
async def note_hazards(local: LocalBroker, hazards: list[SchemaHazard]) -> None:
    for hazard in hazards:
        local.broker.why.journal.note(hazard)
    await local.broker.why.sweep()
