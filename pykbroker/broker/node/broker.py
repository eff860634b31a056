"""A broker: creates its components, runs their tasks, and starts and stops them in order. Kafka: BrokerServer.

system nursery       the embedded controller or the metadata observer   stops last
    data nursery     coordinators, heartbeats, log housekeeping
        SocketServer listeners and connections                          stops first
"""

import os
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from functools import cached_property, partial
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.directories import log_directories
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.config.known_names import CREATE_TOPICS
from pykbroker.broker.config.listeners import WILDCARDS
from pykbroker.broker.config.validation.validate import client_listeners
from pykbroker.broker.controller_link.auto_topic_creation import AutoTopicCreation
from pykbroker.broker.controller_link.lifecycle_loop import LifecycleLoop
from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.served import ALL_APIS
from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.log.cleaner.cleaner_loop import CleanerLoop
from pykbroker.broker.log.directory.log_dir import LAST_START, RESTORED, LogDirError, is_ephemeral
from pykbroker.broker.log.flush_loop import flush_overdue
from pykbroker.broker.log.housekeeping_loop import Housekeeping
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.metadata.publisher_loop import PublisherLoop
from pykbroker.broker.network.ip_overrides import by_address
from pykbroker.broker.network.listener import Address
from pykbroker.broker.network.socket_server import BoundListener, SocketServer
from pykbroker.broker.node.broker_endpoints import BrokerEndpoints
from pykbroker.broker.node.metadata_source import MetadataSource, metadata_source
from pykbroker.broker.node.on_demand import OnDemand
from pykbroker.broker.node.reconfiguring import Reconfigurer
from pykbroker.broker.node.shared_server import CANNOT_START, SharedServer, as_start_error, logins
from pykbroker.broker.node.shared_server import BrokerFailure as BrokerFailure
from pykbroker.broker.node.shared_server import StartError as StartError
from pykbroker.broker.replica.directory_loop import DirectoryLoop
from pykbroker.broker.replica.partition import OldMinIsr
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.clock import Clock, SystemClock
from pykbroker.errors import KafkaError
from pykbroker.events.journal import JOURNAL
from pykbroker.ids import DIRECTORY_UNASSIGNED, Endpoint, TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.workbench.capture.tap import Tap
from pykbroker.workbench.diagnostics.why_loop import Why

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.controller_link.streams_topics_loop import StreamsTopicCreation
    from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
    from pykbroker.broker.coordinator.group.share.service import ShareGroupService
    from pykbroker.broker.coordinator.share.service import ShareCoordinatorService
    from pykbroker.broker.coordinator.transaction.service import TransactionCoordinatorService
    from pykbroker.broker.log.files import Files
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import Steps, Subscriber
    from pykbroker.broker.node.restored.start import RestoredStart
    from pykbroker.broker.replica.fetch.fetch_session import FetchSessionCache
    from pykbroker.broker.replica.producer_ids import ProducerIdManager
    from pykbroker.broker.replica.replication import Replication, ReplicationSettings
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.security.sasl.listener import SaslSettings
    from pykbroker.broker.services import ControllerLink
    from pykbroker.broker.share.share_partition_manager import SharePartitionManager
    from pykbroker.broker.telemetry.client_metrics_manager import ClientMetricsManager

LOG = get_logger("pykbroker.broker")
DRAIN_TIMEOUT = 5.0  # seconds in which requests in progress may finish when the broker stops


