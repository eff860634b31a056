"""Runs the broker of `pykbroker serve` and its HTTP port. The process keeps running while a client stops the broker.

The supervisor of --brokers N shares BeforeReady.
"""

import logging
import os
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Protocol, cast

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import WILDCARDS, client_listeners
from pykbroker.broker.metadata.features import default_levels
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.node.shared_server import StartError
from pykbroker.broker.raft.opening import first_metadata_version
from pykbroker.errors import KafkaError
from pykbroker.protocol.feature_levels import METADATA_VERSIONS
from pykbroker.text.addresses import host_and_port
from pykbroker.text.advice import UNKNOWN_ADDRESS, Target, redirect
from pykbroker.workbench.diagnostics.container import mark_as_served
from pykbroker.workbench.supervisor.lines import HAS_SUPERVISOR, IS_LOADING, IS_RESTORING

if TYPE_CHECKING:
    from argparse import Namespace

    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.controller_link.local import LocalControllerLink
    from pykbroker.broker.node.loop_clock import LoopClock
    from pykbroker.broker.node.secured import Secured
    from pykbroker.cli.background.holding import Holder
    from pykbroker.cli.serve.config import Start
    from pykbroker.workbench.admin.cluster import Cluster
    from pykbroker.workbench.admin.local.cluster import LocalCluster
    from pykbroker.workbench.admin.local.node import Node
    from pykbroker.workbench.admin.project import StartState
    from pykbroker.workbench.diagnostics.event import Event
    from pykbroker.workbench.project.model import Project
    from pykbroker.workbench.web.port import HttpPort, Page


def schema_registration(
    options: Namespace, warn: Callable[[str], None]
) -> Callable[[Cluster], Awaitable[None]] | None:
    """Reads the files of --schemas, and returns the function that registers them, or None. Raises ConfigError."""
    if options.schemas is None:
        return None
    from pykbroker.workbench.admin.project import prepare

    return partial(_apply, prepare(None, {}, warn, schemas=options.schemas))


def start_step(
    options: Namespace,
    project: Project | None,
    config: Callable[[], BrokerConfig],
    *,
    is_shared: bool = False,
    is_empty: bool = False,
) -> Callable[[Cluster], Awaitable[None]] | None:
    """Checks the project, --topic and --schemas. Returns the step that applies them, or None. Raises ConfigError.

    With `is_empty`, it also checks the loads that a broker without data would reject.
    """
    warn, topics = logging.getLogger("pykbroker.project").warning, dict(options.topics or ())
    if options.snapshot and project:
        from pykbroker.workbench.admin.project.types import only_types

        return partial(_apply, only_types(project, warn))
    if not (topics or options.schemas or (project and (project.topics or project.changes_registry))):
        for notice in project.notices if project else ():
            warn(notice)
        return None
    from pykbroker.cli.common.progress import shown_if_slow
    from pykbroker.workbench.admin.project import prepare

    checked_against = config() if project or topics else None
    with shown_if_slow("Checking the project"):
        state = prepare(project, topics, warn, schemas=options.schemas, config=checked_against, origin="--topic")
    if is_empty and state.files:
        from pykbroker.workbench.admin.project.lifting import check_new

        for name, topic in state.topics.items():
            check_new(name, topic, config())
    return partial(_apply, state, is_shared=is_shared)


async def _apply(state: StartState, cluster: Cluster, *, is_shared: bool = False) -> None:
    from pykbroker.workbench.admin.cluster import admit_clients
    from pykbroker.workbench.admin.project.applying import apply
    from pykbroker.workbench.admin.project.served import note_start

    try:
        await apply(cluster, state, is_shared=is_shared)
    except ConfigError as error:
        raise StartError(str(error)) from error
    await note_start(cluster, state)
    await cluster.brokers.call_all(admit_clients)


def _old_levels(controller: Controller) -> dict[str, int]:
    """Returns a new cluster's level of each feature that is lower in this one."""
    wanted = default_levels(first_metadata_version(controller.config))
    return {name: level for name, level in wanted.items() if controller.image.features.level(name) < level}


def _warn_of_old_levels(controller: Controller) -> None:
    """Warns if the data is of an earlier release. A feature that is only switched off gets no warning."""
    stored = controller.image.features.metadata_version
    if stored < first_metadata_version(controller.config):
        logging.getLogger("pykbroker.config").warning(
            "The data has the feature levels of Kafka %s, as after a start with that kafka_version, so later "
            "features are off (%s). Start once with --upgrade-features to raise them",
            METADATA_VERSIONS[stored].short,
            ", ".join(_old_levels(controller)),
        )


