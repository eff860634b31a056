"""The broker services that handlers use, with a controller and a real metadata log, but no network."""

import random
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.controller.activation import controller_registration
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.controller_link.auto_topic_creation import AutoTopicCreation, InternalTopic
from pykbroker.broker.controller_link.lifecycle_loop import LifecycleLoop
from pykbroker.broker.controller_link.local import LocalControllerLink
from pykbroker.broker.controller_link.streams_topics_loop import StreamsTopicCreation
from pykbroker.broker.coordinator.elections import Elections
from pykbroker.broker.coordinator.group.service import OFFSETS_TOPIC, GroupCoordinatorService
from pykbroker.broker.coordinator.group.share.service import ShareGroupService
from pykbroker.broker.coordinator.share.persister_loop import StatePersister
from pykbroker.broker.coordinator.share.service import ShareCoordinatorService
from pykbroker.broker.coordinator.transaction.marker_writer import MarkerWriter
from pykbroker.broker.coordinator.transaction.service import TransactionCoordinatorService
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.metadata.topic_names import SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.broker.raft.opening import open_metadata_log
from pykbroker.broker.replica.fetch.fetch_session import FetchSessionCache
from pykbroker.broker.replica.list_offsets import latest_offset
from pykbroker.broker.replica.producer_ids import ProducerIdManager
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.broker.request import RequestContext
from pykbroker.broker.security.authorizer import make_authorizer
from pykbroker.broker.share.dead_letters.dead_letter_loop import dead_letter_queue
from pykbroker.broker.share.group_limits import GroupLimits
from pykbroker.broker.share.share_partition_manager import SharePartitionManager
from pykbroker.broker.share.share_session import ShareSessionCache
from pykbroker.clock import ManualClock
from pykbroker.ids import Endpoint, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest
from tests.support.memory_replicas import NODE_ID, UnsyncedFiles


