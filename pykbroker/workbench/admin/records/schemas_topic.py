"""The registry's Store for the topic `_schemas` of our own cluster, and the broker calls that implement it.

Separate nodes use the inter-broker listener. Without READ and WRITE on the topic, only its leader serves the registry.
Without DESCRIBE on the cluster, a node can miss another registry, and responds from an old state until it learns that
the topic was created or has a new leader.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final

import trio

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, SCHEMAS_TOPIC
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.pending import in_thread, in_turns
from pykbroker.errors import KafkaError
from pykbroker.events.schemas import SchemaHazard
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.read import read_led_partitions
from pykbroker.workbench.admin.records.remote_log import RemoteLog
from pykbroker.workbench.admin.records.remote_partitions import log_at
from pykbroker.workbench.admin.records.sending import Appended, Batch, Target, send, target_of
from pykbroker.workbench.admin.rpc.other_nodes import OtherNodes, catch_up_with_controller
from pykbroker.workbench.admin.topics import ensure_topic
from pykbroker.workbench.registry import claims
from pykbroker.workbench.registry.errors import LOST_SCHEMAS_ADVICE, OVERTAKEN, Code, RegistryError
from pykbroker.workbench.registry.store import Overtaken, StoreUnavailable, Tail, TailPosition, TopicView
from pykbroker.workbench.state.groups import coordinated_groups

LOG = get_logger("pykbroker.registry")
TOPIC: Final = SCHEMAS_TOPIC
CLEANUP_POLICY: Final = "cleanup.policy"
# the protocol type of the group in which Confluent's registry and Karapace elect their writer
REGISTRY_PROTOCOL: Final = "sr"
TOPIC_RESOURCE, _SET = 2, 0  # a resource type and an operation of IncrementalAlterConfigs
_COORDINATOR_TIMEOUT: Final = 10.0  # seconds; by default, a dead broker is fenced after 9
_REQUEST_TIMEOUT: Final = 4.0
_RETRY_DELAY: Final = 0.1
_LIST_VERSION: Final = 4  # the first version of ListGroups that filters by state
_STATES_WITH_MEMBERS: Final = ["PreparingRebalance", "CompletingRebalance", "Stable"]


@contextmanager
def _as_store_error() -> Iterator[None]:
    try:
        yield
    except BrokerUnavailable as error:
        raise StoreUnavailable(str(error)) from error


class ClusterStore:
    """The Store for the topic `_schemas`. It is shared once the cluster has a broker that was started separately."""

    topic: str = TOPIC

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._leader = -1
        self._is_shared = False
        self._position = TailPosition()  # where the last view has ended

    async def view(self, position: TailPosition, *, for_write: bool) -> TopicView:
        with _as_store_error():
            if not self._is_shared:
                view, own = await self._ask_leader(position), self._cluster.brokers.ids
                self._is_shared = view.brokers > len(own) or view.leader not in (-1, *own)
            if self._is_shared:
                view = await self._shared_view(position, for_write=for_write)
        self._leader = view.leader
        if view.tail is not None:
            self._position = view.tail.position
        return view

    async def _shared_view(self, position: TailPosition, *, for_write: bool) -> TopicView:
        brokers = self._cluster.brokers
        # Old metadata may lack the topic, or name a deposed leader. A write with acks=all notices that.
        doubt = "" if for_write else await brokers.call_any(metadata_doubt)
        await self._cluster.spread()
        view = await self._ask_leader(position)
        if view.partitions == 1 and view.leader not in (-1, *brokers.ids):
            view = await brokers.call_any(read_remote_tail, view, position)
        return view._replace(is_shared=True, doubt=view.doubt or doubt)

    async def _ask_leader(self, position: TailPosition) -> TopicView:
        brokers = self._cluster.brokers
        with suppress(BrokerUnavailable):  # the other brokers know the next leader
            if self._leader >= 0 and (view := await brokers.call(self._leader, read_tail, position)).tail:
                return view
        view = await brokers.call_any(read_tail, position)
        if view.tail is None and view.leader in brokers.ids:
            with suppress(BrokerUnavailable):  # the caller waits for an election
                if (led := await brokers.call(view.leader, read_tail, position)).tail:
                    return led
        return view

    async def other_registry(self) -> str | None:
        brokers = self._cluster.brokers
        groups = [name for names in (await brokers.call_all(registry_groups)).values() for name in names]
        if not groups:
            with _as_store_error():
                groups = await brokers.call_any(remote_registry_groups, brokers.ids)
        return min(groups, default=None)

    async def create_topic(self, replicas: int) -> None:
        with _as_store_error():
            await ensure_topic(self._cluster, TOPIC, 1, replicas, {CLEANUP_POLICY: "compact"})

    async def make_compacted(self) -> None:
        with _as_store_error():
            await self._cluster.brokers.call_any(make_compacted)

    async def target(self) -> Target | None:
        with _as_store_error():
            return await self._cluster.brokers.call_any(target_of, TOPIC)

    async def reserved_ids(self) -> dict[str, int]:
        ids: dict[str, int] = {}
        for path, max_ids in (await copies_not_in_topic(self._cluster)).items():
            if max_ids is None:
                message = f"The topic {TOPIC} has lost the records in the file {path}. {LOST_SCHEMAS_ADVICE}"
                raise RegistryError(Code.NOT_PERMITTED, message)
            ids |= {context: max(number, ids.get(context, 0)) for context, number in max_ids.items()}
        return ids

    async def send(self, target: Target, batch: Batch) -> Appended:
        with _as_store_error():
            if not self._is_shared or batch.offset is None:
                return await send(self._cluster, target, batch)
            return await self._claim(target, batch, self._position._replace(offset=batch.offset))

    async def _claim(self, target: Target, batch: Batch, position: TailPosition) -> Appended:
        """Writes the batch unless another node has written at `position`. Raises Overtaken."""
        try:
            appended = await send(self._cluster, target, batch._replace(data=claims.claiming(batch.data, position)))
        except KafkaError as error:
            if error.code == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER or error.message == OVERTAKEN:
                raise Overtaken(OVERTAKEN) from error
            raise
        if appended.offset == position.offset:  # otherwise the registry fails the call
            view = await self.view(position, for_write=True)
            if view.tail is None or view.tail.is_restart or not view.tail.records:
                raise StoreUnavailable(f"{view.doubt or 'its leader has changed'}. Repeat the call")
            if not claims.is_stored(batch.data, position.offset, view.tail):
                raise Overtaken(OVERTAKEN)
        return appended

    async def report_hazards(self, hazards: Sequence[SchemaHazard]) -> None:
        try:
            await self._cluster.brokers.call_any(note_hazards, list(hazards))
        except BrokerUnavailable:
            log_hazards(hazards)


async def copies_not_in_topic(cluster: Cluster) -> dict[str, dict[str, int] | None]:
    """Joins copies_not_in_log() of all brokers. Separately started brokers are not asked."""
    by_broker = await cluster.brokers.call_all(copies_not_in_log)
    return {path: max_ids for copies in by_broker.values() for path, max_ids in copies.items()}


def log_hazards(hazards: Sequence[SchemaHazard]) -> None:
    for hazard in hazards:
        LOG.warning("Subject %r: %s", hazard.subject, hazard.text)


def compaction_request(topic: str) -> IncrementalAlterConfigsRequest:
    """Returns the request that sets cleanup.policy=compact."""
    config = AlterableConfig(name=CLEANUP_POLICY, config_operation=_SET, value="compact")
    resource = AlterConfigsResource(resource_type=TOPIC_RESOURCE, resource_name=topic, configs=[config])
    return IncrementalAlterConfigsRequest(resources=[resource])


@broker_call
async def read_tail(local: LocalBroker, position: TailPosition) -> TopicView:
    """Reads a few thousand records from `position` on."""
    broker = local.broker
    view = TopicView(str(broker.cluster_id), len(broker.image.brokers))
    if (image := broker.image.topics.get(TOPIC)) is None:
        return view
    view = view._replace(partitions=len(image.partitions), leader=image.partitions[0].leader)
    if (partition := broker.replicas.find(TOPIC, 0)) is None or not partition.is_leader:
        return view
    log = partition.log
    if max(log.high_watermark, position.offset) < partition.epoch_start_offset:
        view = view._replace(doubt="its new leader does not know yet which records are committed")
    # The known schemas are kept until the new leader can serve all of them again.
    generation = position.generation if view.doubt else _generation(local, image)
    start = TailPosition(str(image.id), log.log_start_offset, log.log_start_offset, generation)
    if is_restart := position._replace(offset=start.offset) != start or position.offset > log.log_end_offset:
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


def _generation(local: LocalBroker, topic: TopicImage) -> int:
    """Returns the last leader epoch that may have begun without some committed records."""
    if len((partition := topic.partitions[0]).replicas) == 1:
        return partition.leader_epoch
    return local.broker.image.topics.in_sync_since.get((topic.id, 0), 0)


@broker_call
async def copies_not_in_log(local: LocalBroker) -> dict[str, dict[str, int] | None]:
    """Returns the paths of this replica's saved copies whose records it lacks. Raises OSError.

    The copy of an interrupted write has its highest schema ids by context, and the copy of a loss has None.
    """
    from pykbroker.broker.log.directory.saved_copies import copies_in, paths_in

    replica = local.broker.replicas.find(TOPIC, 0)
    if replica is None or not paths_in(replica.log.directory):
        return {}
    from pykbroker.broker.log.inspection.copy_content import extent_of
    from pykbroker.workbench.registry.saved_copies import is_interrupted_write, max_ids_in

    missing = {}
    for copy in await in_thread(partial(copies_in, replica.log.directory)):
        if copy.is_backup or ((extent := await in_thread(partial(extent_of, copy))) and extent.last.is_in(replica.log)):
            continue
        max_ids = await in_thread(partial(max_ids_in, copy)) if is_interrupted_write(copy, replica.log) else None
        # A replica that is out of sync may still fetch these records.
        if max_ids is not None or local.broker.node_id in replica.image.isr:
            missing[copy.path] = max_ids
    return missing


@broker_call
async def metadata_doubt(local: LocalBroker) -> str:
    """Brings the broker's metadata up to date. Returns the reason if that fails."""
    try:
        await catch_up_with_controller(local)
    except KafkaError as error:
        # The nodes' user needs no DESCRIBE on the cluster. Without it, a node trusts its metadata, as for any client.
        if error.code != ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            return str(error)
    return ""