async def _upgrade_features(controller: Controller) -> None:
    """Raises the feature levels to those of a new cluster, as `kafka-features upgrade` does. Raises StartError."""
    from pykbroker.broker.controller.feature_control import FeatureControl, Update
    from pykbroker.protocol.enums import UpgradeType

    if not (levels := _old_levels(controller)):
        return
    updates = {name: Update(level, UpgradeType.UPGRADE) for name, level in levels.items()}
    own = controller.config, controller.node_id, controller.kraft_version
    try:
        await controller.execute(lambda image: FeatureControl(image, *own).update(updates))
    except KafkaError as error:
        raise StartError(f"--upgrade-features: {error.message}") from error
    raised = ", ".join(f"{name}={level}" for name, level in levels.items())
    logging.getLogger("pykbroker.config").info("Raised the feature levels to %s", raised)


def direct_advice(host: str, port: int, secured: Secured | None) -> None:
    """Makes the commands in the log go to this broker. `port` is 0 until a free one has been chosen."""
    address = host_and_port("localhost" if host in WILDCARDS else host, port) if port else UNKNOWN_ADDRESS
    client_file = None
    if secured is not None:
        from pykbroker.broker.node.client_files import JAVA

        client_file = os.path.join(secured.directory, JAVA)
    redirect(Target(address, client_file))


class Stoppable(Protocol):
    @property
    def is_stopping(self) -> bool: ...

    def stop(self) -> None: ...


class BeforeReady:
    """An optional step that runs while the brokers serve each other, but delay clients and do not count as ready.

    A StartError of the step stops the brokers, and is kept in `error`.
    """

    def __init__(self, step: Callable[[Cluster], Awaitable[None]] | None, *, upgrades_features: bool = False) -> None:
        self._step = step
        self._upgrades_features = upgrades_features
        self._is_copy = False
        self.has_step = step is not None
        self.error: StartError | None = None
        self.on_cluster: Callable[[Cluster], None] = lambda _: None  # its owner calls this when it creates the cluster

    def describe_project(self, start: Start, config: Callable[[], BrokerConfig], holder: Holder | None) -> None:
        """Makes the cluster know what it was started from."""
        options, project = start.options, start.project
        self._is_copy = bool(start.copy)

        def describe(cluster: Cluster) -> None:
            from pykbroker.broker.config.sources.hosts import is_loopback
            from pykbroker.workbench.admin.project.served import ServedProject

            served = cluster.part(ServedProject)
            served.path, served.at_start = None if project is None else str(project.path), project
            served.read_at_ns = start.read_at_ns
            served.topics, served.schemas = dict(options.topics or ()), options.schemas
            served.config, served.declarations = config, holder
            if holder is not None and start.remembered is not None and project is not None:
                served.on_conflict = holder.note_conflict
            served.has_remote_clients = not is_loopback(options.http_host)

        self.on_cluster = describe

    def start(
        self,
        owner: Stoppable,
        nursery: trio.Nursery,
        cluster: Callable[[], Cluster],
        announce: Callable[[], None],
        controller: Controller | None = None,
    ) -> None:
        """Calls `announce` after the step unless `owner` is stopping by then, or immediately if there is no step.

        `controller` is the controller in this process, whose feature levels are checked or raised first.
        """

        async def run() -> None:
            try:
                if controller is not None and self._upgrades_features:
                    await _upgrade_features(controller)
                if self._step is not None:
                    await self._step(cluster())
            except StartError as error:
                if not owner.is_stopping:  # an error during shutdown is caused by the shutdown, and is ignored
                    self.error = error
                    owner.stop()
            if not owner.is_stopping:
                announce()

        if controller is not None and not (self._upgrades_features or self._is_copy):
            _warn_of_old_levels(controller)
        if self._step is None and not self._upgrades_features:
            announce()
        else:
            nursery.start_soon(run, name="before ready")


