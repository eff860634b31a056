"""Follows a remote quorum without voting: finds the leader, fetches, truncates on divergence, loads snapshots.

The observer does no I/O except on its own log. Call `next_request(now)`, then `on_response` or `on_failure`, one
request at a time. `replicated_log.py` tracks which records are committed. Kafka: KafkaRaftClient as an observer;
KIP-595, KIP-630, KIP-853.
"""

import random
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, cast

from pykbroker.broker.config.directories import log_directories
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.origin import Advice, OriginCheck, Probe, SplitCluster
from pykbroker.broker.raft.quorum.quorum_state import QuorumState
from pykbroker.broker.raft.quorum.quorum_view import NO_LEADER, QuorumView
from pykbroker.broker.raft.quorum.voter_set import Address
from pykbroker.broker.raft.replicated_log import MetadataLost, ReplicatedLog, SnapshotDownload
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import METADATA_TOPIC_ID, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of
from pykbroker.protocol.messages.fetch import (
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    PartitionData,
    ReplicaState,
)
from pykbroker.text.addresses import host_and_port

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.raft.quorum.id_search import SnapshotScan
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.messages.fetch_snapshot import FetchSnapshotRequest, FetchSnapshotResponse

LOG = get_logger("pykbroker.observer")
# How long the leader may delay a fetch that has no new data (KafkaRaftClient.MAX_FETCH_WAIT_MS).
FETCH_WAIT_MS: Final = 500
# The pause between failed attempts grows to this many seconds.
MAX_BACKOFF: Final = 0.25
_UNKNOWN_VALUE: Final = -1
# Errors which mean that our view of the leader or its epoch differs from the controller's.
_LEADERSHIP_ERRORS = (ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_LEADER_EPOCH)
_CONTROLLERS_BEHIND = (
    "The controllers respond, but their epoch is older than this node's metadata, so they have lost their data."
)
_CONTROLLERS_REPLACED = "The controllers respond, but now belong to another cluster."


class RaftRequest(NamedTuple):
    """A request to the controller at `where`. `timeout` is in seconds. A fetch has no `node_id`."""

    where: Address
    api_key: int
    message: Message
    timeout: float
    node_id: int = -1
    probe: Probe | None = None


class WrongCluster(Exception):
    """The controllers' cluster id differs from that of our directories. The message is meant for the user."""


class Elections(Protocol):
    """The voter that an observer fetches for. It changes the epoch and the leader, and writes the quorum-state file."""

    def learn(self, leader_id: int, epoch: int, nodes: Mapping[int, Address], now: float) -> bool:
        """Handles the leader and the epoch that a response reports. Returns whether they were news."""

    def on_fetched(self, now: float) -> None:
        """Handles a fetch that the leader has served."""

    def on_split(self, error: Exception, now: float) -> None:
        """Handles evidence that the leader's log does not continue this node's."""

    def tolerates_other_cluster(self, where: Address) -> bool:
        """Returns whether this node may go on although the controller at `where` has another cluster id."""


