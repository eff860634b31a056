"""Makes the controller active while its node leads the quorum, and a standby otherwise (QuorumMetaLogListener)."""

from typing import TYPE_CHECKING

from pykbroker.broker.controller import activation
from pykbroker.broker.raft.metadata_loader import MetadataLoader

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.metadata.publisher import MetadataPublisher
    from pykbroker.broker.raft.quorum.voter import Voter
    from pykbroker.broker.raft.replicated_log import ReplicatedLog


class Failover:
    """A standby replays committed records. The active controller publishes its own records instead."""

    def __init__(
        self, controller: Controller, voter: Voter, log: ReplicatedLog, publisher: MetadataPublisher
    ) -> None:
        self._controller = controller
        self._voter = voter
        self._log = log
        self._publisher = publisher
        self._loader = MetadataLoader(log, publisher)

    @property
    def is_current(self) -> bool:
        """Whether the published image has all metadata that the quorum has committed."""
        has_caught_up = self._controller.is_active or self._loader.is_current
        return has_caught_up and bool(self._publisher.newest.features.metadata_version)

    def on_role_change(self) -> None:
        """Must be called at the change itself, so that the controller appends nothing in an epoch that it has lost."""
        if self._controller.is_active and not self._controller.leader_state.is_leader:
            self._controller.renounce()
            self._loader.resume()

    def update(self) -> None:
        """Replays new committed records, and activates a leader that has replayed its whole log.

        Raises ReplayError, MalformedFrame, KafkaError or OSError, all of them fatal.
        """
        controller, state = self._controller, self._controller.leader_state
        if controller.is_active:
            return
        if self._loader.catch_up():
            controller.replayed()
        if not state.has_committed or self._log.applied < self._log.end_offset:
            return
        if self._loader.in_transaction:
            self._log.append([activation.abort_transaction()], lambda _record: 0)
            state.appended()
        else:
            controller.activate(*self._voter.previous_leader)
