"""Connects a broker to remote controllers: replicates their metadata log as a Raft observer, and sends them requests.

Kafka: SharedServer's raftManager on a node with process.roles=broker.
"""

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.controller_link.remote_loop import RemoteControllerLink
from pykbroker.broker.log.directory.log_dir import as_log_dir_error
from pykbroker.broker.node.saved_metadata import SavedMetadata
from pykbroker.broker.node.shared_server import StartError
from pykbroker.broker.raft.metadata_loader import MetadataLoader
from pykbroker.broker.raft.opening import check_for_damage, open_observer_log
from pykbroker.broker.raft.quorum.observer import Observer
from pykbroker.broker.raft.quorum.observer_loop import FATAL, ObserverLoop
from pykbroker.broker.raft.quorum.voter_set import Address
from pykbroker.broker.raft.snapshots.snapshot_generator import SnapshotGenerator
from pykbroker.broker.request import NodeClient

if TYPE_CHECKING:
    from pykbroker.broker.node.shared_server import SharedServer


class ObserverServer:
    """Implements metadata_source.MetadataSource."""

    def __init__(
        self, shared: SharedServer, voters: Mapping[int, Address], bootstrap: Sequence[Address], timeout: float
    ) -> None:
        """`voters` and `bootstrap` are the controllers to contact. start() waits for up to `timeout` seconds."""
        self._shared = shared
        self._voters = voters
        self._bootstrap = bootstrap
        self._timeout = timeout
        self._observer: Observer
        self._loop: ObserverLoop
        self._saved: SavedMetadata
        self._is_started = False
        self.link: RemoteControllerLink

    def open(self, opened: ExitStack) -> None:
        """Opens the local metadata log and creates the controller link. Raises StartError, CANNOT_START."""
        shared = self._shared
        directory = shared.metadata_directory
        with as_log_dir_error(directory.path):
            check_for_damage(directory.path, shared.logs.files, [each.path for each in shared.logs.directories])
            log = open_observer_log(directory.path, files=shared.logs.files, clock=shared.clock, config=shared.config)
        shared.metadata_log = log.stored
        opened.callback(shared.close_metadata, log.close)
        self._observer = Observer(
            node_id=shared.node_id,
            cluster_id=shared.cluster_id,
            directory_id=directory.id,
            voters=self._voters,
            bootstrap=self._bootstrap,
            log=log,
            config=shared.config,
            checks_origin=True,
        )
        self._saved = SavedMetadata(self._observer, log, shared.publisher)
        self._loop = ObserverLoop(
            self._observer,
            MetadataLoader(log, shared.publisher),
            SnapshotGenerator(log, lambda: shared.image, shared.config, shared.clock),
            shared.connect,
            shared.clock,
            NodeClient.RAFT.id(shared.node_id),
        )
        self.link = RemoteControllerLink(
            node_id=shared.node_id,
            config=shared.config,
            connect=shared.connect,
            leader=lambda: self._observer.leader,
            image=lambda: shared.image,
            wait_for_offset=shared.publisher.wait_for_offset,
            versions=lambda: self._loop.versions,
            kraft_version=lambda: log.quorum.kraft_version,
            view=lambda: self._observer.view(shared.clock.monotonic()),
        )
        self._observer.on_leader = self.link.leader_changed
        shared.on_postpone = self._observer.postpone
        opened.callback(self.link.close)

    async def start(self, system: trio.Nursery) -> None:
        """Starts the observer and waits until it has caught up with the committed metadata. Raises StartError."""
        timeout = self._timeout
        try:
            with trio.move_on_after(timeout):
                await system.start(self._observe, name="metadata observer")
                self._is_started = True
        except FATAL as error:
            raise StartError(str(error)) from error
        if not self._is_started:
            hint = self._observer.describe_loss() or (
                "Is the controller running, and do controller.quorum.bootstrap.servers or controller.quorum.voters "
                "name its controller listener?"
            )
            raise StartError(
                f"No metadata came from a controller within {timeout:g} s (initial.broker.registration.timeout.ms); "
                f"the last attempt: {self._observer.last_failure}. {hint}"
            )
        system.start_soon(self._saved.run, name="saved metadata")

    async def _observe(self, task_status: trio.TaskStatus[None]) -> None:
        try:
            await self._loop.run(task_status)
        except FATAL as error:
            if not self._is_started:
                raise
            self._shared.replication_failed(error)

    async def finish_shutdown(self) -> None:
        """Does nothing, because the remote controllers inform the other brokers."""

    async def hand_over(self) -> None:
        """Does nothing, because an observer leads nothing."""

    def close(self) -> None:
        """Does nothing, because open() has registered all cleanup."""