class MemoryCluster:
    """Implements request.Services. Node 1 is unfenced, and the controller's records are published immediately."""

    def __init__(self, folder: Path, **settings: str) -> None:
        """Builds the services. `settings` are broker configs with underscores for dots."""
        self.clock = ManualClock()
        self.config = BrokerConfig({name.replace("_", "."): value for name, value in settings.items()})
        self.node_id = NODE_ID
        self.is_stopping = False
        self.logs = LogManager([str(folder / "data")], clock=self.clock, files=UnsyncedFiles())
        self.cluster_id = self.logs.open(node_id=NODE_ID, cluster_id=None, new_cluster_id=lambda: str(Uuid.random()))
        self._publisher = MetadataPublisher(self.cluster_id)
        self._lifecycles: dict[int, LifecycleLoop] = {}
        self.dynamic_config = DynamicBrokerConfig(self.config, NODE_ID)
        has_authorizer = bool(self.config.authorizer_class_name)
        self.authorizer = make_authorizer(self.config, lambda: self.image.acls) if has_authorizer else None
        self._publisher.subscribe(self.dynamic_config)
        self._controller = self._new_controller()
        self._controller.start()
        self.controller = LocalControllerLink(self._controller, NODE_ID)
        self.topic_creation = AutoTopicCreation(self.controller, self.config)
        self.producer_ids = ProducerIdManager(self.controller)
        self.fetch_sessions = FetchSessionCache(1000, self.clock, seed=1)
        config_for = self.dynamic_config.log_config
        self.logs.load(config_for)
        self.replicas = ReplicaManager(node_id=NODE_ID, logs=self.logs, clock=self.clock, config_for=config_for)
        self.groups = GroupCoordinatorService(
            self.config,
            self.clock,
            self.replicas,
            lambda: self._partitions_of(OFFSETS_TOPIC),
            image=lambda: self.image,
            authorizer=self.authorizer,
        )
        self.transactions = TransactionCoordinatorService(
            self.config,
            self.clock,
            self.replicas,
            MarkerWriter(self.replicas, self.groups),
            producer_ids=lambda: self.producer_ids,
            partitions=lambda: self._partitions_of(TRANSACTION_STATE_TOPIC),
            transaction_version=lambda: 2,
        )
        self.share_coordinator = ShareCoordinatorService(
            self.config,
            self.clock,
            self.replicas,
            partitions=lambda: self._partitions_of(SHARE_GROUP_STATE_TOPIC),
            image=lambda: self.image,
        )
        self.persister = StatePersister(self.share_coordinator, InternalTopic(SHARE_GROUP_STATE_TOPIC, self))
        # Background jobs of share group requests. GroupAsker runs them after each request.
        self.jobs: list[Callable[[], Awaitable[None]]] = []
        self.share_groups = ShareGroupService(
            self.groups,
            self.persister,
            lambda: self.image,
            lambda tp: latest_offset(self.replicas.partition(tp)),
            soon=self.jobs.append,
        )
        self.streams_topics = StreamsTopicCreation(self.controller, self.clock, self.config.request_timeout_ms)
        self.share_partitions = SharePartitionManager(
            replicas=self.replicas,
            persister=self.persister,
            clock=self.clock,
            limits=GroupLimits(lambda: self.config, lambda: self.image),
            sessions=ShareSessionCache(self.config.group_share_max_share_sessions),
            dead_letters=lambda: self.dead_letters,
        )
        self.dead_letters = dead_letter_queue(self)
        self.add_broker(NODE_ID)
        self._publisher.subscribe(self.replicas)
        self._publisher.subscribe(Elections(OFFSETS_TOPIC, self.groups, NODE_ID))
        self._publisher.subscribe(Elections(TRANSACTION_STATE_TOPIC, self.transactions, NODE_ID))
        self._publisher.subscribe(Elections(SHARE_GROUP_STATE_TOPIC, self.share_coordinator, NODE_ID))
        self._publisher.subscribe(self.share_partitions)

    def release_share_sessions(self, connection: object) -> None:
        self.share_partitions.disconnected(connection)

    def _new_controller(self) -> Controller:
        folder = self.logs.directories[0].path
        return Controller(
            node_id=NODE_ID,
            cluster_id=self.cluster_id,
            config=self.config,
            clock=self.clock,
            log=open_metadata_log(folder, files=self.logs.files, clock=self.clock, config=self.config),
            publisher=self._publisher,
            directory_id=self.logs.directories[0].id,
            rng=random.Random(1),
            authorizer=self.authorizer,
        )

    @property
    def image(self) -> MetadataImage:
        return self._publisher.image

    def _partitions_of(self, name: str) -> int | None:
        topic = self.image.topics.get(name)
        return None if topic is None else len(topic.partitions)

    def has_fault(self, api_key: int) -> bool:
        return False

    def endpoint_for(self, ctx: RequestContext, node_id: int) -> tuple[str, int]:
        return f"broker-{node_id}", 9092

    # Other brokers, which exist only in the metadata

    def add_broker(
        self,
        node_id: int,
        *,
        rack: str | None = None,
        listeners: Sequence[str] = ("PLAINTEXT",),
        directories: Sequence[Uuid] | None = None,
        fenced: bool = False,
    ) -> None:
        lifecycle = self._lifecycles[node_id] = LifecycleLoop(
            link=self.controller,
            config=self.config,
            image=lambda: self.image,
            node_id=node_id,
            cluster_id=self.cluster_id,
            incarnation_id=Uuid.random(),
            directory_ids=self._directories(node_id, directories),
            endpoints=[Endpoint(name, "PLAINTEXT", f"broker-{node_id}", 9092) for name in listeners],
            rack=rack,
        )
        trio.run(lifecycle.register)
        if not fenced:
            trio.run(lifecycle.unfence)

    def _directories(self, node_id: int, directories: Sequence[Uuid] | None) -> Sequence[Uuid]:
        if directories is not None:
            return directories
        return self.logs.directory_ids if node_id == NODE_ID else [Uuid.random()]

    def heartbeat(self, node_id: int, **fields: object) -> None:
        """Sends one broker heartbeat with `fields` such as want_fence, want_shut_down or offline_log_dirs."""
        request = BrokerHeartbeatRequest(
            **{
                "broker_id": node_id,
                "broker_epoch": self._lifecycles[node_id].broker_epoch,
                "current_metadata_offset": self.image.offset,
                **fields,
            }
        )
        trio.run(self.controller.call, ApiKey.BROKER_HEARTBEAT, request)

    def add_controller(self, node_id: int) -> None:
        """Registers a controller in the metadata log."""
        record = controller_registration(node_id, Uuid.random(), [], {})
        trio.run(self._controller.execute, lambda _image: ControllerResult([record], None))

    def close(self) -> None:
        self._controller.close()
        self.logs.release()
