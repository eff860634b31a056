"""Services, the interface through which request handlers use the broker, and the interfaces of some of its parts."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import TYPE_CHECKING, Protocol

from pykbroker.clock import Clock

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.config.dynamic import DynamicBrokerConfig
    from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
    from pykbroker.broker.coordinator.group.share.service import ShareGroupService
    from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredInternalTopic
    from pykbroker.broker.coordinator.share.service import ShareCoordinatorService
    from pykbroker.broker.coordinator.transaction.service import TransactionCoordinatorService
    from pykbroker.broker.log.log_manager import LogManager
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.raft.quorum.quorum_view import QuorumView
    from pykbroker.broker.replica.fetch.fetch_session import FetchSessionCache
    from pykbroker.broker.replica.replica_manager import ReplicaManager
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.broker.share.share_partition_manager import SharePartitionManager
    from pykbroker.broker.telemetry.client_metrics_manager import ClientMetricsManager
    from pykbroker.protocol.message import Message


class ControllerLink(Protocol):
    """A broker's interface to its controller, whether in the same process (controller_link/local.py) or remote.

    Await `known` before responding to a client, so that the client's next request sees its own metadata change.
    Await `directories_reported` before forwarding a request that may place replicas.
    """

    known: Callable[[], Awaitable[None]]
    directories_reported: Callable[[], Awaitable[None]]

    @property
    def controller_versions(self) -> Mapping[int, tuple[int, int]] | None:
        """A remote controller's (min, max) version of each API. None if it is in-process or not known yet."""

    @property
    def kraft_version(self) -> int:
        """The last known kraft.version of the controller quorum: 0 for static voters, 1 for dynamic voters."""

    def quorum_view(self) -> QuorumView | None:
        """Returns the health of the controller quorum, or None if this process runs its only voter."""

    async def forward(self, ctx: RequestContext, request: Message) -> Message:
        """Forwards a client's request to the controller and returns the response. Raises KafkaError."""

    async def allocate_producer_ids(self) -> tuple[int, int]:
        """Allocates a block of producer ids and returns (first id, count). Raises KafkaError."""

    async def call(self, api_key: int, request: Message) -> Message:
        """Sends one of the broker's own requests: BrokerHeartbeat, AlterPartition or AssignReplicasToDirs.

        Raises KafkaError with the response's top-level error, or with REQUEST_TIMED_OUT if no controller responds.
        """


class TopicCreation(Protocol):
    """Auto-creates the topics that clients request, and internal topics on first use (AutoTopicCreationManager)."""

    async def create(self, ctx: RequestContext, names: Iterable[str]) -> Collection[str]:
        """Creates the topics and waits until each is in Services.image or has failed. Skips invalid names.

        Returns the names that collide with the name of another topic.
        """

    def is_creating(self, name: str) -> bool:
        """Returns whether a call of `create` for the topic has not returned yet."""


class StreamsTopics(Protocol):
    """Creates the internal topics of streams groups in the background (AutoTopicCreationManager)."""

    def create(self, ctx: RequestContext, topics: Mapping[str, ConfiguredInternalTopic], remember_ms: int) -> None:
        """Starts creating the topics. Skips those being created, and those that failed in the last `remember_ms`."""

    def errors(self, names: Iterable[str]) -> dict[str, str]:
        """Returns the error message for each of the topics whose creation failed recently."""


class ProducerIds(Protocol):
    """Allocates producer ids from blocks that the controller grants (RPCProducerIdManager)."""

    @property
    def block_end(self) -> int:
        """The id after the current block, or -1 before the first block."""

    async def next(self) -> int:
        """Returns an unused producer id. Raises KafkaError."""


class Services(Protocol):
    """The interface through which request handlers use the broker."""

    @property
    def config(self) -> BrokerConfig: ...
    @property
    def dynamic_config(self) -> DynamicBrokerConfig:
        """The source of `config` and of the topic and group configs."""

    @property
    def clock(self) -> Clock: ...
    @property
    def node_id(self) -> int: ...
    @property
    def cluster_id(self) -> str: ...
    @property
    def is_stopping(self) -> bool: ...
    @property
    def starts_with_all_brokers(self) -> bool:
        """Whether `--brokers N` or a kit runs this broker, and so starts all brokers of the cluster together."""

    def restored_ms(self) -> int | None:
        """Returns the time at which the data was restored from a snapshot, or None if it never was."""

    @property
    def image(self) -> MetadataImage:
        """The current metadata image. It is immutable, so read it once per request for a consistent view."""

    @property
    def authorizer(self) -> StandardAuthorizer | None:
        """The authorizer, or None if everything is allowed. Handlers use it through handlers/authorization.py."""

    @property
    def replicas(self) -> ReplicaManager: ...
    @property
    def groups(self) -> GroupCoordinatorService: ...
    @property
    def transactions(self) -> TransactionCoordinatorService: ...
    @property
    def share_groups(self) -> ShareGroupService: ...
    @property
    def share_coordinator(self) -> ShareCoordinatorService:
        """The share coordinator, for the handlers of share group state requests."""

    @property
    def controller(self) -> ControllerLink: ...
    @property
    def logs(self) -> LogManager: ...
    @property
    def fetch_sessions(self) -> FetchSessionCache: ...
    @property
    def share_partitions(self) -> SharePartitionManager: ...
    @property
    def client_metrics(self) -> ClientMetricsManager: ...
    @property
    def producer_ids(self) -> ProducerIds: ...
    @property
    def topic_creation(self) -> TopicCreation: ...
    @property
    def streams_topics(self) -> StreamsTopics: ...

    @property
    def has_fault(self) -> Callable[[int], bool]:
        """A function that returns whether an injected fault may apply to the requests with an API key."""

    def endpoint_for(self, ctx: RequestContext, node_id: int) -> tuple[str, int]:
        """Returns the host and port to advertise to this client for a node, on the listener of the request.

        Without advertised.listeners, this is the address that the client connected to. Raises KafkaError
        (BROKER_NOT_AVAILABLE) if the node has no such endpoint.
        """
