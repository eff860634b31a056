"""The leader adds, removes and updates voters, one change at a time (AddVoterHandler and its siblings; KIP-853).

A new voter set takes effect when it is appended. Any majority of it overlaps any majority of the previous set, because
the two differ by one voter and the previous set is committed.
"""

from pykbroker.broker.pending import Pending
from pykbroker.broker.raft.quorum.leader_state import LeaderState
from pykbroker.broker.raft.quorum.voter_set import VoterNode, VoterSet, describe, is_voter, to_record
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

LOG = get_logger("pykbroker.raft")


class VoterChanges:
    """The voter changes of one leader epoch. The methods that start a change raise KafkaError.

    `candidate` is the node to be added, until its response to ApiVersions has been passed to on_versions().
    """

    def __init__(self, state: LeaderState, local: VoterNode, timeout: float) -> None:
        self.candidate: VoterNode | None = None
        self.deadline = float("inf")
        self._state = state
        self._log = state.log
        self._timeout = timeout
        self._pending: Pending[None] | None = None
        self._acks_when_committed = True
        # The directory ids and listeners that static voters have reported, for an upgrade of kraft.version.
        self._reported = {local.id: local}

    def add(self, voter: VoterNode, now: float, *, ack_when_committed: bool = True) -> Pending[None]:
        self._check_is_ready()
        if voter.id in self._state.voters:
            voters = describe(self._state.voters)
            raise KafkaError(
                ErrorCode.DUPLICATE_VOTER, f"The voter id for {voter} is already part of the set of voters {voters}."
            )
        self.candidate, self._acks_when_committed = voter, ack_when_committed
        return self._begin(now)

    def on_versions(self, kraft_versions: tuple[int, int]) -> None:
        """Appends the new voter set, if the candidate supports the quorum's kraft.version and has caught up."""
        if (voter := self.candidate) is None:
            return
        level = self._log.quorum.kraft_version
        if not kraft_versions[0] <= level <= kraft_versions[1]:
            self.abort(ErrorCode.INVALID_REQUEST, f"Cannot add {voter}: it does not support kraft.version {level}")
        elif not self._state.has_caught_up(voter):
            self.abort(ErrorCode.REQUEST_TIMED_OUT, f"Cannot add {voter}: it has not caught up with the metadata log")
        else:
            self.candidate = None
            self._append({**self._state.voters, voter.id: voter._replace(kraft_versions=kraft_versions)})
            if not self._acks_when_committed:
                self._complete()

    def remove(self, voter: VoterNode, now: float) -> Pending[None]:
        self._check_is_ready()
        voters = self._state.voters
        if not is_voter(voters, voter.id, voter.directory_id) or len(voters) == 1:
            raise KafkaError(
                ErrorCode.VOTER_NOT_FOUND, f"Cannot remove voter {voter} from the set of voters {describe(voters)}"
            )
        pending = self._begin(now)
        self._append({number: other for number, other in voters.items() if number != voter.id})
        return pending

    def update(self, voter: VoterNode) -> None:
        """Stores a voter's new listeners or versions. Does not wait for the commit."""
        self._check_is_ready()
        level, voters = self._log.quorum.kraft_version, self._state.voters
        if not voter.kraft_versions[0] <= level <= voter.kraft_versions[1]:
            raise KafkaError(ErrorCode.INVALID_REQUEST)
        if not is_voter(voters, voter.id, voter.directory_id):
            raise KafkaError(ErrorCode.VOTER_NOT_FOUND)
        if not level:
            self._reported[voter.id] = voter
        elif voters[voter.id] != voter:
            self._append({**voters, voter.id: voter})

    def upgraded_voters(self, kraft_version: int) -> list[VoterNode]:
        """Returns the static voters with their directory ids, for the first VotersRecord."""
        voters = [self._reported.get(number, voter) for number, voter in self._state.voters.items()]
        if unfit := [v.id for v in voters if v.directory_id == ZERO_UUID or v.kraft_versions[1] < kraft_version]:
            raise KafkaError(
                ErrorCode.INVALID_UPDATE_VERSION,
                f"Invalid upgrade of kraft.version to {kraft_version} because not all of the voters support it: "
                f"node {unfit[0]} is too old, or has not reported to this controller yet",
            )
        return voters

    def poll(self, now: float) -> None:
        """Completes the change if it is committed, or fails it after its deadline."""
        if self._pending is None:
            return
        if self.candidate is None and self._log.is_quorum_committed:
            self._complete()
        elif now >= self.deadline:
            self.abort(ErrorCode.REQUEST_TIMED_OUT, "The voter change was not committed in time")

    def abort(self, code: ErrorCode, message: str) -> None:
        """Fails the waiting request. A voter set that was appended may still be committed."""
        pending, self._pending, self.candidate, self.deadline = self._pending, None, None, float("inf")
        if pending is not None:
            pending.fail(KafkaError(code, message))

    def _check_is_ready(self) -> None:
        if self._pending is not None or not self._state.has_committed or not self._log.is_quorum_committed:
            raise KafkaError(
                ErrorCode.REQUEST_TIMED_OUT, "The leader has not yet committed its epoch, or the previous voter change"
            )

    def _begin(self, now: float) -> Pending[None]:
        self.deadline = now + self._timeout
        self._pending = Pending()
        self._state.on_change()
        return self._pending

    def _complete(self) -> None:
        assert self._pending is not None
        pending, self._pending, self.deadline = self._pending, None, float("inf")
        pending.complete(None)

    def _append(self, voters: VoterSet) -> None:
        self._log.append_voters(to_record(voters.values()))
        LOG.info("The voters of the metadata quorum are now %s", ", ".join(map(str, sorted(voters))))
        self._state.appended()