class Broker:
    """Implements services.Services. Call run() once, and stop() from another task on the same event loop."""

    def __init__(
        self,
        config: BrokerConfig,
        clock: Clock | None = None,
        connect: Connect | None = None,
        files: Files | None = None,
        *,
        starts_with_all_brokers: bool = False,
        is_checked: bool = False,
    ) -> None:
        """`connect` reaches other nodes (default: TCP). `files` is the file system (default: the machine's).

        `is_checked` means that the caller has run check_directories(), or has made a new directory.
        """
        self.clock: Clock = clock or SystemClock()
        self.node_id = config.node_id
        self.starts_with_all_brokers = starts_with_all_brokers
        self.is_serving = False
        self._static = config
        self._is_checked = is_checked
        self._stop = trio.Event()
        self.wait_until_stopping = self._stop.wait
        self._shutdown_scope = trio.CancelScope()
        self._failure: str | None = None
        self._late_failure: str | None = None  # unlike `_failure`, it does not cut the shutdown short
        self._starting = trio.CancelScope()
        self._lifecycle: LifecycleLoop | None = None
        self._bound: list[BoundListener] = []
        self._logins: dict[str, SaslSettings] = {}  # SASL settings by listener name
        self._endpoints = BrokerEndpoints(config)
        self._restored = restored = _restored_start(config, self.clock)
        self.logs = LogManager(
            log_directories(config),
            clock=restored.clock if restored else self.clock,
            files=files,
            producer_id_expiration_ms=config.producer_id_expiration_ms,
        )
        self._shared = SharedServer(config, self.clock, self.logs, connect)
        self._shared.fail = self._fail
        self.authorizer = self._shared.authorizer
        self.postpone_requests = self._shared.postpone_requests
        self.dispatcher = Dispatcher(self, ALL_APIS, config.unstable_api_versions_enable, release=config.release)
        self.why = Why(self, self.endpoint_of, lambda *address: self.connect(*address))
        self.tap = Tap(self.dispatcher, self.why.sampler)
        self.has_fault: Callable[[int], bool] = lambda _: False  # replaced when faults become possible
        self.on_logs_loaded: Callable[[Broker], None] = lambda _: None  # is called before retention begins
        self._source: MetadataSource
        self.dynamic_config = DynamicBrokerConfig(config, self.node_id)
        self.replicas = ReplicaManager(
            node_id=self.node_id, logs=self.logs, clock=self.clock, config_for=self.dynamic_config.log_config
        )
        if config.release is not None and "old_min_isr" in config.release.behaviours:
            from pykbroker.broker.controller_link.internal_replicas import is_our_count

            self.replicas.old_min_isr = OldMinIsr(partial(is_our_count, self))
        self.replicas.replication_settings = self._replication_settings
        self.replicas.on_replication = self._start_replication
        self.logs.on_directory_failure = self._on_directory_failure
        self.logs.on_full_disk = self.why.journal.note  # A kit's own write runs outside the broker's context.
        self.cleaner = restored.cleaner(self) if restored else CleanerLoop(self.logs, lambda: self.config)
        self._reconfigurer = Reconfigurer(
            self.dynamic_config, self._shared, self.replicas, self.cleaner, self._on_cordon_change
        )
        self.move_quota = self._reconfigurer.move_quota
        self._on_demand = OnDemand(self, self._shared, self.endpoint_of)
        self._data: trio.Nursery
        self.topic_creation: AutoTopicCreation
        self._publishing: PublisherLoop
        self.socket_server: SocketServer

    # The interface for request handlers (services.Services)

    @property
    def config(self) -> BrokerConfig:
        return self.dynamic_config.current

    @property
    def image(self) -> MetadataImage:
        return self._shared.publisher.image

    @property
    def cluster_id(self) -> str:
        return self._shared.cluster_id

    def restored_ms(self) -> int | None:
        restore = self._restored and self._restored.clock.restore
        return restore.time_ms if restore else None

    @property
    def controller(self) -> ControllerLink:
        return self._source.link

    @property
    def connect(self) -> Connect:
        return self._shared.connect

    def endpoint_for(self, ctx: RequestContext, node_id: int) -> tuple[str, int]:
        return self._endpoints.for_client(ctx, node_id, self.image.brokers.get(node_id), self._on_demand.has_peers)

    # Components that are created on first use, so that the broker starts faster

    @cached_property
    def groups(self) -> GroupCoordinatorService:
        return self._on_demand.coordinators.services.groups

    @cached_property
    def transactions(self) -> TransactionCoordinatorService:
        return self._on_demand.coordinators.services.transactions

    @cached_property
    def fetch_sessions(self) -> FetchSessionCache:
        return self._on_demand.fetch_sessions

    @cached_property
    def producer_ids(self) -> ProducerIdManager:
        return self._on_demand.producer_ids

    @property
    def streams_topics(self) -> StreamsTopicCreation:
        return self._on_demand.streams_topics

    @property
    def client_metrics(self) -> ClientMetricsManager:
        return self._on_demand.client_metrics

    @property
    def share_groups(self) -> ShareGroupService:
        return self._on_demand.shares.groups

    @property
    def share_coordinator(self) -> ShareCoordinatorService:
        return self._on_demand.shares.coordinator

    @property
    def share_partitions(self) -> SharePartitionManager:
        return self._on_demand.shares.partitions

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        """Applies the client quotas, and starts the components that a second broker or the share state topic needs."""
        self.dispatcher.enforce(self._shared.quotas())
        yield from self._on_demand.start_needed(image)

    # Other brokers

    def endpoint_of(self, broker_id: int) -> Endpoint | None:
        """Returns a broker's inter-broker endpoint, or None if the broker is unknown or fenced."""
        broker = self.image.brokers.get(broker_id)
        return None if broker is None or broker.fenced else self._endpoints.for_peer(broker)

    def _replication_settings(self) -> ReplicationSettings:
        from pykbroker.broker.replica.replication import settings_of

        return settings_of(self.config, self.dynamic_config.broker_quota)

    def _start_replication(self, replication: Replication) -> None:
        """Starts the replication task. Called for the first partition that has replicas on other brokers."""
        from pykbroker.broker.replica.replication_loop import ReplicationLoop

        def where(broker_id: int) -> Endpoint | None:
            broker = self.image.brokers.get(broker_id)
            return None if broker is None else self._endpoints.for_peer(broker)

        loop = ReplicationLoop(self.replicas, replication, self.controller, where, self.connect)
        self._data.start_soon(loop.run, name="replication")

    def _assigned_directory(self, tp: TopicPartition) -> Uuid:
        partition = self.image.topics.partition(*tp)
        return DIRECTORY_UNASSIGNED if partition is None else partition.directory(self.node_id)

    def follow_metadata(self, subscriber: Subscriber) -> None:
        """Subscribes to metadata updates. The subscriber is called after the broker's own components."""
        self._shared.publisher.subscribe(subscriber)

    # Start and stop

    @property
    def is_stopping(self) -> bool:
        return self._stop.is_set()

    @property
    def stop_delay(self) -> float:
        """The most seconds for which this broker keeps serving after stop(), so that the other brokers stop first."""
        if self.starts_with_all_brokers or not self._on_demand.has_peers:
            return 0.0
        from pykbroker.broker.controller_link.stop_order_loop import BROKER_WAIT, first_holder

        return BROKER_WAIT if first_holder(self.image, self.controller.quorum_view()) == self.node_id else 0.0

    def stop(self) -> None:
        """Starts a graceful shutdown, after which run() returns."""
        self._stop.set()

    def abandon(self) -> None:
        """Stops the broker like stop(), but skips the controlled shutdown with the controller."""
        self._stop.set()
        self._shutdown_scope.cancel()

    def _fail(self, reason: str) -> None:
        """Stops the broker without a controlled shutdown, and makes run() raise BrokerFailure."""
        self._failure = self._failure or reason
        self._starting.cancel()
        self._shutdown_scope.cancel()  # stop waiting for the controller, if a controlled shutdown has begun
        self._stop.set()

    def _on_directory_failure(self, path: str) -> None:
        self.replicas.on_directory_failure(path)
        if self.is_stopping and self.dynamic_config.has_persistent_data:
            self._late_failure = f"the data directory {path} has failed during the shutdown"
        if self._lifecycle is None:
            return  # ignore the failure while another thread is loading or closing the logs
        failed = [directory.id for directory in self.logs.directories if directory.path == path]
        if path == self._shared.metadata_directory.path:
            self._fail(f"the directory of the metadata log, {path}, has failed")
        elif not self.logs.directory_ids:
            self._fail(f"all log directories have failed, the last one was {path}")
        else:
            self._lifecycle.directory_failed(failed[0])

    def _on_cordon_change(self) -> None:
        """Notifies the controller immediately, instead of with the next periodic heartbeat."""
        if self._lifecycle is not None:
            self._lifecycle.directories_changed()

    async def run(self, on_ready: Callable[[str, int], None]) -> None:
        """Serves until stop(). Raises StartError, BrokerFailure. Any other exception is a bug."""
        if not self._is_checked:
            from pykbroker.broker.node.checks.directories import check_directories

            check_directories(self._static)
        self._source = await metadata_source(self._shared, self)
        with ExitStack() as opened:
            opened.callback(JOURNAL.reset, JOURNAL.set(self.why.journal))
            with as_start_error():
                self._open(opened)
            try:
                await self._run(on_ready)
            except BaseException:
                self.logs.close_files()  # a test process keeps running, so it must not leak the files
                raise
        if (failure := self._failure or self._late_failure) is not None:
            raise BrokerFailure(failure)

    def _check_for_missing_directory(self) -> None:
        """Raises StartError if the broker has only some of its registered directories, and lacks replicas.

        check_directories() cannot always see that, for example if the missing directory has the metadata log.
        """
        own, present = self.image.brokers.get(self.node_id), self.logs.directory_ids
        if own is not None and 0 < len(absent := set(own.directories).difference(present)) < len(own.directories):
            from pykbroker.broker.node.checks.missing_directory import describe_missing_directory

            if problem := describe_missing_directory(self._static, self.image, present, absent):
                raise StartError(problem)

    async def _load_logs(self) -> None:
        """Loads the logs in a thread, so that a signal can interrupt a long recovery. Raises LogDirError."""
        load = partial(self.logs.load, self.dynamic_config.log_config, self._assigned_directory)
        if self._shared.is_new and not self._shared.waits_for_disk:
            load()  # a newly formatted directory has no logs to recover, so no thread is needed
        else:
            await trio.to_thread.run_sync(load, abandon_on_cancel=True)
        if self.dynamic_config.has_persistent_data:
            await flush_overdue(list(self.logs.all()))
        directory = self._shared.metadata_directory.path
        for each in self.logs.directories:
            if each.path == directory and not each.is_online:
                raise LogDirError(f"the directory of the metadata log, {directory}, cannot be used: see above")
        if self.dynamic_config.has_persistent_data:
            self._warn_of_unclean_shutdown()
        if self._restored:
            self._restored.on_logs_loaded(self, self.dispatcher)
        self.on_logs_loaded(self)

    def _warn_of_unclean_shutdown(self) -> None:
        unclean = (directory for directory in self.logs.directories if directory.clean_epoch is None)
        logs = [log for directory in unclean if directory.is_online for log in self.logs.logs_in(directory)]
        if any(log.config.flush_messages > 1 for log in logs):
            LOG.warning(
                "The last shutdown was unclean. If the machine crashed or lost power, acknowledged records may be "
                "missing, half a transaction may be visible, and a group's offset may be beyond the end of its log. "
                "log.flush.interval.messages=1 prevents that, but slows every write"
            )
        elif logs:
            LOG.info("The last shutdown was unclean. The logs are recovered")

    def _open(self, opened: ExitStack) -> None:
        """Binds the listeners, then opens the log directories and the metadata log."""
        is_formatted = self.logs.known_cluster_id() is not None
        for endpoint in client_listeners(self._static):
            self._bound.append(BoundListener(endpoint, self._static, may_have_stored_keys=is_formatted))
            opened.callback(self._bound[-1].close)
            self._endpoints.correct_ephemeral_port(self._bound[-1].endpoint)
        self._logins = logins(self._static, client_listeners(self._static), lambda: self.image)
        by_address(self._static.max_connections_per_ip_overrides)  # fail early if a name does not resolve
        self._shared.open_directories(opened)
        if not self._shared.waits_for_disk or is_ephemeral(self.logs.directories[0].path):
            self.dynamic_config.has_persistent_data = False
        if self.authorizer is not None:
            self._shared.publisher.subscribe(self.authorizer)
        self._shared.publisher.subscribe(self.why)
        self._shared.publisher.subscribe(self.dynamic_config)
        self._source.open(opened)
        self._publishing = PublisherLoop(self._shared.publisher, self.clock)
        self.controller.known = self._publishing.known
        self.topic_creation = AutoTopicCreation(
            self.controller,
            self._static,
            self._publishing.settled,
            lambda: self.image.brokers.values(),
            shares_settings=self.starts_with_all_brokers,
        )

    async def _run(self, on_ready: Callable[[str, int], None]) -> None:
        rejection: Exception | None = None
        async with trio.open_nursery() as system:
            try:
                await self._source.start(system)
                self._check_for_missing_directory()
                self._reconfigurer.load_stored_keys(self._bound)
                await self._load_logs()
                lifecycle = self._lifecycle = self._make_lifecycle()
                await lifecycle.register()
            except (StartError, *CANNOT_START) as error:
                rejection = error
            else:
                await self._run_broker(lifecycle, on_ready)
                await self._source.hand_over()
            system.cancel_scope.cancel()
        if rejection is not None:
            text = rejection.message if isinstance(rejection, KafkaError) else None
            raise StartError(text or str(rejection)) from rejection
        self._source.close()

    async def _run_broker(self, lifecycle: LifecycleLoop, on_ready: Callable[[str, int], None]) -> None:
        """Runs the registered broker until shutdown, then closes its logs."""
        async with trio.open_nursery() as data:
            self._data = self._on_demand.nursery = data
            # Housekeeping must stop before logs.shutdown(), because both write checkpoint files.
            housekeeping = Housekeeping(self.logs, self._static, flushes_rolls=self.dynamic_config.has_persistent_data)
            data.start_soon(housekeeping.run, name="housekeeping")
            data.start_soon(self._shared.watch_metadata, name="metadata log watch")
            data.start_soon(self._on_demand.coordinators.run, name="coordinators")
            await data.start(self._publishing.run, name="metadata publisher")
            directories = DirectoryLoop(
                self.replicas.directories,
                self.controller,
                lambda: self.image,
                self.node_id,
                lambda: lifecycle.broker_epoch,
                self.move_quota,
            )
            with self._starting:
                await self._live(lifecycle.catch_up)
                await trio.lowlevel.checkpoint()  # if the broker has failed, stop here, before it becomes a leader
                self._follow_metadata()
                await self._publishing.settled()
                # Unfencing elects no replica that is assigned to an unknown directory, as after a disk was replaced.
                await data.start(directories.run, name="log directories")
                await self._live(lifecycle.unfence)
                await self._publishing.settled()  # apply any leadership that an embedded controller has just assigned
                await self._create_first_topics()
            data.start_soon(self._live, lifecycle.run, name="lifecycle")
            self.controller.directories_reported = lifecycle.directories_reported
            data.start_soon(lifecycle.watch_failures, name="failed log directories")
            data.start_soon(self.why.run, name="why")
            if self._static.log_cleaner_enable:
                data.start_soon(self.cleaner.run, name="log cleaner")
            await self._serve(lifecycle, on_ready)
            if self.dynamic_config.has_persistent_data and housekeeping.watch is not None:
                await housekeeping.watch.check(is_last=True)  # a recent loss must not look like a clean stop
            data.cancel_scope.cancel()
        self._lifecycle = None
        await trio.to_thread.run_sync(self.logs.shutdown, lifecycle.broker_epoch)

    async def _create_first_topics(self) -> None:
        if self._static.texts.get(CREATE_TOPICS):
            from pykbroker.broker.controller_link.first_topics import create_first_topics

            await create_first_topics(self)
            await self._publishing.settled()

    async def _live(self, part: Callable[[], Awaitable[None]]) -> None:
        """Runs a lifecycle step. Stops the broker on KafkaError, for example if another broker has taken its id."""
        try:
            await part()
        except KafkaError as error:
            self._fail(str(error.message or error))

    async def _serve(self, lifecycle: LifecycleLoop, on_ready: Callable[[str, int], None]) -> None:
        """Serves clients until stop(), then performs the controlled shutdown and drains the connections."""
        self.dispatcher.logins, self.dispatcher.on_close = self._logins, self._on_demand.on_disconnect

        def open_session(listener: str, protocol: str, address: Address) -> Session:
            client, local = (address.client_host, address.client_port), (address.local_host, address.local_port)
            return self.dispatcher.open_session(listener, protocol, client, local)

        server = SocketServer(self._bound, self.config, self.clock, open_session, lambda: self.image.client_quotas)
        self.socket_server = server
        self._reconfigurer.start(server, self._logins)
        async with trio.open_nursery() as clients:
            await clients.start(server.run, name="socket server")
            if self._restored:
                try:
                    await self._restored.finish(self._stop)
                except LogDirError as error:
                    self._fail(str(error))
            self.is_serving = True
            on_ready(*self._first_address())
            await self._stop.wait()
            await self.why.conclude()
            if self.config.controlled_shutdown_enable and self._failure is None:
                with self._shutdown_scope:
                    await (self._leave_last if self.stop_delay else self._leave)(lifecycle, trio.current_time())
            self._shared.publisher.close()
            self._on_demand.close()
            self.replicas.shut_down()
            server.stop(DRAIN_TIMEOUT)

    async def _leave(self, lifecycle: LifecycleLoop, stopped_at: float) -> None:
        self.replicas.begin_controlled_shutdown()
        await lifecycle.controlled_shutdown(stopped_at)
        await self._source.finish_shutdown()

    async def _leave_last(self, lifecycle: LifecycleLoop, stopped_at: float) -> None:
        from pykbroker.broker.controller_link.stop_order_loop import wait_for_other_brokers, wait_for_shutdowns

        await wait_for_other_brokers(self._shared.publisher, self.node_id, stopped_at)
        await self._leave(lifecycle, stopped_at)
        if "controller" in self._static.process_roles:
            await wait_for_shutdowns(self._shared.publisher, self.node_id, stopped_at)

    @property
    def bound_endpoints(self) -> list[Endpoint]:
        return [bound.endpoint for bound in self._bound]

    def _first_address(self) -> tuple[str, int]:
        """Returns the first listener's address for local clients, with localhost instead of a wildcard."""
        endpoint = self._bound[0].endpoint
        return endpoint.host if endpoint.host not in WILDCARDS else "localhost", endpoint.port

    def _follow_metadata(self) -> None:
        """Subscribes the broker's components to metadata updates.

        The replicas subscribe first, because a newly elected coordinator immediately appends to its partition.
        """
        self._shared.publisher.subscribe(self.replicas)
        self._shared.publisher.subscribe(self.replicas.directories)
        if self._restored:
            self._restored.follow(self, self._shared.publisher, self._data)
        self._shared.publisher.subscribe(self._on_demand.coordinators)
        self._shared.publisher.subscribe(self)

    def _make_lifecycle(self) -> LifecycleLoop:
        self._reconfigurer.cordon()
        return LifecycleLoop(
            link=self.controller,
            config=self._static,
            image=lambda: self.image,
            node_id=self.node_id,
            cluster_id=self.cluster_id,
            incarnation_id=Uuid.random(),
            directory_ids=self.logs.directory_ids,
            endpoints=self._endpoints.to_register(self.bound_endpoints),
            rack=self._static.broker_rack,
            previous_epoch=self.logs.previous_broker_epoch(),
            offline_directory_ids=lambda: self.logs.offline_directory_ids,
            cordoned_directory_ids=lambda: self.logs.cordoned_directory_ids,
            on_unreported_failure=lambda: self._fail(
                "a log directory has failed, and the controller could not be notified"
            ),
            applied_offset=lambda: self._shared.publisher.applied.offset,
        )


def _restored_start(config: BrokerConfig, clock: Clock) -> RestoredStart | None:
    """Returns None unless the data is from a snapshot. Other brokers must not pay for the imports."""
    directories = list(log_directories(config))
    names = {name for each in directories for name in (RESTORED, LAST_START) if os.path.exists(f"{each}/{name}")}
    if names == {LAST_START}:
        from pykbroker.broker.node.setup.last_start import load_restore

        if not any(map(load_restore, directories)):
            return None
    elif not names:
        return None
    from pykbroker.broker.node.restored.start import RestoredStart

    return RestoredStart(directories, clock, is_cluster="controller" not in config.process_roles)