class OwnBroker:
    """Has the same run(), stop() and abandon() as a Broker."""

    def __init__(
        self,
        config: BrokerConfig,
        port: HttpPort | None,
        secured: Secured | None,
        before_ready: BeforeReady | None = None,
    ) -> None:
        """`port` is None with --http-port off, which is how a supervisor starts its brokers."""
        self._config = config
        self._port = port
        self._secured = secured
        self._first_scope = trio.CancelScope()
        self._should_exit = trio.Event()
        self._node: Node | None = None
        self.has_persistent_data = True
        self.listeners: list[Callable[[Event], None]] = []
        self.on_logs_loaded: Callable[[Broker], None] = lambda _: None
        self._before_ready = before_ready or BeforeReady(None)
        self._first: Broker
        self._cluster: LocalCluster
        self._address: tuple[str, int]
        self._nursery: trio.Nursery

    @property
    def is_serving(self) -> bool:
        return self._node is not None or self._first.is_serving

    @property
    def is_stopping(self) -> bool:
        return self._should_exit.is_set()

    @property
    def stop_delay(self) -> float:
        return self._first.stop_delay

    @property
    def page(self) -> Page | None:
        return None if self._port is None else self._port.page

    @property
    def registry_url(self) -> str | None:
        """The URL of --registry-port."""
        return None if self._port is None else self._port.registry_url

    def stop(self) -> None:
        self._end()
        self._first.stop()

    def _end(self) -> None:
        self._should_exit.set()
        if self._node is not None:
            self._cluster.is_closing = True

    def abandon(self) -> None:
        (self._first if self._node is None else self._node.broker).abandon()

    async def run(self, on_ready: Callable[[str, int], None]) -> None:
        """Runs until stop(), or until the broker fails. Raises StartError, BrokerFailure."""

        def ready(host: str, port: int) -> None:
            self._address = host, port
            direct_advice(host, port, self._secured)
            has_controller = "controller" in self._config.process_roles
            controller = cast("LocalControllerLink", self._first.controller).controller if has_controller else None
            self._before_ready.start(self, self._nursery, self.cluster, announce, controller)

        def announce() -> None:
            on_ready(*self._address)
            if is_restoring:
                self._nursery.start_soon(gate.open_at_timeout, name="client gate")
            if self._port is not None:
                self._nursery.start_soon(self._port.serve, self.cluster, name="http")

        for endpoint in client_listeners(self._config)[:1]:
            direct_advice(endpoint.host, endpoint.port, self._secured)
        mark_as_served(self._config)
        self._first = Broker(self._config, starts_with_all_brokers=HAS_SUPERVISOR in os.environ, is_checked=True)
        self._first.on_logs_loaded = self.on_logs_loaded
        self._first.why.listeners += self.listeners
        is_restoring = os.environ.get(HAS_SUPERVISOR) == IS_RESTORING
        if is_restoring or self._before_ready.has_step or os.environ.get(HAS_SUPERVISOR) == IS_LOADING:
            from pykbroker.broker.node.client_gate import ClientGate

            gate = ClientGate(self._first.dispatcher, delays_all=is_restoring)
            self._first.dispatcher.set_gate(gate)
        failure: Exception | None = None
        async with trio.open_nursery() as self._nursery:
            try:
                with self._first_scope:
                    await self._first.run(ready)
            except Exception as error:  # raised below, outside of an exception group
                failure = error
            if self._node is not None:
                self._node.ended(failure)
                # Keep the process running, so that an HTTP client can start the broker again. A supervisor's broker has
                # no HTTP port and exits, because the supervisor restarts it.
                if self._node.is_end_expected and self._port is not None:
                    await self._should_exit.wait()
                    await self._cluster.nodes.stop()
                    failure = self._cluster.nodes.failure
            self._nursery.cancel_scope.cancel()
        if self._port is not None:
            self._port.close()
        if (failure := self._before_ready.error or failure) is not None:
            raise failure

    def cluster(self) -> LocalCluster:
        """Returns the broker as a LocalCluster, which is created on first use to keep the start fast."""
        if self._node is None:
            self._attach()
        return self._cluster

    def _attach(self) -> None:
        from pykbroker.broker.node.advanceable_clock import ProcessClock
        from pykbroker.workbench.admin.local.assembly import assemble
        from pykbroker.workbench.admin.local.nodes import Nodes
        from pykbroker.workbench.admin.local.options import Options

        host, port = self._address
        options = Options(host=host, port=port)
        if self._secured is not None:
            options = options._replace(users=self._secured.users, tls=self._secured.has_tls)
        clock = ProcessClock(cast("LoopClock", trio.lowlevel.current_clock()))
        nodes = Nodes(options, self._secured, has_test=False)
        nodes.on_failure = lambda _: self._end()
        self._cluster = assemble(options, nodes, clock, self._nursery)
        self._cluster.is_closing = self._should_exit.is_set()
        self._cluster.has_persistent_data = self.has_persistent_data
        self._before_ready.on_cluster(self._cluster)
        self._node = nodes.adopt(self._nursery, clock, self._first, self._config, host, port, self._first_scope)
