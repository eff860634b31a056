"""Runs the controller in this process, with its metadata log and its listeners. Kafka: ControllerServer."""

import socket
from contextlib import ExitStack
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.dynamic import CLUSTER_DEFAULT, effective, levels_of
from pykbroker.broker.config.listeners import WILDCARDS, advertised_controllers, controller_listeners
from pykbroker.broker.config.quorum import has_other_voters, own_listed_address
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.controller_loop import ControllerLoop
from pykbroker.broker.controller_link.local import LocalControllerLink
from pykbroker.broker.log.directory.log_dir import as_log_dir_error, is_case_insensitive
from pykbroker.broker.metadata.image import BROKER_RESOURCE
from pykbroker.broker.network.socket_server import BoundListener
from pykbroker.broker.node.shared_server import as_start_error, logins, reconfigure_logins
from pykbroker.broker.raft.control import Quorum
from pykbroker.broker.raft.opening import check_for_damage, describe_missing_log, is_fresh, open_metadata_log
from pykbroker.broker.raft.quorum.single_voter import NotTheOnlyVoter
from pykbroker.broker.raft.quorum.voter_set import to_record
from pykbroker.broker.raft.replicated_log import MetadataLost
from pykbroker.errors import KafkaError
from pykbroker.ids import Endpoint

if TYPE_CHECKING:
    from pykbroker.broker.dispatch.session import Session
    from pykbroker.broker.log.log_manager import LogDirectory
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.network.listener import Address
    from pykbroker.broker.network.socket_server import SocketServer
    from pykbroker.broker.node.quorum_member import Node, QuorumMember
    from pykbroker.broker.node.shared_server import SharedServer
    from pykbroker.broker.raft.replicated_log import ReplicatedLog
    from pykbroker.broker.security.sasl.listener import SaslSettings
    from pykbroker.protocol.embedded.voters import VotersRecord

# Seconds to wait for the brokers to fetch the latest metadata, because one of them may be frozen.
BROKER_FETCH_TIMEOUT = 3.0