@broker_call
async def read_remote_tail(local: LocalBroker, view: TopicView, position: TailPosition) -> TopicView:
    """Adds the tail from a leader that was started separately, or else a doubt if a retry may help."""
    if (image := local.broker.image.topics.get(TOPIC)) is None:
        return view
    is_compacted = list(local.broker.dynamic_config.topic_config(TOPIC).cleanup_policy) == ["compact"]
    log = log_at(local, view.leader, TOPIC, 0, committed=True)
    try:
        tail = await remote_tail(log, str(image.id), position, _generation(local, image), is_compacted=is_compacted)
        return view._replace(tail=tail)
    except (BrokerUnavailable, KafkaError) as error:
        if isinstance(error, KafkaError) and error.code not in RETRIABLE:
            raise
        return view._replace(doubt=str(error))


async def remote_tail(
    log: RemoteLog, topic_id: str, position: TailPosition, generation: int = 0, *, is_compacted: bool
) -> Tail:
    """Reads some records from `position` on. A client cannot see the records that are not committed."""
    start, end = await log.start(), await log.end()
    first = TailPosition(topic_id, start, start, generation)
    if is_restart := position._replace(offset=start) != first or position.offset > end:
        position = first
    records, offset = await log.read(position.offset, end)
    rows = [(record.offset, record.key, record.value, record.timestamp) for record in records]
    return Tail(rows, is_restart, position._replace(offset=offset), end, end, is_compacted)