class Observer:
    """The observer's state machine.

    `leader` is the active controller's address, if known, and `on_leader` is called when it changes. `is_accepted` is
    true once a leader has served a fetch. `on_saved` is called with the high watermark when this node has saved its
    metadata as a precaution, and has since caught up with the leader.
    """

    def __init__(
        self,
        *,
        node_id: int,
        cluster_id: str,
        directory_id: Uuid,
        voters: Mapping[int, Address],
        bootstrap: Sequence[Address],
        log: ReplicatedLog,
        config: BrokerConfig,
        rng: random.Random | None = None,
        checks_origin: bool = False,
        elections: Elections | None = None,
    ) -> None:
        """`voters` is the value of controller.quorum.voters, and `bootstrap` that of
        controller.quorum.bootstrap.servers. Without `checks_origin`, the node trusts any leader, as Kafka does.
        A controller passes its `elections`, and a broker has none.

        Raises QuorumStateError, OSError.
        """
        state = self._stored = quorum_state.read(log.directory)
        self.epoch = max(state.leader_epoch if state is not None else 0, log.last_epoch)
        self.leader_id = NO_LEADER
        self.leader: Address | None = None
        self.on_leader: Callable[[], None] = _nothing
        self.on_saved: Callable[[int], None] = _nothing
        self.advice = Advice(log, node_id, cluster_id, voters, state.voters if state is not None else ())
        self.is_accepted = False
        self.last_failure = "no request was sent yet"
        self._elections = elections
        self._is_broker = elections is None
        self._node_id = node_id
        self._cluster_id = cluster_id
        self._directory_id = directory_id
        self._voters = dict(voters)
        self._log = log
        self._origin = OriginCheck(log, log_directories(config)) if checks_origin else None
        self._config = config
        self._controllers = [*bootstrap, *(voter for voter in voters.values() if voter not in bootstrap)]
        (rng or random.Random()).shuffle(self._controllers)
        self._turn = 0
        self._failures = 0
        self._retry_at = 0.0
        self._silent_since: float | None = None
        self._has_warned = False
        self._download: SnapshotDownload | None = None
        self.listener = next(iter(config.controller_listener_names), "").upper()
        self._fetch_timeout = config.controller_quorum_fetch_timeout_ms / 1000
        # The last error of each controller whose latest request failed.
        self.unreachable: dict[Address, str] = {}
        self._lost: dict[Address, str] = {}  # the controllers that seem to have lost their data, with the evidence
        self.contact_at = float("inf")  # the time of the last response from a leader
        self.is_in_contact = False

    def view(self, now: float) -> QuorumView:
        voters = self._voter_addresses()
        silence = max(now - self.contact_at, 0.0)
        has_leader = self.is_in_contact and self.leader is not None and silence <= self._fetch_timeout
        failed = {number: self.unreachable[where] for number, where in voters.items() if where in self.unreachable}
        view = QuorumView(
            self.leader_id if has_leader else NO_LEADER, self.epoch, 0 if has_leader else silence, voters, failed
        )
        return view._replace(misconfigured=(loss,)) if (loss := self.describe_loss()) else view

    def describe_loss(self) -> str:
        """Returns what a broker's user must do if a majority of the controllers has lost its data, or else nothing."""
        # A majority has voted in the epoch of every record, so it can only be behind if it has lost its state.
        controllers = list(self._voter_addresses().values()) or self._controllers
        count = len(self._lost.keys() & controllers)
        if self._is_broker and 2 * count > len(controllers) and 2 * count > len(self.advice.voters()):
            return f"{max(self._lost.values())} {self.advice.after_empty_start()}"
        return ""

    @property
    def has_new_copy(self) -> bool:
        """Whether this node has saved its metadata, and has not caught up with the leader since."""
        return self._origin is not None and self._origin.has_new_copy

    def _voter_addresses(self) -> Mapping[int, Address | None]:
        recorded = self._log.quorum.voter_set
        return {number: voter.address(self.listener) for number, voter in recorded.items()} or self._voters

    # Called by observer_loop, or by the voter

    def next_deadline(self) -> float:
        """Returns when the next request is due, in clock.monotonic seconds."""
        return self._retry_at

    def next_request(self, now: float) -> RaftRequest | None:
        """Returns the next Fetch or FetchSnapshot request, or None before next_deadline()."""
        if now < self._retry_at:
            return None
        timeout = self._config.controller_quorum_request_timeout_ms / 1000
        if self._origin is not None and (probe := self._origin.due_probe()) is not None:
            return RaftRequest(self._fetch_target(), ApiKey.FETCH, self._probe(probe), timeout, probe=probe)
        if (download := self._due_download()) is not None and self.leader is not None and not self._failures:
            return RaftRequest(self.leader, ApiKey.FETCH_SNAPSHOT, self._fetch_snapshot(download), timeout)
        return RaftRequest(self._fetch_target(), ApiKey.FETCH, self._fetch(), timeout)

    def on_failure(self, request: RaftRequest, reason: str, now: float) -> None:
        """Backs off after a request that could not be sent or got no response."""
        self.unreachable[request.where] = reason
        self._failed(reason, now)

    def on_response(self, request: RaftRequest, response: Message, now: float) -> None:
        """Handles a response.

        Corrupt data is fetched again. Raises WrongCluster, MetadataLost, KafkaError (KAFKA_STORAGE_ERROR) or OSError,
        all of them fatal.
        """
        self.unreachable.pop(request.where, None)
        try:
            if request.api_key == ApiKey.FETCH_SNAPSHOT:
                self._on_snapshot(cast("FetchSnapshotResponse", response), request.where, now)
            else:
                self._on_fetch(cast(FetchResponse, response), request, now)
        except MetadataLost as error:
            if self._elections is None:
                self._on_split(error)
            else:
                self._elections.on_split(error, now)
        except (KafkaError, MalformedFrame) as error:
            if isinstance(error, KafkaError) and error.code == ErrorCode.KAFKA_STORAGE_ERROR:
                raise
            self._give_up_download()
            self._failed(f"{_text(request.where)}: {error}", now)

    def start_over(self) -> None:
        """Forgets the failures, the download and the check of the leader's log, after a voter's change of role."""
        self._failures, self._retry_at = 0, 0.0
        self._give_up_download()
        self._doubt_origin()

    # Requests

    def _fetch_target(self) -> Address:
        """Returns the controller to fetch from.

        After a failure, alternates between the leader and other controllers.
        """
        if self.leader is not None and self._failures % 2 == 0:
            return self.leader
        known = list(dict.fromkeys([*self._controllers, *filter(None, self._voter_addresses().values())]))
        others = [each for each in known if each != self.leader] or known
        if not others:
            assert self.leader is not None
            return self.leader
        self._turn += 1
        return others[self._turn % len(others)]

    def _fetch(self) -> FetchRequest:
        partition = FetchPartition(
            partition=0,
            current_leader_epoch=self.epoch,
            fetch_offset=self._log.end_offset,
            last_fetched_epoch=self._log.last_epoch,
            replica_directory_id=self._directory_id,
            high_watermark=self._log.high_watermark if self.is_accepted else _UNKNOWN_VALUE,
        )
        return FetchRequest(
            cluster_id=self._cluster_id,
            replica_state=ReplicaState(replica_id=self._node_id),
            max_wait_ms=FETCH_WAIT_MS,
            min_bytes=0,
            max_bytes=self._config.controller_quorum_fetch_max_bytes,
            session_epoch=-1,
            topics=[FetchTopic(topic_id=METADATA_TOPIC_ID, partitions=[partition])],
        )

    def _probe(self, probe: Probe) -> FetchRequest:
        """Builds a fetch that acknowledges nothing. With the leader's own epoch, any offset in its log is valid."""
        request = self._fetch()
        request.replica_state, request.max_wait_ms = ReplicaState(), 0
        partition = request.topics[0].partitions[0]
        partition.fetch_offset = probe.offset
        partition.last_fetched_epoch = self.epoch if probe.last_fetched_epoch is None else probe.last_fetched_epoch
        return request

    def _due_download(self) -> SnapshotDownload | SnapshotScan | None:
        return (self._origin.scan if self._origin is not None else None) or self._download

    def _fetch_snapshot(self, download: SnapshotDownload | SnapshotScan) -> FetchSnapshotRequest:
        from pykbroker.protocol.messages import fetch_snapshot as messages

        snapshot_id = messages.SnapshotId(download.snapshot_id.end_offset, download.snapshot_id.epoch)
        partition = messages.PartitionSnapshot(
            partition=0,
            current_leader_epoch=self.epoch,
            snapshot_id=snapshot_id,
            position=download.position,
            replica_directory_id=self._directory_id,
        )
        return messages.FetchSnapshotRequest(
            cluster_id=self._cluster_id,
            replica_id=self._node_id,
            max_bytes=self._config.controller_quorum_fetch_snapshot_max_bytes,
            topics=[messages.TopicSnapshot(name="__cluster_metadata", partitions=[partition])],
        )

    # Responses

    def _on_fetch(self, response: FetchResponse, request: RaftRequest, now: float) -> None:
        where = request.where
        if response.error_code:
            return self.on_error(response.error_code, where, now)
        entries = [entry for topic in response.responses for entry in topic.partitions]
        if not entries:
            return self._failed(f"{_text(where)}: the response lacks the metadata partition", now)
        entry = entries[0]
        nodes = {node.node_id: (node.host, node.port) for node in response.node_endpoints}
        if 0 <= entry.current_leader.leader_epoch < self._log.last_epoch:
            self._note_loss(where, _CONTROLLERS_BEHIND)
        else:
            self._lost.pop(where, None)
        has_news = self._learn(entry.current_leader.leader_id, entry.current_leader.leader_epoch, nodes, now)
        if entry.error_code in _LEADERSHIP_ERRORS and has_news:
            self._failures, self._retry_at = 0, now
            return None
        if entry.error_code:
            return self._failed(f"{_text(where)}: Fetch returned {error_of(entry.error_code).name}", now)
        if entry.current_leader.leader_epoch < self.epoch or self.leader is None:
            return self._failed(f"{_text(where)}: response from stale epoch {entry.current_leader.leader_epoch}", now)
        if self._origin is not None and request.probe is not None:
            # Ignore the response to an outdated probe. News of a leader restarts the check.
            if request.probe == self._origin.due_probe() and (replacement := self._origin.on_probe(entry)):
                self._start_download(replacement)
            self._failures = 0
            if self._origin.is_searching:  # an election would restart the search
                self._on_fetched(now)
        elif self._origin is None or self._origin.admits(entry, is_broker=self._is_broker):
            self._follow(entry, now)
        return None

    def _follow(self, entry: PartitionData, now: float) -> None:
        """Applies the leader's Fetch response: truncates, starts a snapshot download, or appends."""
        self._persist()
        if entry.diverging_epoch.epoch >= 0 and entry.diverging_epoch.end_offset >= 0:
            offset = self._log.truncate(entry.diverging_epoch.epoch, entry.diverging_epoch.end_offset)
            LOG.info("Truncated the metadata log to offset %d, where it diverged from the leader's", offset)
        elif entry.snapshot_id.epoch >= 0 or entry.snapshot_id.end_offset >= 0:
            self._start_download(SnapshotId(entry.snapshot_id.end_offset, entry.snapshot_id.epoch))
        else:
            if entry.records:
                self._log.append_as_follower(bytearray(entry.records), self.epoch)
            self._log.commit(entry.high_watermark)
            if self._origin is not None and self.has_new_copy and 0 <= entry.high_watermark <= self._log.end_offset:
                self._origin.has_new_copy = False
                self.on_saved(entry.high_watermark)
        self._on_fetched(now)

    def _on_snapshot(self, response: FetchSnapshotResponse, where: Address, now: float) -> None:
        download = self._due_download()
        entries = [entry for topic in response.topics for entry in topic.partitions]
        if response.error_code or not entries or download is None:
            # Kafka 4.3.1 reports any partition error as error code -1. The cause is unknown, so restart with a Fetch.
            self._give_up_download()
            return self.on_error(response.error_code, where, now)
        entry = entries[0]
        self._learn(entry.current_leader.leader_id, entry.current_leader.leader_epoch, {}, now)
        if self._due_download() is not download:  # a new leader has ended the download
            return None
        left = entry.size - download.position
        if entry.error_code or entry.position != download.position or not 0 < len(entry.unaligned_records) <= left:
            self._give_up_download()
            return self._failed(f"{_text(where)}: FetchSnapshot returned {error_of(entry.error_code).name}", now)
        download.add(entry.unaligned_records)
        if download.position == entry.size and self._origin is not None and download is self._origin.scan:
            download.finish()
            self._origin.on_snapshot_scanned(self.leader_id)
        elif download.position == entry.size:
            self._download = None
            download.finish()
            if self._origin is not None:
                self._origin.on_snapshot_installed()
            LOG.info(
                "Downloaded a metadata snapshot up to offset %d (%d bytes)", download.snapshot_id.end_offset, entry.size
            )
        self._on_fetched(now)
        return None

    def on_error(self, code: int, where: Address, now: float) -> None:
        """Backs off after a response with a top-level error. Raises WrongCluster."""
        reason = f"{_text(where)}: the controller returned {error_of(code).name}"
        if code == ErrorCode.INCONSISTENT_CLUSTER_ID:
            if self._elections is not None and self._elections.tolerates_other_cluster(where):
                reason = f"{_text(where)} belongs to another cluster"
            elif self.is_accepted:
                self._note_loss(where, _CONTROLLERS_REPLACED)
            else:
                raise self._wrong_cluster(where)
        self.unreachable[where] = reason
        self._failed(reason, now)

    def _wrong_cluster(self, where: Address) -> WrongCluster:
        restore = f"{self.advice.after_empty_start()} " if self._is_broker and self._log.end_offset else ""
        return WrongCluster(
            f"The controller at {_text(where)} belongs to another cluster than this node's data, whose cluster.id is "
            f"{self._cluster_id}. If that is the wrong controller, correct controller.quorum.bootstrap.servers (or "
            f".voters). {restore}To join the other cluster without this node's topics, give it an empty directory, "
            "and set CLUSTER_ID to the cluster.id in that controller's meta.properties."
        )

    def _note_loss(self, where: Address, evidence: str) -> None:
        was_known = bool(self.describe_loss())
        self._lost[where] = evidence
        if not was_known and (loss := self.describe_loss()):
            LOG.error("%s", loss)

    def _learn(self, leader_id: int, epoch: int, nodes: Mapping[int, Address], now: float) -> bool:
        """Notes the reported leader and epoch if they are newer than ours, and returns whether they were."""
        if self._elections is not None:
            return self._elections.learn(leader_id, epoch, nodes, now)
        self.check_one_leader(leader_id, epoch)
        address = self.address_of(leader_id, nodes)
        if epoch < self.epoch or (epoch == self.epoch and leader_id in (NO_LEADER, self.leader_id)):
            if epoch == self.epoch and leader_id >= 0 and address is not None:
                self.leader = address
            return False
        self.epoch, self.leader_id, self.leader = epoch, leader_id, address if leader_id >= 0 else None
        self._doubt_origin()
        self.log_leader()
        self.on_leader()
        return True

    def check_one_leader(self, leader_id: int, epoch: int) -> None:
        """Raises SplitCluster if the epoch has another leader already (KafkaRaftClient.hasConsistentLeader)."""
        if epoch == self.epoch and leader_id >= 0 and self.leader_id not in (NO_LEADER, leader_id):
            evidence = f"The metadata quorum has two leaders in epoch {epoch}, nodes {self.leader_id} and {leader_id}"
            raise SplitCluster(evidence)

    def _on_split(self, error: Exception) -> None:
        """Forgets the other log's epoch, with which this node's own leader would reject it, and raises `error`."""
        self.epoch, self.leader_id, self.leader = self._log.last_epoch, NO_LEADER, None
        if self._stored is not None and self._stored.leader_epoch > self.epoch:
            state = self._stored._replace(leader_id=NO_LEADER, leader_epoch=self.epoch)
            quorum_state.write(self._log.directory, state, self._log.files)
        raise self.advice.explain(error)

    def _persist(self) -> None:
        """Stores a broker's leader before its records. A leader that the broker rejects leaves no trace in the file."""
        if self._is_broker and (state := self._state()) != self._stored:
            quorum_state.write(self._log.directory, state, self._log.files)
            self._stored = state
            self.advice.former_voters = state.voters

    def _doubt_origin(self) -> None:
        if self._origin is not None:
            self._origin.repeat()

    def log_leader(self) -> None:
        if self.leader is not None:
            where = _text(self.leader)
            LOG.info("Controller %d at %s leads the metadata quorum in epoch %d", self.leader_id, where, self.epoch)

    def address_of(self, voter_id: int, advertised: Mapping[int, Address]) -> Address | None:
        """Returns a voter's address, or None if it is unknown.

        In a dynamic quorum, the advertised address is preferred. In a static quorum, the configured address is
        preferred, because the voter's TLS certificate may name only that address.
        """
        if self._log.quorum.kraft_version:
            return advertised.get(voter_id) or self._voter_addresses().get(voter_id)
        return self._voters.get(voter_id) or advertised.get(voter_id)

    def _state(self) -> QuorumState:
        if self._log.quorum.kraft_version:
            return QuorumState(self.leader_id, self.epoch, version=1)
        return QuorumState(self.leader_id, self.epoch, voters=tuple(sorted(self._voters)))

    # Success and failure

    def _on_fetched(self, now: float) -> None:
        self.note_contact(now)
        if self._elections is not None:
            self._elections.on_fetched(now)

    def postpone(self, seconds: float) -> None:
        """Keeps an advance of the clock from counting as the leader's silence, unless requests already fail."""
        if self._silent_since is None:
            self.contact_at += seconds

    def note_contact(self, now: float) -> None:
        """Forgets all failures, because a leader has responded or this node has become the leader."""
        if self._has_warned:
            LOG.info("The controllers are responding again")
        self._failures, self._silent_since, self._has_warned = 0, None, False
        self.is_accepted, self._retry_at = True, now
        self._lost.clear()
        self.contact_at, self.is_in_contact = now, True
        # A follower hears nothing of the other voters, so what it last saw of them is out of date.
        self.unreachable.clear()

    def _failed(self, reason: str, now: float) -> None:
        self.last_failure = reason
        self._doubt_origin()
        backoff = self._config.controller_quorum_retry_backoff_ms / 1000
        self._retry_at = now + min(backoff * 2 ** min(self._failures, 10), MAX_BACKOFF)
        self._failures += 1
        if self._silent_since is None:
            self._silent_since = now
        silence = now - self._silent_since
        if silence > self._fetch_timeout and not self._has_warned:
            self._has_warned = True
            LOG.warning("No controller has responded for %.1f s; the last attempt: %s", silence, reason)

    def _start_download(self, snapshot_id: SnapshotId) -> None:
        """Starts downloading the snapshot, unless that download is already in progress."""
        self._persist()
        if self._download is None or self._download.snapshot_id != snapshot_id:
            self._give_up_download()
            self._download = self._log.start_download(snapshot_id)

    def _give_up_download(self) -> None:
        if self._download is not None:
            self._download.drop()
            self._download = None


def _nothing(*_: object) -> None:
    return


def _text(where: Address) -> str:
    return host_and_port(*where)
