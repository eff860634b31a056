"""Creates topics on demand, with one request in flight per topic (DefaultAutoTopicCreationManager)."""

from collections.abc import Awaitable, Callable, Collection, Iterable
from typing import TYPE_CHECKING, cast

from pykbroker.broker.metadata.topic_names import (
    GROUP_METADATA_TOPIC,
    SHARE_GROUP_STATE_TOPIC,
    TRANSACTION_STATE_TOPIC,
    why_invalid,
)
from pykbroker.broker.pending import Pending, at_once, in_turns
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.broker.services import ControllerLink, Services
from pykbroker.errors import KafkaError
from pykbroker.events.connections import MAX_NAME_LENGTH
from pykbroker.events.history import MAX_LOOKUPS
from pykbroker.events.journal import note
from pykbroker.events.topics import MAX_TOPICS, TopicsAutoCreated
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.metadata.image import BrokerRegistration
    from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsResponse

LOG = get_logger(__name__)

_NAMES_IN_A_LINE = 5
KAFKAS_MIN_ISR = 2  # the default of transaction.state.log.min.isr in Kafka
_MIN_SEGMENT_BYTES = 1 << 20  # the smallest valid segment.bytes of a topic
_CREATED = (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS)
_COORDINATED = frozenset((GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC))


class AutoTopicCreation:
    """Implements request.TopicCreation."""

    def __init__(
        self,
        link: ControllerLink,
        config: BrokerConfig,
        settled: Callable[[], Awaitable[None]] = at_once,
        brokers: Callable[[], Collection[BrokerRegistration]] = tuple,
        *,
        shares_settings: bool = False,
    ) -> None:
        """`settled` is a callback that waits until all broker components have applied the newest metadata.

        `shares_settings` means that the controller has the same topic defaults as this broker.
        """
        self._shares_settings = shares_settings
        self._link = link
        self._config = config
        self._settled = settled
        self._brokers = brokers
        # Topic name → Pending that completes when the controller responds, with or without an error.
        self._in_flight: dict[str, Pending[Collection[str]]] = {}

    async def create(self, ctx: RequestContext, names: Iterable[str]) -> Collection[str]:
        """Creates the topics and returns the names that the controller rejected as invalid. Skips illegal names.

        The caller must check the metadata image to see which topics now exist. For a coordinator's internal topic, this
        also waits until the local coordinators are elected, so that the client does not get an error and back off for
        100 ms.
        """
        legal = [name for name, why in await in_turns((name, why_invalid(name)) for name in names) if why is None]
        others = [self._in_flight[name] for name in legal if name in self._in_flight]
        own = [name for name in legal if name not in self._in_flight]
        invalid = [*await self._create(ctx, own)] if own else []
        for pending in others:
            invalid += await pending.wait()
        return invalid

    def is_creating(self, name: str) -> bool:
        return name in self._in_flight

    async def _create(self, ctx: RequestContext, names: list[str]) -> Collection[str]:
        pending: Pending[Collection[str]] = Pending()
        invalid: Collection[str] = ()
        self._in_flight.update(dict.fromkeys(names, pending))
        try:
            response = await self._send(ctx, names)
            _report(response)
            _note_created(ctx, response)
            invalid = [topic.name for topic in response.topics if topic.error_code == ErrorCode.INVALID_TOPIC_EXCEPTION]
            if not _COORDINATED.isdisjoint(names):
                await self._settled()
        except KafkaError as error:
            _warn_not_created(names, error)
        finally:
            for name in names:
                del self._in_flight[name]
            pending.complete(invalid)
        return invalid

    async def _send(self, ctx: RequestContext, names: list[str]) -> CreateTopicsResponse:
        from pykbroker.protocol.messages.create_topics import CreateTopicsRequest

        config = self._config if _COORDINATED.isdisjoint(names) else self._config_of_internal_topics()
        topics = await in_turns(creatable_topic(name, config, shares_settings=self._shares_settings) for name in names)
        request = CreateTopicsRequest(topics=topics, timeout_ms=self._config.request_timeout_ms)
        return cast("CreateTopicsResponse", await self._link.forward(create_topics_context(ctx), request))

    def _config_of_internal_topics(self) -> BrokerConfig:
        if len(brokers := self._brokers()) < 2:
            return self._config
        from pykbroker.broker.controller_link.internal_replicas import creation_config

        return creation_config(self._config, self._link.quorum_view(), brokers)


class InternalTopic:
    """An internal Kafka topic that a broker component creates on demand."""

    def __init__(self, name: str, broker: Services) -> None:
        self._name = name
        self._broker = broker

    @property
    def exists(self) -> bool:
        return self._name in self._broker.image.topics

    async def create(self) -> None:
        """Creates the topic. Returns when it exists or the controller has rejected it."""
        own = RequestContext(ApiKey.CREATE_TOPICS, API_TABLE[ApiKey.CREATE_TOPICS].max_version, principal=NODE)
        await self._broker.topic_creation.create(own, [self._name])


def _note_created(ctx: RequestContext, response: CreateTopicsResponse) -> None:
    names = [topic.name for topic in response.topics if not topic.error_code and topic.name not in _COORDINATED]
    if names and ctx.principal != NODE:
        if ctx.history is not None:
            ctx.history.created = (*ctx.history.created, *names[:MAX_LOOKUPS])[-MAX_LOOKUPS:]
        connection = ctx.client_host, ctx.client_port, ctx.local_port
        note(TopicsAutoCreated(tuple(names[:MAX_TOPICS]), (ctx.client_id or "")[:MAX_NAME_LENGTH], connection))


