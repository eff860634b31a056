"""Connects a broker to remote controllers: replicates their metadata log as a Raft observer, and sends them requests.

Kafka: SharedServer's raftManager on a node with process.roles=broker.
"""

from contextlib import ExitStack
from typing import TYPE_CHECKING

import trio

from pykbroker.config.quorum import bootstrap_controllers, quorum_voters
from pykbroker.controller_link.remote_loop import RemoteControllerLink
from pykbroker.log.directory.log_dir import as_log_dir_error
from pykbroker.node.shared_server import StartError
from pykbroker.raft.metadata_loader import MetadataLoader
from pykbroker.raft.observer import Observer
from pykbroker.raft.observer_log import MetadataLost
from pykbroker.raft.observer_loop import FATAL, ObserverLoop
from pykbroker.raft.opening import open_observer_log
from pykbroker.raft.snapshot_generator import SnapshotGenerator

if TYPE_CHECKING:
    from pykbroker.node.shared_server import SharedServer


class ObserverServer:
    """Implements metadata_source.MetadataSource."""

    def __init__(self, shared: "SharedServer") -> None:
        self._shared = shared
        self._observer: Observer
        self._loop: ObserverLoop
        self._is_started = False
        self.link: RemoteControllerLink

    def open(self, opened: ExitStack) -> None:
        """Opens the local metadata log and creates the controller link. Raises StartError, CANNOT_START."""
        shared = self._shared
        directory = shared.metadata_directory
        try:
            with as_log_dir_error(directory.path):
                log = open_observer_log(
                    directory.path, files=shared.logs.files, clock=shared.clock, config=shared.config
                )
        except MetadataLost as error:
            raise StartError(str(error)) from error
        opened.callback(shared.close_metadata, log.close)
        self._observer = Observer(
            node_id=shared.node_id,
            cluster_id=shared.cluster_id,
            directory_id=directory.id,
            voters=quorum_voters(shared.config),
            bootstrap=bootstrap_controllers(shared.config),
            log=log,
            config=shared.config,
        )
        self._loop = ObserverLoop(
            self._observer,
            MetadataLoader(log, shared.publisher),
            SnapshotGenerator(log, lambda: shared.image, shared.config, shared.clock),
            shared.connect,
            shared.clock,
            f"raft-client-{shared.node_id}",
        )
        self.link = RemoteControllerLink(
            node_id=shared.node_id,
            config=shared.config,
            connect=shared.connect,
            leader=lambda: self._observer.leader,
            image=lambda: shared.image,
            versions=lambda: self._loop.versions,
            kraft_version=lambda: log.quorum.kraft_version,
        )
        self._observer.on_leader = self.link.leader_changed
        opened.callback(self.link.close)

    async def start(self, system: trio.Nursery) -> None:
        """Starts the observer and waits until it has caught up with the committed metadata. Raises StartError."""
        timeout = self._shared.config.initial_broker_registration_timeout_ms / 1000
        try:
            with trio.move_on_after(timeout):
                await system.start(self._observe, name="metadata observer")
                self._is_started = True
        except FATAL as error:
            raise StartError(str(error)) from error
        if not self._is_started:
            raise StartError(
                f"No metadata came from a controller within {timeout:g} s (initial.broker.registration.timeout.ms); "
                f"the last attempt: {self._observer.last_failure}. Is the controller running, and do "
                "controller.quorum.bootstrap.servers or controller.quorum.voters name its controller listener?"
            )

    async def _observe(self, task_status: trio.TaskStatus[None]) -> None:
        try:
            await self._loop.run(task_status)
        except FATAL as error:
            if not self._is_started:
                raise
            cause = error if isinstance(error, OSError) else error.__cause__
            if isinstance(cause, OSError):
                self._shared.metadata_failed(cause)
            else:
                self._shared.fail(f"it cannot follow the metadata any longer: {error}")

    async def finish_shutdown(self) -> None:
        """Does nothing, because the remote controllers inform the other brokers."""

    def close(self) -> None:
        """Does nothing, because open() has registered all cleanup."""
