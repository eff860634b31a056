"""A controller's part in the elections of the metadata quorum (KafkaRaftClient, QuorumState; KIP-595, KIP-996).

    UNATTACHED ──timeout──► PROSPECTIVE ──pre-votes──► CANDIDATE ──votes──► LEADER ──► RESIGNED ──► UNATTACHED
                             ▲      │ loses                │ timeout: back to PROSPECTIVE
               fetch timeout │      ▼
                             FOLLOWER  ◄── any role that learns of a leader

A voter has an observer, which fetches and holds the epoch and the leader. The voter does no I/O except on its own log
and its quorum-state file. Call poll() after every event and at next_deadline(), send the requests that it returns, and
pass each result to on_response() or on_failure(). Times are monotonic seconds.
"""

import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.metadata.features import KRAFT_VERSION
from pykbroker.broker.raft import control
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.ballot import Ballot
from pykbroker.broker.raft.quorum.leader_state import Leader, LeaderState
from pykbroker.broker.raft.quorum.membership import Membership
from pykbroker.broker.raft.quorum.observer import Observer, RaftRequest
from pykbroker.broker.raft.quorum.origin import SplitCluster
from pykbroker.broker.raft.quorum.outbox import FETCHES, Outbox
from pykbroker.broker.raft.quorum.quorum_messages import QuorumMessages
from pykbroker.broker.raft.quorum.quorum_state import QuorumState
from pykbroker.broker.raft.quorum.quorum_view import NO_LEADER, QuorumView
from pykbroker.broker.raft.quorum.voter_changes import VoterChanges
from pykbroker.broker.raft.quorum.voter_set import Address, Listener, VoterNode, is_voter, static_voters, to_record
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of
from pykbroker.text.addresses import host_and_port

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.raft.replicated_log import ReplicatedLog
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.messages import begin_quorum_epoch, end_quorum_epoch, vote

LOG = get_logger("pykbroker.raft")
# A leader resigns if no majority has fetched for this many fetch timeouts (LeaderState.CHECK_QUORUM_TIMEOUT_FACTOR).
CHECK_QUORUM_FACTOR: Final = 1.5
# Seconds before a failed request to a voter is repeated.
RETRY_PAUSE: Final = 0.1
# The share of the election timeout by which voters differ in when they stand, so that they rarely split the vote.
JITTER: Final = 0.2
NO_VOTE: Final = VoterNode(-1)


class Role(Enum):
    UNATTACHED = "unattached"
    FOLLOWER = "follower"
    PROSPECTIVE = "prospective"
    CANDIDATE = "candidate"
    LEADER = "leader"
    RESIGNED = "resigned"


