"""The components that a broker creates on first use, because neither its start nor the first record needs them."""

from collections.abc import Callable
from functools import cached_property
from importlib import import_module
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.controller_link.auto_topic_creation import InternalTopic
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC

if TYPE_CHECKING:
    from pykbroker.broker.controller_link.streams_topics_loop import StreamsTopicCreation
    from pykbroker.broker.coordinator.other_brokers_loop import OtherBrokers
    from pykbroker.broker.coordinator.services_loop import CoordinatorServices
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import Steps
    from pykbroker.broker.node.shared_server import SharedServer
    from pykbroker.broker.replica.fetch.fetch_session import FetchSessionCache
    from pykbroker.broker.replica.producer_ids import ProducerIdManager
    from pykbroker.broker.services import Services
    from pykbroker.broker.share.share_services_loop import ShareServices
    from pykbroker.broker.telemetry.client_metrics_manager import ClientMetricsManager
    from pykbroker.ids import Endpoint


class OnDemand:
    """Creates a component when a request or the metadata needs it, and starts its task in `nursery`.

    The broker sets `nursery` before it follows the metadata or serves requests.
    """

    def __init__(
        self, broker: Services, shared: SharedServer, endpoint_of: Callable[[int], Endpoint | None]
    ) -> None:
        """`endpoint_of` returns another broker's inter-broker endpoint, or None if that broker cannot be reached."""
        self._broker = broker
        self._shared = shared
        self._endpoint_of = endpoint_of
        self.coordinators = Coordinators(self._create_coordinators)
        self.has_peers = False  # true once a second broker has registered
        self.nursery: trio.Nursery
        self._shares: ShareServices | None = None
        self._client_metrics: ClientMetricsManager | None = None
        self._others: OtherBrokers | None = None
        self._has_checked_strays = False

    def _create_coordinators(self) -> CoordinatorServices:
        from pykbroker.broker.coordinator.services_loop import CoordinatorServices

        return CoordinatorServices(self._broker, self._shared.config, lambda: self.producer_ids, self._other_brokers)

    @cached_property
    def fetch_sessions(self) -> FetchSessionCache:
        from pykbroker.broker.replica.fetch.fetch_session import FetchSessionCache

        return FetchSessionCache(self._shared.config.max_incremental_fetch_session_cache_slots, self._broker.clock)

    @cached_property
    def producer_ids(self) -> ProducerIdManager:
        from pykbroker.broker.replica.producer_ids import ProducerIdManager

        return ProducerIdManager(self._broker.controller)

    @cached_property
    def streams_topics(self) -> StreamsTopicCreation:
        from pykbroker.broker.controller_link.streams_topics_loop import StreamsTopicCreation

        broker = self._broker
        creation = StreamsTopicCreation(broker.controller, broker.clock, self._shared.config.request_timeout_ms)
        self.nursery.start_soon(creation.run, name="internal topics of streams groups")
        return creation

    @property
    def client_metrics(self) -> ClientMetricsManager:
        """The client telemetry manager (KIP-714)."""
        if self._client_metrics is None:
            from pykbroker.broker.telemetry.client_metrics_manager import ClientMetricsManager

            broker = self._broker
            self._client_metrics = ClientMetricsManager(
                lambda: broker.image.configs.client_metrics_subscriptions, broker.config.telemetry_max_bytes
            )
        return self._client_metrics

    @property
    def shares(self) -> ShareServices:
        """The services of share groups."""
        if self._shares is None:
            from pykbroker.broker.share.share_services_loop import ShareServices

            broker = self._broker
            self._shares = ShareServices(broker, InternalTopic(SHARE_GROUP_STATE_TOPIC, broker), self._other_brokers)
            self._shares.follow(self._shared.publisher)
            self.nursery.start_soon(self._shares.run, name="share groups")
        return self._shares

    def _other_brokers(self) -> OtherBrokers:
        """Returns the sender of coordinator requests to other brokers."""
        if self._others is None:
            from pykbroker.broker.coordinator.other_brokers_loop import OtherBrokers

            shared = self._shared
            timeout = shared.config.request_timeout_ms / 1000
            self._others = OtherBrokers(shared.node_id, self._endpoint_of, shared.connect, timeout, self.nursery)
            shared.publisher.subscribe(self._others)
        return self._others

    def start_needed(self, image: MetadataImage) -> Steps:
        """Starts the components that a second broker, the share state topic or stray partitions need."""
        logs, own = self._shared.logs, image.brokers.get(self._shared.node_id)
        if (logs.has_old_strays or logs.has_new_strays) and not self._has_checked_strays and own and not own.fenced:
            from pykbroker.broker.node.stray_partitions import log_strays

            self._has_checked_strays = True
            self.nursery.start_soon(log_strays, self._broker, self._shared.publisher, name="stray partitions")
        if not self.has_peers and len(image.brokers) > 1:
            from pykbroker.broker.controller_link.internal_replicas_loop import InternalReplicasLoop

            self.has_peers, loop = True, InternalReplicasLoop(self._broker)
            self._shared.publisher.subscribe(loop)
            self.nursery.start_soon(loop.run, name="replicas of internal topics")
        if self._shares is None and SHARE_GROUP_STATE_TOPIC in image.topics:
            yield _import_share_services
            _ = self.shares

    def on_disconnect(self, connection: object) -> None:
        """Reports a closed connection to the groups, and releases its share sessions and its telemetry state."""
        self.coordinators.disconnected(connection)
        if self._shares is not None:
            self._shares.partitions.disconnected(connection)
        if self._client_metrics is not None:
            self._client_metrics.disconnected(connection)

    def close(self) -> None:
        """Closes the coordinators and the share partitions, if they exist."""
        self.coordinators.close()
        if self._shares is not None:
            self._shares.partitions.close()


class Coordinators:
    """Creates the group and transaction coordinators when a request needs one, or when one of their topics exists."""

    def __init__(self, create: Callable[[], CoordinatorServices]) -> None:
        self._create = create
        self._services: CoordinatorServices | None = None
        self._created = trio.Event()

    @property
    def services(self) -> CoordinatorServices:
        if self._services is None:
            self._services = self._create()
            self._created.set()
        return self._services

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        if self._services is None:
            if GROUP_METADATA_TOPIC not in image.topics and TRANSACTION_STATE_TOPIC not in image.topics:
                return
            yield _import_coordinators
        yield from self.services.on_metadata_update(delta, image)

    async def run(self) -> None:
        """Runs until cancelled."""
        await self._created.wait()
        await self.services.run()

    def disconnected(self, connection: object) -> None:
        if self._services is not None:
            self._services.disconnected(connection)

    def close(self) -> None:
        """Unloads all shards, so that clients look for another coordinator."""
        if self._services is not None:
            self._services.close()


def _import_coordinators() -> None:
    import_module("pykbroker.broker.coordinator.services_loop")


def _import_share_services() -> None:
    import_module("pykbroker.broker.share.share_services_loop")
