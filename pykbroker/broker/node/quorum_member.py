"""Runs a controller in a quorum with other voters: its elections, its registration and its handover. Kafka:
RaftManager.

A controller that is the only voter does not load this module until a second voter is added.
"""

from typing import TYPE_CHECKING, Final, Protocol

import trio

from pykbroker.broker.config.quorum import bootstrap_controllers, quorum_voters
from pykbroker.broker.controller_link.remote_loop import RemoteControllerLink
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.node import replaced_voters
from pykbroker.broker.node.failover import Failover
from pykbroker.broker.node.saved_metadata import SavedMetadata
from pykbroker.broker.node.shared_server import StartError
from pykbroker.broker.raft.control import voters_of_leader
from pykbroker.broker.raft.formatting import read_bootstrap
from pykbroker.broker.raft.quorum import other_quorum
from pykbroker.broker.raft.quorum.observer_loop import FATAL
from pykbroker.broker.raft.quorum.quorum_view import NO_LEADER, QuorumView
from pykbroker.broker.raft.quorum.voter import Role, Voter
from pykbroker.broker.raft.quorum.voter_loop import VoterLoop
from pykbroker.broker.raft.quorum.voter_set import is_replaced
from pykbroker.broker.raft.snapshots.snapshot import BOOTSTRAP_ID, read_quorum
from pykbroker.errors import KafkaError
from pykbroker.ids import STAND_IN_ID
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.node.shared_server import SharedServer
    from pykbroker.broker.raft.replicated_log import ReplicatedLog

LOG = get_logger("pykbroker.controller")
AUTO_JOIN: Final = "controller.quorum.auto.join.enable"
# Seconds without a leader before a warning names the missing nodes.
WARN_AFTER: Final = 5.0
# Seconds that a stopping leader waits for a successor (KafkaRaftClientDriver).
HANDOVER_TIMEOUT: Final = 5.0
# Seconds that it waits before that for the other voters to fetch its log.
CATCH_UP_TIMEOUT: Final = 0.5
REGISTRATION_PAUSE: Final = 0.5


class Node(Protocol):
    """The Broker or ControllerNode that the controller is part of."""

    @property
    def is_stopping(self) -> bool: ...

    def abandon(self) -> None: ...