class Voter:
    """A controller in a quorum. While it is not in the voter set, it only follows.

    `changes` is set while it leads. `previous_leader` is the last other leader's id, and the time of its last response.
    Unless `may_begin_log`, the node stands for election only when its log has records. `on_leader` is called after
    each change of role.
    """

    def __init__(
        self,
        *,
        local: VoterNode,
        voters: Mapping[int, Address],
        bootstrap: Sequence[Address],
        log: ReplicatedLog,
        state: LeaderState,
        config: BrokerConfig,
        now: float,
        joins: bool = False,
        rng: random.Random | None = None,
        checks_origin: bool = False,
    ) -> None:
        """If `joins`, a node that is not a voter asks to become one. Raises QuorumStateError, OSError."""
        self._rng = rng or random.Random()
        self.observer = Observer(
            node_id=local.id,
            cluster_id=state.cluster_id,
            directory_id=local.directory_id,
            voters=voters,
            bootstrap=bootstrap,
            log=log,
            config=config,
            rng=self._rng,
            checks_origin=checks_origin,
            elections=self,
        )
        self.observer.contact_at = now
        self.local = local
        self.on_leader: Callable[[], None] = lambda: None
        self.role = Role.UNATTACHED
        self.changes: VoterChanges | None = None
        self.previous_leader = (NO_LEADER, now)
        self.may_begin_log = True
        self.election_errors: dict[int, int] = {}  # the error code in each voter's last response
        self._log = log
        self._config = config
        self._static_ids = sorted(voters)
        self._listener = self.observer.listener
        self._fetch_timeout = config.controller_quorum_fetch_timeout_ms / 1000
        self._split: Exception | None = None
        self._replicas = state
        state.static_voters = static_voters(voters, self._listener)
        self._messages = QuorumMessages(state.cluster_id, local)
        self._membership = Membership(local, self._messages, log, config, joins=joins)
        self._election_timeout = config.controller_quorum_election_timeout_ms / 1000
        self._voted = NO_VOTE
        self._vote_epoch = self.epoch  # this node has voted in no later epoch
        self._deadline = self._due = now
        self.ballot = Ballot()
        self._has_fetched = False
        self._is_stopping = False
        self._fetched_at: dict[int, float] = {}
        self._successors: list[VoterNode] = []
        self._must_hear_resignation: set[int] = set()
        self._required_leader = NO_LEADER
        self._foreign: set[Address] = set()
        self._outbox = Outbox()
        self._stored = quorum_state.read(log.directory)
        self._resume(now)

    def _resume(self, now: float) -> None:
        """Continues in the role that the quorum-state file allows."""
        stored = self._stored
        if stored is not None and len(stored.voters) == 1 and len(self._static_ids) > 1 and self.epoch:
            # The log was written under a single voter, whose commits needed no other copy. Only it surely has them all.
            self._required_leader = stored.voters[0]
        if stored is not None and stored.leader_epoch == self.epoch:
            self._voted = VoterNode(stored.voted_id, stored.voted_directory_id)
            self.observer.leader_id = stored.leader_id
        if self._log.epoch == self.epoch:  # the only voter is leading already, and is about to get a second one
            self._start_leading(now)
        elif self.leader_id == self.local.id:
            self._resign(now)
        elif (address := self.observer.address_of(self.leader_id, {})) is not None:
            self._become_follower(address, now)
        else:
            # The first attempt need not wait, because a pre-vote disturbs no leader.
            self._enter(Role.UNATTACHED, now + self._jitter())

    # The state, for other components

    @property
    def epoch(self) -> int:
        return self.observer.epoch

    @property
    def leader_id(self) -> int:
        return self.observer.leader_id

    @property
    def leader(self) -> Address | None:
        return self.observer.leader

    @property
    def is_voter(self) -> bool:
        return is_voter(self._replicas.voters, self.local.id, self.local.directory_id)

    @property
    def required_leader(self) -> int:
        """The only node that may be elected, after a change from one static voter to several. Else NO_LEADER."""
        return self._required_leader

    def view(self, now: float) -> QuorumView:
        view = self.observer.view(now)
        unreachable = {number: reason for number, reason in view.unreachable.items() if number != self.local.id}
        if self.role is not Role.LEADER:
            return view._replace(unreachable=unreachable)
        for number, fetched_at in self._fetched_at.items():
            if now - fetched_at > self._fetch_timeout and number in view.voters and number != self.local.id:
                unreachable.setdefault(number, "it does not fetch the metadata log")
        return view._replace(leader_id=self.local.id, leaderless_seconds=0.0, unreachable=unreachable)

    def stop(self, now: float) -> None:
        """Resigns, and stands in no further election. The node still votes, so that a successor can be elected."""
        self._is_stopping = True
        if self.role is Role.LEADER:
            self._resign(now)

    # Driving

    def next_deadline(self) -> float:
        """Returns when poll() is due, as computed by its last call."""
        return self._due

    def poll(self, now: float) -> list[RaftRequest]:
        """Handles expired timeouts and returns the requests to send. Raises OSError, KafkaError, SplitCluster."""
        if self._split is not None:
            raise self._split
        if self.role is Role.LEADER:
            self._check_quorum(now)
        if self.role is not Role.LEADER and now >= self._deadline:
            self._on_timeout(now)
        self._due = self._deadline
        requests = []
        for request in self._wanted(now):
            self._outbox.add(request)
            requests.append(request)
        # A fetch tells the leader that the log is durable up to the fetch offset, so it must wait for the fsync.
        if self._seeks_leader and self._log.is_durable and not self._outbox.is_fetching:
            if (fetch := self.observer.next_request(now)) is None:
                self._due = min(self._due, self.observer.next_deadline())
            else:
                self._outbox.add(fetch)
                requests.append(fetch)
        return requests

    @property
    def _seeks_leader(self) -> bool:
        """A stopping leader fetches too. That is how it finds its successor, or learns that the others have stopped."""
        return self.role in (Role.FOLLOWER, Role.UNATTACHED) or (self.role is Role.RESIGNED and self._is_stopping)

    def expects(self, request: RaftRequest) -> bool:
        """Returns whether the request's result still matters. It does not after a change of role."""
        return self._outbox.expects(request)

    def on_failure(self, request: RaftRequest, reason: str, now: float) -> None:
        """Handles a request that could not be sent or got no response."""
        if not self.expects(request):
            return
        self._outbox.finish(request, now + self._pause())
        if request.api_key in FETCHES:
            self.observer.on_failure(request, reason, now)
            return
        self.observer.unreachable[request.where] = reason
        if request.api_key == ApiKey.API_VERSIONS and self.changes is not None:
            self.changes.abort(ErrorCode.REQUEST_TIMED_OUT, f"Cannot reach the new voter: {reason}")
        elif request.api_key == ApiKey.VOTE:
            self._count_votes(now)

    def on_response(self, request: RaftRequest, response: Message, now: float) -> None:
        """Handles a response. Raises the fatal errors of Observer.on_response()."""
        if not self.expects(request):
            return
        self._outbox.finish(request, now + self._pause())
        if request.api_key in FETCHES:
            self.observer.on_response(request, response, now)
            return
        self.observer.unreachable.pop(request.where, None)
        if request.api_key == ApiKey.API_VERSIONS:
            self._on_versions(response)
        elif request.api_key in (ApiKey.VOTE, ApiKey.BEGIN_QUORUM_EPOCH, ApiKey.END_QUORUM_EPOCH):
            self._on_election_response(request, response, now)
        else:
            self._membership.on_response(request.api_key, response, self.epoch)

    def _pause(self) -> float:
        return self._fetch_timeout / 2 if self.role is Role.LEADER else RETRY_PAUSE

    def _wanted(self, now: float) -> Iterator[RaftRequest]:
        """Yields the requests other than fetches that the role calls for, and that may be sent now."""
        log, messages = self._log, self._messages
        if self.role is Role.FOLLOWER:
            is_current = self._has_fetched and log.end_offset >= log.committed_end
            if not is_current or self._is_stopping or self.leader is None or self._outbox.is_busy(self.leader):
                return
            if message := self._membership.next_request(self._replicas.voters, self.epoch, now):
                yield self._request(self.leader, self.leader_id, message)
            return
        new = None if self.changes is None else self.changes.candidate
        if new is not None and (where := new.address(self._listener)) is not None and not self._outbox.is_busy(where):
            yield self._request(where, new.id, messages.api_versions())
        for voter in self._replicas.voters.values():
            if voter.id == self.local.id or not self._needs_request(voter, now):
                continue
            if (where := voter.address(self._listener)) is None or self._outbox.is_busy(where):
                continue
            if now < (not_before := self._outbox.pause_end(where, now)):
                self._due = min(self._due, not_before)
            elif self.role is Role.LEADER:
                yield self._request(where, voter.id, messages.begin_quorum_epoch(voter, self.epoch))
            elif self.role is Role.RESIGNED:
                yield self._request(where, voter.id, messages.end_quorum_epoch(self.epoch, self._successors))
            else:
                pre_vote = self.role is Role.PROSPECTIVE
                message = messages.vote(voter, self.epoch, log.last_epoch, log.end_offset, pre_vote=pre_vote)
                yield self._request(where, voter.id, message)

    def _needs_request(self, voter: VoterNode, now: float) -> bool:
        if self.role is Role.LEADER:
            return not self._replicas.has_fetched(voter) or now - self._fetched_at[voter.id] >= self._fetch_timeout / 2
        if self.role is Role.RESIGNED:
            return voter.id in self._must_hear_resignation
        return self.role is not Role.UNATTACHED and not self.ballot.has_voted(voter.id)

    def _request(self, where: Address, node_id: int, message: Message) -> RaftRequest:
        timeout = self._config.controller_quorum_request_timeout_ms / 1000
        return RaftRequest(where, message.API_KEY, message, timeout, node_id)

    # Roles

    def _enter(self, role: Role, deadline: float) -> None:
        """Changes the role. The epoch, the leader and the vote are durable before any message reveals them."""
        self._persist()
        if self.changes is not None:
            self.changes.abort(ErrorCode.NOT_LEADER_OR_FOLLOWER, "This controller is no longer the leader")
            self.changes = None
        self.role, self._deadline = role, deadline
        self._has_fetched = False
        self._outbox.clear()
        self.observer.start_over()
        if role is not Role.LEADER:
            known = self.local.address(self._listener) if role is Role.RESIGNED else self.leader
            # Kafka cannot handle a response that names a leader without its address.
            self._replicas.follow(Leader(self.leader_id if known else NO_LEADER, self.epoch, known or ("", 0)))
        self.on_leader()

    def _persist(self) -> None:
        voted = self._voted
        if voted != NO_VOTE:
            self._vote_epoch = self.epoch
        if self._log.quorum.kraft_version:
            state = QuorumState(self.leader_id, self.epoch, voted.id, voted.directory_id, version=1)
        else:
            # Without static voters, the stored ones still show which quorum wrote the log.
            listed = self._static_ids or (self._stored.voters if self._stored else ())
            voters = listed if self._required_leader == NO_LEADER else [self._required_leader]
            state = QuorumState(self.leader_id, self.epoch, voted.id, voters=tuple(voters))
        if state != self._stored:
            quorum_state.write(self._log.directory, state, self._log.files)
            self._stored = state

    def _begin_epoch(self, epoch: int) -> None:
        self.observer.epoch, self._voted = epoch, NO_VOTE
        self.observer.leader_id, self.observer.leader = NO_LEADER, None

    def on_split(self, error: Exception, now: float) -> None:
        """Makes the next poll() fail. Forgets the leader, which may be that of the other log, so a restart works."""
        self._split = self.observer.advice.explain(error)
        self.observer.leader_id, self.observer.leader = NO_LEADER, None
        if not self.is_voter:  # only a voter can make its own quorum adopt a higher epoch
            self.observer.epoch = max(self._vote_epoch, self._log.last_epoch)
        if self._voted == NO_VOTE:  # the epoch has had its election, so no other candidate may get this vote
            self._voted = VoterNode(self.local.id, self.local.directory_id)
        self._enter(Role.UNATTACHED, now)

    def _election_deadline(self, now: float) -> float:
        return now + self._election_timeout * (1 + self._rng.random())

    def _jitter(self) -> float:
        return self._election_timeout * JITTER * self._rng.random()

    def _on_timeout(self, now: float) -> None:
        # The change of role cancels these requests before they can time out.
        for request in self._outbox.requests:
            if request.api_key == ApiKey.VOTE:
                self.observer.unreachable[request.where] = f"{host_and_port(*request.where)}: no response to Vote"
        if self.role is Role.RESIGNED and not self._is_stopping:
            self._begin_epoch(self.epoch + 1)
            self._enter(Role.UNATTACHED, now + self._jitter())
        elif self.role is Role.PROSPECTIVE:
            if self._has_majority(granted=True) and not self.ballot.has_rejection:
                self._become_candidate(now)
            else:
                self._give_up_election(now + self._jitter(), now)
        elif self._may_stand():
            self._open_ballot()
            self._enter(Role.PROSPECTIVE, self._election_deadline(now))
            self._count_votes(now)
        else:
            self._has_fetched = False
            self._deadline = self._election_deadline(now)

    def _may_stand(self) -> bool:
        if self._is_stopping or self._required_leader not in (NO_LEADER, self.local.id):
            return False
        if self._log.lost_end is not None or not (self.may_begin_log or self._log.end_offset):
            return False
        # A voter whose removal is not committed may have the only log that the remaining voters can elect.
        return self.is_voter or is_voter(self._log.previous_voters, self.local.id, self.local.directory_id)

    def _open_ballot(self) -> None:
        self.ballot = Ballot()
        if self.is_voter:
            self.ballot.record(self.local.id, granted=True)

    def _has_majority(self, *, granted: bool) -> bool:
        return self.ballot.has_majority(len(self._replicas.voters), granted=granted)

    def _count_votes(self, now: float) -> None:
        if self.role is Role.CANDIDATE:
            if self._has_majority(granted=True):
                self._become_leader(now)
        elif self._has_majority(granted=False):
            self._give_up_election(self._election_deadline(now), now)
        elif self._has_majority(granted=True) and (self._log.end_offset or self._is_unopposed()):
            self._become_candidate(now)

    def _is_unopposed(self) -> bool:
        """Returns whether every voter has granted its pre-vote, or has failed to respond in this round.

        A node with an empty log requires this. Otherwise two new nodes could outvote the only one that has metadata.
        """
        voters = self._replicas.voters
        tried = {number for number, voter in voters.items() if self._outbox.has_tried(voter.address(self._listener))}
        return self.ballot.is_unopposed(voters, tried)

    def _give_up_election(self, deadline: float, now: float) -> None:
        if self.leader is not None:
            self._become_follower(self.leader, now)
        else:
            self._enter(Role.UNATTACHED, deadline)

    def _become_follower(self, address: Address, now: float) -> None:
        self.observer.leader = address
        self._enter(Role.FOLLOWER, now + self._fetch_timeout + self._jitter())

    def _become_candidate(self, now: float) -> None:
        self._begin_epoch(self.epoch + 1)
        self._voted = VoterNode(self.local.id, self.local.directory_id)
        self._open_ballot()
        self._enter(Role.CANDIDATE, self._election_deadline(now))
        self._count_votes(now)

    def _become_leader(self, now: float) -> None:
        self.observer.leader_id = self.local.id
        self._persist()
        log, voters, record = self._log, self._replicas.voters, None
        is_recorded = log.voters_are_in_log and voters.get(self.local.id) == self.local
        if log.quorum.voters is not None and self.is_voter and not is_recorded:
            record = to_record({**voters, self.local.id: self.local}.values())
        epoch_start = log.end_offset
        log.lead(self.epoch, control.leader_change(self.local.id, sorted(voters), self.ballot.granting), record)
        self._replicas.lead(epoch_start)
        self._start_leading(now)
        LOG.info("This node, controller %d, leads the metadata quorum in epoch %d", self.local.id, self.epoch)
        self._replicas.appended()

    def _start_leading(self, now: float) -> None:
        self.observer.leader = self.local.address(self._listener)
        self._fetched_at = dict.fromkeys(self._replicas.voters, now)
        self._enter(Role.LEADER, now)
        self.changes = VoterChanges(
            self._replicas, self.local, self._config.controller_quorum_request_timeout_ms / 1000
        )
        self.observer.note_contact(now)

    def _check_quorum(self, now: float) -> None:
        """Resigns if no majority has fetched recently, or if this node's removal is committed."""
        assert self.changes is not None
        voters, fetchers = self._replicas.voters, self._replicas.take_fetchers()
        for number, voter in voters.items():
            if number in fetchers or number not in self._fetched_at or number == self.local.id:
                self._fetched_at[number] = now
            if number in fetchers and (self.observer.unreachable or self.election_errors):
                self.observer.unreachable.pop(voter.address(self._listener) or ("", 0), None)
                self.election_errors.pop(number, None)
        if len(self._fetched_at) > len(voters):
            self._fetched_at = {number: self._fetched_at[number] for number in voters}
        self.changes.poll(now)
        if self._required_leader != NO_LEADER and self._replicas.has_committed:
            self._allow_any_leader()
        self.observer.contact_at = sorted(self._fetched_at.values(), reverse=True)[len(voters) // 2]
        expiry = self.observer.contact_at + CHECK_QUORUM_FACTOR * self._fetch_timeout
        if now >= expiry:
            LOG.warning(
                "This controller resigns, because no majority of the voters has fetched for %.1f s; silent: %s",
                now - self.observer.contact_at,
                self.view(now).name_unreachable(),
            )
            self._resign(now)
        elif self._is_stopping or (not self.is_voter and self._log.is_quorum_committed):
            self._resign(now)
        else:
            self._deadline = min(expiry, self.changes.deadline, now + self._fetch_timeout / 2)

    def _resign(self, now: float) -> None:
        others = [voter for voter in self._replicas.voters.values() if voter.id != self.local.id]
        self._successors = sorted(others, key=lambda voter: -self._replicas.end_offset_of(voter))
        self._must_hear_resignation = {voter.id for voter in others}
        self.observer.leader, self.observer.is_in_contact = None, False
        self._enter(Role.RESIGNED, self._election_deadline(now) if others else now)

    def _allow_any_leader(self) -> None:
        self._required_leader = NO_LEADER
        self._persist()

    # Called by the observer (see Elections). Requests and responses of other voters go to learn() too.

    def learn(self, leader_id: int, epoch: int, nodes: Mapping[int, Address], now: float) -> bool:
        try:
            self.observer.check_one_leader(leader_id, epoch)
        except SplitCluster as error:
            self.on_split(error, now)
            return True
        # A node that has lost its disk can be told that it is the leader.
        address = None if leader_id == self.local.id else self.observer.address_of(leader_id, nodes)
        if epoch < self.epoch:
            return False
        if epoch == self.epoch:
            if address is None:
                return False
            if self.leader is not None:
                self.observer.leader = address  # the address in this node's log can be out of date
                return False
        if epoch > self.epoch:
            self._begin_epoch(epoch)
        if address is not None:
            self.observer.leader_id = leader_id
            self._become_follower(address, now)
            self.observer.log_leader()
        elif self.role in (Role.LEADER, Role.FOLLOWER):
            self._enter(Role.UNATTACHED, self._election_deadline(now))
        else:
            # Keep the deadline, so that a candidate that cannot win does not keep postponing this node's candidacy.
            self._enter(Role.UNATTACHED, self._deadline)
        return True

    def on_fetched(self, now: float) -> None:
        self._has_fetched = True
        self.election_errors.clear()
        self._deadline = now + self._fetch_timeout + self._jitter()
        self.previous_leader = (self.leader_id, now)
        if self._required_leader != NO_LEADER and self._log.end_offset >= self._log.committed_end:
            self._allow_any_leader()

    def tolerates_other_cluster(self, where: Address) -> bool:
        """Tolerates a minority of voters from another cluster, because they are the ones that must stop."""
        if not self.is_voter:
            return False
        self._foreign.add(where)
        return 2 * len(self._foreign) <= len(self._replicas.voters)

    # Responses of other voters

    def _on_election_response(self, request: RaftRequest, response: Any, now: float) -> None:
        entries = [entry for topic in response.topics for entry in topic.partitions]
        if response.error_code == ErrorCode.UNSUPPORTED_VERSION and self.role is Role.PROSPECTIVE:
            self._become_candidate(now)  # that voter predates KIP-996
            return
        if response.error_code or not entries:
            self.observer.on_error(response.error_code, request.where, now)
            return
        entry = entries[0]
        self.election_errors[request.node_id] = entry.error_code
        is_granted = request.api_key == ApiKey.VOTE and entry.vote_granted and entry.leader_epoch == self.epoch
        nodes = {node.node_id: (node.host, node.port) for node in response.node_endpoints}
        if not is_granted and self.learn(entry.leader_id, entry.leader_epoch, nodes, now):
            return
        if entry.error_code:
            problem = f"{API_TABLE[request.api_key].name} returned {error_of(entry.error_code).name}"
            self.observer.unreachable[request.where] = f"{host_and_port(*request.where)}: {problem}"
        elif request.api_key == ApiKey.VOTE:
            self.ballot.record(request.node_id, granted=is_granted)
            self._count_votes(now)
        elif request.api_key == ApiKey.END_QUORUM_EPOCH:
            self._must_hear_resignation.discard(request.node_id)

    def _on_versions(self, response: Any) -> None:
        if self.changes is not None:
            ranges = {key.name: (key.min_version, key.max_version) for key in response.supported_features}
            self.changes.on_versions(ranges.get(KRAFT_VERSION, (0, 0)))

    # Requests of other voters. The caller has checked the cluster id, and that the epoch is not stale.

    def on_vote(self, voter_id: int, request: vote.PartitionData, now: float) -> bool:
        """Returns whether the vote is granted. Raises KafkaError(INVALID_VOTER_KEY), OSError."""
        self.learn(NO_LEADER, request.replica_epoch, {}, now)
        self._check_key(VoterNode(voter_id, request.voter_directory_id))
        is_up_to_date = (request.last_offset_epoch, request.last_offset) >= self._log.acknowledged_end
        if self.role is Role.LEADER or self._required_leader not in (NO_LEADER, request.replica_id):
            return False
        if request.pre_vote:
            return is_up_to_date and not self._has_fetched
        if self.role not in (Role.UNATTACHED, Role.PROSPECTIVE):
            return False
        if self._voted != NO_VOTE:
            return self._voted.matches(request.replica_id, request.replica_directory_id)
        if self.leader_id != NO_LEADER or not is_up_to_date:
            return False
        self._voted = VoterNode(request.replica_id, request.replica_directory_id)
        self._enter(Role.UNATTACHED, self._election_deadline(now))
        return True

    def on_begin_epoch(self, request: begin_quorum_epoch.BeginQuorumEpochRequest, now: float) -> None:
        """Follows the new leader. Raises KafkaError(INVALID_VOTER_KEY), OSError."""
        entry = request.topics[0].partitions[0]
        self.learn(entry.leader_id, entry.leader_epoch, self._leader_address(entry.leader_id, request), now)
        self._check_key(VoterNode(request.voter_id, entry.voter_directory_id))

    def on_end_epoch(self, request: end_quorum_epoch.EndQuorumEpochRequest, now: float) -> None:
        """Stands for election after a pause that grows with this node's place among the successors. Raises OSError."""
        entry = request.topics[0].partitions[0]
        self.learn(entry.leader_id, entry.leader_epoch, self._leader_address(entry.leader_id, request), now)
        if self.role is not Role.FOLLOWER or self.leader_id != entry.leader_id:
            return
        successors = [candidate.candidate_id for candidate in entry.preferred_candidates] or entry.preferred_successors
        place = successors.index(self.local.id) if self.local.id in successors else len(successors)
        max_pause = self._config.controller_quorum_election_backoff_max_ms / 1000
        self.observer.is_in_contact = False
        self._enter(Role.FOLLOWER, now + (max_pause / 2 ** min(len(successors) - place, 30) if place else 0))

    def _leader_address(self, leader_id: int, request: Any) -> dict[int, Address]:
        listeners = tuple(Listener(each.name, each.host, each.port) for each in request.leader_endpoints)
        address = VoterNode(leader_id, listeners=listeners).address(self._listener)
        return {} if address is None else {leader_id: address}

    def _check_key(self, addressed: VoterNode) -> None:
        """Rejects a request for another node, or for this node before it lost its disk."""
        if addressed.id >= 0 and not addressed.matches(self.local.id, self.local.directory_id):
            raise KafkaError(ErrorCode.INVALID_VOTER_KEY)