def _report(response: CreateTopicsResponse) -> None:
    rejected = [entry for entry in response.topics if entry.error_code not in _CREATED]
    if rejected:
        first = rejected[0]
        _warn_not_created(
            [entry.name for entry in rejected], KafkaError(ErrorCode(first.error_code), first.error_message)
        )


def _warn_not_created(names: list[str], error: KafkaError) -> None:
    """Logs a single warning for all the topics that could not be created, because clients retry often."""
    shown = ", ".join(names[:_NAMES_IN_A_LINE]) + (" …" if len(names) > _NAMES_IN_A_LINE else "")
    advice = ""
    # Kafka has the same error code if all brokers are fenced, as during a shutdown. No factor helps then.
    if error.code == ErrorCode.INVALID_REPLICATION_FACTOR and "currently fenced" not in str(error):
        from pykbroker.broker.controller_link.internal_replicas import FACTOR_SETTINGS

        advice = f" Lower {FACTOR_SETTINGS.get(names[0], 'default.replication.factor')}, or start more brokers"
    LOG.warning("Topics not created: %s: %s%s", shown, error, advice)


def create_topics_context(ctx: RequestContext) -> RequestContext:
    """Returns a CreateTopics context with the same client and principal as `ctx`."""
    return RequestContext(
        ApiKey.CREATE_TOPICS,
        API_TABLE[ApiKey.CREATE_TOPICS].max_version,
        ctx.correlation_id,
        ctx.client_id,
        ctx.listener_name,
        ctx.security_protocol,
        ctx.principal,
        ctx.client_host,
        ctx.client_port,
        ctx.local_host,
        ctx.local_port,
        ctx.received_at,
    )


def creatable_topic(name: str, config: BrokerConfig, *, shares_settings: bool = False) -> CreatableTopic:
    """Returns a CreatableTopic with the default size, or with the special settings of an internal topic."""
    from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig

    partitions, factor, configs = _settings(name, config, shares_settings)
    entries = [CreatableTopicConfig(name=key, value=value) for key, value in configs.items()]
    return CreatableTopic(name=name, num_partitions=partitions, replication_factor=factor, configs=entries)


def _settings(name: str, config: BrokerConfig, shares_settings: bool) -> tuple[int, int, dict[str, str]]:
    """Returns (partitions, replication factor, configs) for the topic."""
    if name == GROUP_METADATA_TOPIC:
        configs = {
            "cleanup.policy": "compact",
            "compression.type": "producer",
            "segment.bytes": _segment_bytes(config.offsets_topic_segment_bytes),
        }
        return config.offsets_topic_num_partitions, config.offsets_topic_replication_factor, configs
    if name == TRANSACTION_STATE_TOPIC:
        configs = {
            "cleanup.policy": "compact",
            "compression.type": "uncompressed",
            "min.insync.replicas": str(_transaction_min_isr(config)),
            "segment.bytes": _segment_bytes(config.transaction_state_log_segment_bytes),
            "unclean.leader.election.enable": "false",
        }
        return config.transaction_state_log_num_partitions, config.transaction_state_log_replication_factor, configs
    if name == SHARE_GROUP_STATE_TOPIC:
        configs = {
            "cleanup.policy": "delete",
            "compression.type": "producer",
            "min.insync.replicas": str(config.share_coordinator_state_topic_min_isr),
            "retention.ms": "-1",
            "segment.bytes": _segment_bytes(config.share_coordinator_state_topic_segment_bytes),
        }
        partitions = config.share_coordinator_state_topic_num_partitions
        return partitions, config.share_coordinator_state_topic_replication_factor, configs
    return *topic_defaults(config, shares_settings=shares_settings), {}


def topic_defaults(config: BrokerConfig, *, shares_settings: bool) -> tuple[int, int]:
    """Returns the partitions and replicas to request for a new topic. The controller replaces -1 with its default."""
    partitions, factor = config.num_partitions, config.default_replication_factor
    if shares_settings:  # the controller knows whether the factor must follow the number of brokers
        return partitions, -1
    release = config.release
    if release is not None and (release.is_zookeeper_mode or "broker_topic_defaults" in release.behaviours):
        return partitions, factor
    return (
        partitions if config.is_set("num.partitions") else -1,
        factor if config.is_set("default.replication.factor") else -1,
    )


def _transaction_min_isr(config: BrokerConfig) -> int:
    """Returns Kafka's default instead of ours where it makes an old release fail: with only the factor set to 1."""
    is_default = not config.is_set("transaction.state.log.min.isr")
    has_one_replica = config.transaction_state_log_replication_factor == 1
    is_old = config.release is not None and "old_min_isr" in config.release.behaviours
    if is_old and is_default and has_one_replica and config.is_set("transaction.state.log.replication.factor"):
        return KAFKAS_MIN_ISR
    return config.transaction_state_log_min_isr


def _segment_bytes(size: int) -> str:
    """Returns `size` as a segment.bytes value, raised to the minimum if necessary.

    A config written for Kafka before 4.0 may set a smaller size. If that size were used, the controller would reject
    the internal topic, and no consumer group could work.
    """
    return str(max(size, _MIN_SEGMENT_BYTES))