class QuorumMember:
    """`link` reaches the active controller through its listener, even if that is this node's."""

    def __init__(
        self,
        shared: SharedServer,
        node: Node,
        controller: Controller,
        log: ReplicatedLog,
        missing_log: str | None = None,
    ) -> None:
        """`missing_log` is set if a new metadata log would disown this node's partitions. Raises CANNOT_START."""
        config = shared.config
        self._shared = shared
        self._node = node
        self._controller = controller
        self._log = log
        # A node that was not formatted, or has got a new directory id since, has no other way to become a voter.
        is_formatted = BOOTSTRAP_ID in log.snapshots() and not is_replaced(
            read_quorum(log.snapshot_path(BOOTSTRAP_ID)).voter_set, controller.local_voter
        )
        self._voter = controller.voter = Voter(
            local=controller.local_voter,
            voters=quorum_voters(config),
            bootstrap=bootstrap_controllers(config),
            log=log,
            state=controller.leader_state,
            config=config,
            now=shared.clock.monotonic(),
            joins=config.controller_quorum_auto_join_enable if AUTO_JOIN in config.texts else not is_formatted,
            checks_origin=True,
        )
        self._missing_log = missing_log
        self._voter.may_begin_log = missing_log is None
        self._failover = Failover(controller, self._voter, log, shared.publisher)
        self._saved = SavedMetadata(self._voter.observer, log, shared.publisher)
        self._loop = VoterLoop(self._voter, shared.connect, shared.clock, self._on_polled)
        self.link = RemoteControllerLink(
            node_id=shared.node_id,
            config=config,
            connect=shared.connect,
            leader=lambda: self._voter.leader,
            image=lambda: shared.image,
            wait_for_offset=shared.publisher.wait_for_offset,
            versions=lambda: None if controller.is_active else self._loop.versions,
            kraft_version=lambda: log.quorum.kraft_version,
            view=self.view,
        )
        self._voter.on_leader = self._on_role_change
        controller.leader_state.on_change = self._loop.wake
        self._polled = trio.Event()
        self._is_started = controller.is_active
        self._start_error: Exception | None = None
        self._logged_advice: str | None = None  # None until the lack of a leader is logged
        self._compared_epoch = -1
        self._disagreement: tuple[str, ...] = ()

    def view(self) -> QuorumView:
        view = self._voter.view(self._shared.clock.monotonic())
        return view._replace(misconfigured=self._disagreement, advice=self._advice(view))

    def _advice(self, view: QuorumView) -> str:
        voters, errors = self._log.quorum.voter_set, self._voter.election_errors
        replaced = [number for number in voters if errors.get(number) == ErrorCode.INVALID_VOTER_KEY]
        if is_replaced(voters, self._voter.local):
            replaced.append(self._shared.node_id)
        if not replaced:
            return ""
        return replaced_voters.advice(replaced, voters, self._shared.cluster_id, has_leader=view.leader_id != NO_LEADER)

    def _compare_voters(self, view: QuorumView) -> None:
        """Warns if the leader of a static quorum has other voters than this node. Two leaders could then be elected."""
        epoch, change = self._log.leader_change
        if epoch != view.epoch or epoch == self._compared_epoch or view.leader_id == NO_LEADER:
            return
        self._compared_epoch, self._disagreement = epoch, ()
        theirs, ours = voters_of_leader(change), sorted(view.voters)
        if theirs != ours and not self._log.quorum.kraft_version:
            self._disagreement = (
                f"The leader, node {view.leader_id}, has the voters {', '.join(map(str, theirs))}, but this node has "
                f"{', '.join(map(str, ours))}. The cluster can split in two. Give all nodes the same "
                "controller.quorum.voters.",
            )
            LOG.warning("%s", *self._disagreement)

    def stored_image(self) -> MetadataImage:
        """Returns the image of the whole local log, committed or not, or else that of the bootstrap records.

        Its ACLs and credentials guard the election that has to precede the first committed image.
        """
        delta = MetadataDelta(MetadataImage.empty(self._shared.cluster_id))
        batches = (batch.records for batch in self._log.load())
        for records in (
            batches if self._log.end_offset else [read_bootstrap(self._shared.metadata_directory.path) or []]
        ):
            for record in records:
                delta.replay(record)
        return delta.apply(self._log.end_offset - 1, self._log.last_epoch)

    def start(self, system: trio.Nursery) -> None:
        system.start_soon(self._run, name="elections")
        system.start_soon(self._register, name="controller registration")
        system.start_soon(self._review_copies, name="saved metadata")

    async def _review_copies(self) -> None:
        while not self._failover.is_current:
            await self._polled.wait()
        await self._saved.run()

    async def wait_for_metadata(self) -> None:
        """Waits until a leader is elected and this node has replayed its metadata. Raises StartError."""
        while self._start_error is None and not self._failover.is_current:
            await self._polled.wait()
        if self._start_error is not None:
            raise StartError(str(self._start_error)) from self._start_error
        self._is_started = True

    async def hand_over(self) -> None:
        """Resigns if this node leads, and waits until a successor is elected or cannot be."""
        # A successor needs this node's vote, which it gets only if it has the whole log.
        with trio.move_on_after(CATCH_UP_TIMEOUT):
            while self._voter.role is Role.LEADER and not self._is_replicated():
                await self._polled.wait()
        was_leader = self._voter.role is Role.LEADER
        self._voter.stop(self._shared.clock.monotonic())
        with trio.move_on_after(HANDOVER_TIMEOUT) as waiting:
            while was_leader and self._voter.leader is None:
                if (view := self.view()).lacks_majority or set(view.voters) == {self._shared.node_id}:
                    return
                await self._polled.wait()
        if waiting.cancelled_caught:
            LOG.warning("Handover timed out: no other controller was elected within %g s", HANDOVER_TIMEOUT)

    def _is_replicated(self) -> bool:
        state, unreachable = self._controller.leader_state, self.view().unreachable
        running = (voter for voter in state.voters.values() if voter.id not in unreachable)
        return all(state.end_offset_of(voter) == self._log.end_offset for voter in running)

    async def _run(self) -> None:
        try:
            await self._loop.run()
        except FATAL as error:
            if self._is_started:
                self._shared.replication_failed(error)
            else:
                self._start_error = error
                self._polled.set()
        finally:
            self.link.close()

    def _on_role_change(self) -> None:
        self._failover.on_role_change()
        self.link.leader_changed()
        self._loop.wake()

    def _on_polled(self) -> None:
        self._failover.update()
        self._controller.request_sync()
        view = self.view()
        self._compare_voters(view)
        if self._node.is_stopping:
            if view.lacks_majority:  # a controlled shutdown cannot succeed, as when all nodes are stopped together
                self._node.abandon()
        elif view.leaderless_seconds >= WARN_AFTER and self._logged_advice != view.advice:
            self._logged_advice = view.advice
            LOG.warning("No controller is elected, so metadata cannot change. %s", self._explain(view))
        elif view.leader_id != NO_LEADER:
            self._logged_advice = None
        self._polled.set()
        self._polled = trio.Event()

    def _explain(self, view: QuorumView) -> str:
        if self._log.lost_end is not None:
            return self._log.lost_end.advice()
        if changed := self._explain_other_quorum(view):
            return changed
        if (required := self._voter.required_leader) not in (NO_LEADER, self._shared.node_id):
            return (
                f"Node {required} was the only controller, so it must win the first election. If its data is lost, "
                f"delete the file quorum-state in {self._log.directory} and on the other nodes, and restart them"
            )
        if self._missing_log and not self._log.end_offset:
            return self._missing_log
        if not view.voters:
            return (
                "This node waits for the nodes in controller.quorum.bootstrap.servers: "
                f"{self._voter.observer.last_failure}. "
                "It has no metadata, so it cannot vote. If all nodes run, look in the log of one that has its data"
            )
        if view.advice:
            return view.advice
        needed = f"{view.majority} of the {len(view.voters)} voters must be running"
        errors = "; ".join(view.unreachable.values())
        facts = f"{needed}; missing: {view.name_unreachable()} ({errors})" if errors else needed
        stored = self._log.quorum.voter_set.get(self._shared.node_id)
        return ". ".join(filter(None, [facts, stored and other_quorum.for_other_listener(stored, self._voter.local)]))

    def _explain_other_quorum(self, view: QuorumView) -> str | None:
        """Returns advice if this node's quorum settings differ from those that its log was written with."""
        log, former = self._log, list(self._voter.observer.advice.former_voters)
        if view.voters:
            is_missing = former == [self._voter.required_leader] and former[0] not in view.voters
        else:
            is_missing = former == [STAND_IN_ID]
        if is_missing:
            return other_quorum.for_several_voters(log.directory, former[0], len(view.voters), log.end_offset)
        return other_quorum.STATIC_WITHOUT_VOTERS if former and log.end_offset and not view.voters else None

    async def _register(self) -> None:
        """Keeps this controller's listeners and features in the metadata (ControllerRegistrationManager, KIP-919)."""
        logged_code = 0
        while True:
            await trio.sleep(REGISTRATION_PAUSE)
            if self._is_started and (request := self._controller.missing_registration()) is not None:
                try:
                    await self.link.call(ApiKey.CONTROLLER_REGISTRATION, request)
                except KafkaError as error:
                    if error.code != logged_code:
                        logged_code = error.code
                        LOG.warning("This controller cannot register with the active one: %s. Trying again.", error)