class ControllerServer:
    """Implements metadata_source.MetadataSource for a node with the controller role.

    Other nodes connect to a listener in controller.listener.names. Without one, the code for them is not imported.
    The only voter leads from its start, and imports the code of elections only when a second voter is added.
    """

    def __init__(self, shared: SharedServer, node: Node) -> None:
        self._shared = shared
        self._node = node
        self._has_other_voters = has_other_voters(shared.config)
        self._creates_cluster = not self._has_other_voters
        self._member: QuorumMember | None = None
        self._missing_log: str | None = None
        self._log: ReplicatedLog
        self._system: trio.Nursery
        self._advertised = advertised_controllers(shared.config)
        self._server: SocketServer | None = None
        self._logins: dict[str, SaslSettings] = {}
        self._stopped = trio.Event()
        self._is_folding: bool | None = None
        self.bound: list[BoundListener] = []
        self.controller: Controller
        self.link: LocalControllerLink

    async def find_cluster(self) -> None:
        """Decides whether a new node creates the cluster or joins it. Call it before open(). Raises StartError."""
        if self._has_other_voters:
            from pykbroker.broker.node.first_start import creates_cluster

            with as_start_error():
                self._creates_cluster = await creates_cluster(self._shared)

    def open(self, opened: ExitStack) -> None:
        """Binds the listeners and opens the metadata log. The only voter also replays it, and becomes the leader.

        Raises StartError, CANNOT_START.
        """
        shared = self._shared
        for endpoint in controller_listeners(shared.config):
            self.bound.append(BoundListener(endpoint, shared.config))
            opened.callback(self.bound[-1].close)
            self.bound[-1].warn_of_exposure()
        with as_log_dir_error(shared.metadata_directory.path):
            self._open_log(opened)
            self._create_controller()
            self._begin()

    def _open_log(self, opened: ExitStack) -> None:
        shared = self._shared
        directory = shared.metadata_directory
        log_dirs = [each.path for each in shared.logs.directories]
        if self._has_other_voters:  # they may have the log, so check_directories() could not decide this
            self._missing_log = describe_missing_log(directory.path, log_dirs)
            if self._missing_log and self._creates_cluster:
                raise MetadataLost(self._missing_log)
        check_for_damage(
            directory.path,
            shared.logs.files,
            log_dirs,
            voter_id=shared.node_id,
            has_other_voters=self._has_other_voters,
        )
        log = self._log = open_metadata_log(
            directory.path,
            files=shared.logs.files,
            clock=shared.clock,
            config=shared.config,
            voters=self._first_voters(directory),
            # A node that joins a dynamic quorum gets the voters and the bootstrap records from the leader.
            formats=self._creates_cluster or bool(shared.config.controller_quorum_voters),
        )
        shared.metadata_log = log.stored
        opened.callback(shared.close_metadata, log.close if shared.waits_for_disk else log.close_files)

    def _create_controller(self) -> None:
        shared, log = self._shared, self._log
        directory = shared.metadata_directory
        self.controller = Controller(
            node_id=shared.node_id,
            cluster_id=shared.cluster_id,
            config=shared.config,
            clock=shared.clock,
            log=log,
            publisher=shared.publisher,
            directory_id=directory.id,
            endpoints=[self._registered(bound.endpoint) for bound in self.bound],
            advertised=self._advertised,
            folds_names=self._folds_names,
            authorizer=shared.authorizer,
            quotas=shared.quotas,
        )
        self.controller.start_elections = self._start_elections
        self.link = LocalControllerLink(self.controller, shared.node_id)

    def _begin(self) -> None:
        """Leads immediately if this node is the only voter, or else prepares for an election."""
        shared, log = self._shared, self._log
        if not self._has_other_voters:
            try:
                self.controller.start()
                return
            except NotTheOnlyVoter:
                # The settings of a dynamic quorum need not name the voters that were added later.
                if not (log.quorum.voters and self.bound):
                    raise
        log.start_following()
        if self._creates_cluster and not (log.quorum.voters or shared.config.controller_quorum_voters):
            log.quorum = Quorum(1, to_record([self.controller.local_voter]))
        member = self._join_quorum()
        if shared.authorizer is not None or any(
            bound.endpoint.security_protocol != "PLAINTEXT" for bound in self.bound
        ):
            shared.stored_image = member.stored_image()

    def _join_quorum(self) -> QuorumMember:
        from pykbroker.broker.node.quorum_member import QuorumMember

        self._member = QuorumMember(self._shared, self._node, self.controller, self._log, self._missing_log)
        self.link.remote = self._member.link
        return self._member

    def _start_elections(self) -> None:
        self._join_quorum().start(self._system)

    def _folds_names(self) -> bool:
        """Returns whether any data directory is case-insensitive. The controller checks this when it creates topics.

        Other brokers are assumed to have the same kind of file system. If only another broker's is case-insensitive,
        that broker rejects a colliding topic name itself.
        """
        if self._is_folding is None:
            paths = {
                self._shared.metadata_directory.path,
                *(directory.path for directory in self._shared.logs.directories),
            }
            self._is_folding = any(is_case_insensitive(path) for path in paths)
        return self._is_folding

    def _first_voters(self, directory: LogDirectory) -> VotersRecord | None:
        """Returns the initial voter set if this is an unformatted controller of a dynamic quorum (KIP-853), or None.

        The node is then the only voter, as after `kafka-storage format --standalone`.
        """
        config = self._shared.config
        is_dynamic = config.controller_quorum_bootstrap_servers and not config.controller_quorum_voters
        if not (is_dynamic and self.bound and is_fresh(directory.path)):
            return None
        from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter, voters_record

        endpoint = self._registered(self.bound[0].endpoint)
        voter = DynamicVoter(self._shared.node_id, endpoint.host, endpoint.port, directory.id)
        return voters_record([voter], endpoint.listener)

    def _registered(self, endpoint: Endpoint) -> Endpoint:
        """Returns the endpoint to register in the metadata for a listener."""
        host, port = self._advertised.get(endpoint.listener, (endpoint.host, endpoint.port))
        if host in WILDCARDS:
            # The address in the quorum's settings is known to resolve on the other nodes, and the host name is not.
            is_listed = self._has_other_voters and endpoint == self.bound[0].endpoint
            host, port = (is_listed and own_listed_address(self._shared.config)) or (socket.gethostname(), port)
        return endpoint._replace(host=host, port=port or endpoint.port)

    async def start(self, system: trio.Nursery) -> None:
        """Returns when the metadata is current. With other voters, that needs a majority of them. Raises StartError."""
        self._system = system
        await system.start(self._run_controller, name="controller")
        member = self._member
        if self.bound:
            await self._serve(system)
        if member is not None:
            member.start(system)
            await member.wait_for_metadata()
            self._shared.stored_image = None

    async def _run_controller(self, task_status: trio.TaskStatus[None]) -> None:
        shared = self._shared
        loop = ControllerLoop(
            self.controller, waits_for_disk=shared.waits_for_disk, connect=lambda *to: shared.connect(*to)
        )
        try:
            await loop.run(task_status)
        except* (OSError, KafkaError) as errors:
            error: BaseException = errors
            while isinstance(error, BaseExceptionGroup):
                error = error.exceptions[0]
            cause = error.__cause__ if isinstance(error, KafkaError) else error  # a failed append wraps its cause
            if not isinstance(cause, OSError):
                raise
            self._shared.metadata_failed(cause)

    async def _serve(self, system: trio.Nursery) -> None:
        from pykbroker.broker.controller.apis import ControllerDispatcher
        from pykbroker.broker.network.socket_server import SocketServer

        shared = self._shared
        dispatcher = ControllerDispatcher(self.controller, unstable=shared.config.unstable_api_versions_enable)
        dispatcher.logins = self._logins = logins(shared.config, controller_listeners(shared.config), self._credentials)
        self.controller.open_forwarded = dispatcher.open_forwarded

        def open_session(listener: str, protocol: str, address: Address) -> Session:
            client, local = (address.client_host, address.client_port), (address.local_host, address.local_port)
            return dispatcher.open_session(listener, protocol, client, local)

        self._server = SocketServer(
            self.bound, shared.config, shared.clock, open_session, lambda: shared.image.client_quotas
        )
        await system.start(self._run_server, name="socket server of the controller")
        # On a controller's listener, a broker's dynamic limits could lock out other nodes.
        if shared.config.is_strict or "broker" not in shared.config.process_roles:
            shared.publisher.subscribe(self)

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Applies dynamic connection limits, and TLS and SASL settings, to the controller's listeners (KIP-919)."""
        shared, static = self._shared, self._shared.config
        ours = {(BROKER_RESOURCE, CLUSTER_DEFAULT), (BROKER_RESOURCE, str(shared.node_id))}
        if self._server is None or ours.isdisjoint(delta.changed_configs):
            return
        levels = levels_of(static, image, shared.node_id)
        config = effective(static, levels if static.is_strict else levels._replace(cluster={}))
        self._server.update(config)
        reconfigure_logins(self._logins, config)
        if "broker" not in static.process_roles:  # a broker does this for its node
            shared.reconfigure_security(config)

    def _credentials(self) -> MetadataImage:
        image = self.controller.image
        return image if image.features.metadata_version else self._shared.guarding_image

    async def _run_server(self, task_status: trio.TaskStatus[None]) -> None:
        assert self._server is not None
        await self._server.run(task_status)
        self._stopped.set()

    async def finish_shutdown(self) -> None:
        """Waits until the active brokers have fetched all metadata, including the record that fences this broker.

        After the only voter stops, the cluster has no controller from which they could fetch that record.
        """
        if self._server is not None and len(self.controller.leader_state.voters) <= 1 and self.controller.is_active:
            await self.wait_for_brokers()

    async def wait_for_brokers(self) -> bool:
        """Waits until the active brokers have fetched all metadata. Returns False after BROKER_FETCH_TIMEOUT."""
        controller = self.controller
        with trio.move_on_after(BROKER_FETCH_TIMEOUT) as scope:
            while not controller.leader_state.have_all(b.id for b in controller.image.brokers.values() if b.is_active):
                await controller.leader_state.next_fetch.wait()
        return not scope.cancelled_caught

    async def hand_over(self) -> None:
        if self._member is not None:
            await self._member.hand_over()

    async def stop_serving(self, timeout: float) -> None:
        """Stops the controller's listeners. Requests in progress get `timeout` seconds to complete."""
        self.controller.leader_state.close()
        if self._server is not None:
            self._server.stop(timeout)
            await self._stopped.wait()

    def close(self) -> None:
        self._shared.close_metadata(self.controller.close)