@broker_call
async def make_compacted(local: LocalBroker) -> None:
    """Sets cleanup.policy=compact on the topic `_schemas`. Raises KafkaError."""
    [result] = (await local.client.ask(compaction_request(TOPIC))).responses
    if result.error_code:
        raise KafkaError(ErrorCode(result.error_code), result.error_message)


@broker_call(timeout=2.0)
async def registry_groups(local: LocalBroker) -> list[str]:
    """Returns the groups of other registries that have members."""
    views = await in_turns(coordinated_groups(local.broker, with_members=True))
    return [view.name for view in views if getattr(view.group, "protocol_type", None) == REGISTRY_PROTOCOL]


@broker_call
async def remote_registry_groups(local: LocalBroker, own_ids: list[int]) -> list[str]:
    """Like registry_groups(), for the coordinators that are not among `own_ids`. Raises KafkaError."""
    deadline = trio.current_time() + _COORDINATOR_TIMEOUT
    while True:
        topic = local.broker.image.topics.get(GROUP_METADATA_TOPIC)
        leaders = set() if topic is None else {partition.leader for partition in topic.partitions.values()}
        try:
            return [name for number in leaders.difference(own_ids) for name in await _ask_coordinator(local, number)]
        except KafkaError:  # the coordinator may be loading, or dead and not yet replaced
            if trio.current_time() >= deadline:
                raise
        await trio.sleep(_RETRY_DELAY)


async def _ask_coordinator(local: LocalBroker, number: int) -> list[str]:
    """Returns the registry groups that have members on a broker, or none if it is fenced. Raises KafkaError."""
    if local.broker.endpoint_of(number) is None:
        return []
    problem = f"broker {number} did not report whether another registry is running"
    request = ListGroupsRequest(states_filter=_STATES_WITH_MEMBERS)
    try:
        response = await local.part(OtherNodes).ask(number, request, _LIST_VERSION, _REQUEST_TIMEOUT)
    except BrokerUnavailable as error:
        raise KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"{problem}: {error}") from error
    if code := response.error_code:
        raise KafkaError(ErrorCode(code), f"{problem} ({ErrorCode(code).name})")
    return [group.group_id for group in response.groups if group.protocol_type == REGISTRY_PROTOCOL]


@broker_call
async def note_hazards(local: LocalBroker, hazards: list[SchemaHazard]) -> None:
    for hazard in hazards:
        local.broker.why.journal.note(hazard)
    await local.broker.why.sweep()
