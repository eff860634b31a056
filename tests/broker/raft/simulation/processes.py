"""The simulated processes. They stand in for the Trio loops and request handlers around the real raft classes.

A process object lasts from a start to the next crash or stop. Its Machine outlasts it.
"""

from math import inf
from struct import Struct
from typing import TYPE_CHECKING, Any
from zlib import crc32

from pykbroker.broker.metadata.features import KRAFT_VERSION
from pykbroker.broker.pending import Pending
from pykbroker.broker.raft.metadata_fetch import fetch
from pykbroker.broker.raft.quorum.leader_state import Leader, LeaderState
from pykbroker.broker.raft.quorum.observer import Observer, RaftRequest
from pykbroker.broker.raft.quorum.quorum_requests import QuorumRequests
from pykbroker.broker.raft.quorum.voter import Role, Voter
from pykbroker.broker.raft.quorum.voter_set import Listener, VoterNode
from pykbroker.broker.raft.replicated_log import UNKNOWN_END
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.broker.raft.snapshots.snapshot_fetch import fetch_snapshot
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import error_of
from pykbroker.protocol.messages.add_raft_voter import AddRaftVoterResponse
from pykbroker.protocol.messages.api_versions import ApiVersionsResponse, SupportedFeatureKey
from pykbroker.protocol.messages.remove_raft_voter import RemoveRaftVoterResponse
from pykbroker.protocol.messages.update_raft_voter import UpdateRaftVoterResponse
from pykbroker.record.builder import SimpleRecord, build_batch
from tests.broker.raft.simulation.disks import FileDisk, MemoryDisk
from tests.broker.raft.simulation.history import Durable, History, Position, Violation
from tests.broker.raft.simulation.network import Call

if TYPE_CHECKING:
    from tests.broker.raft.simulation.cluster import Cluster

CLUSTER_ID = "simulated"
LISTENER = "CONTROLLER"
HOST = "node"
FETCH_VERSION = 18
_VERSIONS = ApiVersionsResponse(supported_features=[SupportedFeatureKey(KRAFT_VERSION, 0, 1)])
_CHANGE_RESPONSES = {
    ApiKey.ADD_RAFT_VOTER: AddRaftVoterResponse,
    ApiKey.REMOVE_RAFT_VOTER: RemoveRaftVoterResponse,
    ApiKey.UPDATE_RAFT_VOTER: UpdateRaftVoterResponse,
}
# A batch's base offset, length, epoch and last offset delta.
_HEADER = Struct(">qii7xi")


class Machine:
    """A node's identity and disk. If `joins`, the node asks to become a voter."""

    def __init__(self, node_id: int, directory_id: Uuid, disk: MemoryDisk | FileDisk, *, joins: bool) -> None:
        self.id = node_id
        self.local = VoterNode(node_id, directory_id, (Listener(LISTENER, HOST, node_id),), (0, 1))
        self.disk = disk
        self.joins = joins


class Process:
    """Follows the log and applies it. The state is `checksum`, which covers all batches below `applied`."""

    raft: Observer | Voter
    observer: Observer

    def __init__(self, cluster: Cluster, machine: Machine) -> None:
        self.id = machine.id
        self.machine = machine
        self.is_running = True
        self.applied = Position(0, 0)
        self.log = machine.disk.open(cluster.timeline)
        self.log.start_following()
        self._checksum = 0
        self._cluster = cluster
        self._timeline = cluster.timeline
        self._timer = inf
        self._told_high_watermark = 0

    @property
    def history(self) -> History:
        """The history that this node's log is checked against."""
        return self._cluster.history

    def step(self) -> None:
        """Does everything that is due after an event."""
        raise NotImplementedError

    def serve(self, call: Call) -> None:
        raise NotImplementedError

    def end(self) -> None:
        self.is_running = False

    def on_result(self, request: RaftRequest, response: Message | None) -> None:
        if not self.is_running:
            return
        log, now = self.log, self._timeline.now
        if response is None:
            self.raft.on_failure(request, "no response", now)
        else:
            end_offset = log.end_offset
            self.raft.on_response(request, response, now)
            if log.end_offset < end_offset and request.api_key == ApiKey.FETCH:
                self._cluster.note("truncations", self)
            if self._told_high_watermark != log.committed_end != UNKNOWN_END:
                self._check_told_high_watermark()
        self.step()

    def _check_told_high_watermark(self) -> None:
        told, known = self.log.committed_end, max(self._told_high_watermark, self.applied.offset)
        if told < known:
            raise Violation(f"the high watermark went back: node {self.id} was told {told} after {known}")
        self._told_high_watermark = told

    def _set_timer(self, time: float) -> None:
        if time < self._timer:
            self._timer = time
            self._timeline.at(time, self._on_timer, time)

    def _on_timer(self, time: float) -> None:
        if self.is_running and time == self._timer:
            self._timer = inf
            if (due := self.raft.next_deadline()) > self._timeline.now:
                self._set_timer(due)
            else:
                self.step()

    def _apply(self) -> None:
        """Applies and checks what is newly below the high watermark."""
        log = self.log
        if log.high_watermark == self.applied.offset:
            return
        history = self.history
        if log.high_watermark < self.applied.offset:
            raise Violation(f"the high watermark went back: node {self.id} has {log.high_watermark}")
        newest, committed = log.latest_snapshot(), history.committed
        # A snapshot that has replaced the log can end exactly at the applied offset.
        if newest is not None and (
            newest.end_offset > self.applied.offset or 0 < self.applied.offset == log.start_offset
        ):
            self._checksum = int(snapshot.read(log.snapshot_path(newest)).values[0])
            self.applied = Position(newest.epoch, newest.end_offset)
        while self.applied.offset < log.high_watermark:
            self._apply_batches(log.read_committed(self.applied.offset, 1 << 20))
        offset = self.applied.offset
        history.check_state(self.id, offset, self._checksum, log.quorum_at(offset - 1).voter_set)
        if history.committed is not committed:
            history.check_commit_is_safe()
            self._cluster.note("commits", self)

    def _apply_batches(self, data: bytes) -> None:
        if not data:
            raise Violation(f"a committed record is lost: node {self.id} has none at {self.applied.offset}")
        at, history = 0, self.history
        while at < len(data):
            offset, length, epoch, delta = _HEADER.unpack_from(data, at)
            batch = data[at : at + 12 + length]
            self.applied = Position(epoch, offset + delta + 1)
            history.applied(self.id, offset, self.applied, batch)
            self._checksum = crc32(batch, self._checksum)
            at += len(batch)

    def write_snapshot(self, *, trims: bool) -> None:
        log, now_ms = self.log, self._timeline.wall_ms()
        epoch, offset = self.applied
        if offset <= (log.latest_snapshot() or snapshot.BOOTSTRAP_ID).end_offset:
            return
        snapshot_id, quorum = SnapshotId(offset, epoch), log.quorum_at(offset - 1)
        path, values = log.snapshot_path(snapshot_id), [b"%d" % self._checksum]
        written = log.header_at(offset - 1).max_timestamp
        snapshot.write(path, values, epoch=epoch, timestamp=written, now_ms=now_ms, quorum=quorum, files=log.files)
        log.snapshot_written(snapshot_id)
        self._cluster.counts["snapshots written"] += 1
        if trims:
            log.trim(max_bytes=0, max_ms=-1, now_ms=now_ms)


class BrokerProcess(Process):
    """An observer, which sends one request at a time and does not sync its log."""

    def __init__(self, cluster: Cluster, machine: Machine) -> None:
        super().__init__(cluster, machine)
        self._is_waiting = False
        self.raft = self.observer = Observer(
            node_id=self.id,
            cluster_id=CLUSTER_ID,
            directory_id=machine.local.directory_id,
            voters=cluster.static_voters,
            bootstrap=cluster.bootstrap,
            log=self.log,
            config=cluster.config,
            rng=cluster.rng,
            checks_origin=True,
        )

    def on_result(self, request: RaftRequest, response: Message | None) -> None:
        self._is_waiting = False
        super().on_result(request, response)

    def step(self) -> None:
        self._apply()
        if self._is_waiting:
            return
        if (request := self.raft.next_request(self._timeline.now)) is None:
            self._set_timer(self.raft.next_deadline())
        else:
            self._is_waiting = True
            self._cluster.network.send(self, request)


class ControllerProcess(Process):
    """A voter, or a controller that may become one. As in VoterLoop, only a result, a timer or a wake-up polls it."""

    raft: Voter

    def __init__(self, cluster: Cluster, machine: Machine) -> None:
        super().__init__(cluster, machine)
        self.state = LeaderState(self.log, self.id, CLUSTER_ID, {LISTENER: (HOST, self.id)})
        self.raft = Voter(
            local=machine.local,
            voters=cluster.static_voters,
            bootstrap=cluster.bootstrap,
            log=self.log,
            state=self.state,
            config=cluster.config,
            now=self._timeline.now,
            joins=machine.joins,
            rng=cluster.rng,
            checks_origin=True,
        )
        self.observer = self.raft.observer
        self.raft.on_leader = self._on_role_change
        self.state.on_change = self._wake
        self._is_woken = self._is_syncing = self._awaits_news = False
        # The requests that wait for a response, with the response to send if a fetch times out.
        self._waiting: dict[Call, Message | None] = {}
        cluster.synced(self.id, self._durable(), self.history)

    def end(self) -> None:
        super().end()
        for call in self._waiting:
            self._cluster.network.fail(call)
        self._waiting.clear()

    def _wake(self) -> None:
        self._is_woken = True

    def _on_role_change(self) -> None:
        self._is_woken = True
        raft, cluster = self.raft, self._cluster
        if raft.role is Role.CANDIDATE:
            cluster.history.voted(self.id, raft.local.directory_id, raft.epoch, self.id)
            cluster.note("candidacies", self)
        elif raft.role is Role.LEADER:
            self.history.elected(self.id, raft.epoch, self._position_as_candidate)
            cluster.note("elections", self)
        if raft.role is not Role.LEADER:
            self._position_as_candidate = Position(self.log.last_epoch, self.log.end_offset)

    def step(self) -> None:
        raft, now = self.raft, self._timeline.now
        self._is_woken = True
        while self._is_woken:
            self._is_woken = False
            for request in raft.poll(now):
                self._cluster.network.send(self, request)
        self._apply()
        self._set_timer(raft.next_deadline())
        if not self._is_syncing and self.log.durable_end < self.log.end_offset:
            self._is_syncing = True
            done_at = now + self._cluster.sync_time()
            self._timeline.at(done_at, self._on_synced, self.log.sync_job(), self._durable(), self.history)

    def _durable(self) -> Durable:
        position = Position(self.log.last_epoch, self.log.end_offset)
        return Durable(self.machine.local.directory_id, position, self.state.voters)

    def _on_synced(self, job: Any, durable: Durable, history: History) -> None:
        if self.is_running:
            self._is_syncing = False
            self._cluster.synced(self.id, durable, history)
            self.log.synced(job())
            self.state.update_high_watermark()
            self.step()

    def append(self, number: int) -> None:
        """Appends the batch with this number, which is unique in the run."""
        if not self.state.has_committed:  # the controller is not active yet
            return
        self.log.append_batch(_batch(number, self._timeline.wall_ms()))
        self.state.appended()
        self.step()

    # Requests

    def serve(self, call: Call) -> None:
        api_key, message = call.request.api_key, call.request.message
        if api_key == ApiKey.FETCH:
            self._fetch(call, self._timeline.now + message.max_wait_ms / 1000)
        elif api_key in _CHANGE_RESPONSES:
            self._change_voters(call)
        else:
            self._cluster.network.respond(call, self._response(api_key, message))
        if self._is_woken:
            self.step()

    def _leader(self) -> Leader:
        return self.state.leader(LISTENER, (HOST, self.id))

    def _response(self, api_key: int, request: Any) -> Message:
        if api_key == ApiKey.API_VERSIONS:
            return _VERSIONS
        if api_key == ApiKey.FETCH_SNAPSHOT:
            return self._fetch_snapshot(request)
        requests = QuorumRequests(self.state, self.raft, self._leader, 1, self._timeline.now)
        if api_key == ApiKey.BEGIN_QUORUM_EPOCH:
            return requests.begin_epoch(request)
        if api_key == ApiKey.END_QUORUM_EPOCH:
            return requests.end_epoch(request)
        response, asked = requests.vote(request), request.topics[0].partitions[0]
        if response.topics[0].partitions[0].vote_granted and not asked.pre_vote:
            self._cluster.history.voted(self.id, self.raft.local.directory_id, asked.replica_epoch, asked.replica_id)
            self._cluster.note("votes", self)
        return response

    def _fetch_snapshot(self, request: Any) -> Message:
        response = fetch_snapshot(self.state, self._leader(), request, 1)
        entry = response.topics[0].partitions[0]
        if not entry.error_code and entry.position + len(entry.unaligned_records) == entry.size:
            self._cluster.counts["snapshots sent"] += 1
        return response

    def _fetch(self, call: Call, deadline: float) -> None:
        timeline = self._timeline
        response, may_wait = fetch(self.state, self._leader(), call.request.message, FETCH_VERSION, timeline.wall_ms())
        if not may_wait:
            self._respond(call, response)
            return
        if call not in self._waiting:
            timeline.at(deadline, self._on_fetch_timeout, call)
        self._waiting[call] = response
        # All fetches share one Pending, because LeaderState wakes several in an order that a seed cannot repeat.
        if not self._awaits_news:
            self._awaits_news = True
            self.state.wait().add_callback(lambda _: timeline.at(timeline.now, self._fetch_again))

    def _fetch_again(self) -> None:
        self._awaits_news = False
        for call in [call for call, response in self._waiting.items() if response is not None]:
            self.serve(call)

    def _on_fetch_timeout(self, call: Call) -> None:
        if (response := self._waiting.get(call)) is not None:
            self._respond(call, response)

    def _respond(self, call: Call, response: Message) -> None:
        self._waiting.pop(call, None)
        self._cluster.network.respond(call, response)

    def _change_voters(self, call: Call) -> None:
        api_key, request = call.request.api_key, call.request.message
        listeners = tuple(Listener(each.name, each.host, each.port) for each in getattr(request, "listeners", ()))
        voter = VoterNode(request.voter_id, request.voter_directory_id, listeners, (0, 1))

        def on_done(pending: Pending[None]) -> None:
            self._respond(call, _CHANGE_RESPONSES[api_key](error_code=error_code(pending)))

        self._waiting[call] = None
        self.change_voters(api_key, voter, getattr(request, "current_leader_epoch", None)).add_callback(on_done)

    def change_voters(self, api_key: int, voter: VoterNode, epoch: int | None = None) -> Pending[None]:
        """Starts to add, remove or update a voter. The caller must call step() afterwards."""
        state, changes, now = self.state, self.raft.changes, self._timeline.now
        result: Pending[None] = Pending()
        try:
            if code := state.error_of_epoch(state.epoch if epoch is None else epoch):
                raise KafkaError(error_of(code))
            assert changes is not None
            if api_key == ApiKey.ADD_RAFT_VOTER:
                result = changes.add(voter, now)
            elif api_key == ApiKey.REMOVE_RAFT_VOTER:
                result = changes.remove(voter, now)
            else:
                changes.update(voter)
                result.complete(None)
                return result
        except KafkaError as error:
            result.fail(error)
            return result
        self._cluster.note("voter changes begun", self)
        kind = "voters added" if api_key == ApiKey.ADD_RAFT_VOTER else "voters removed"
        kind = "leaders removed" if voter.id == self.id else kind
        result.add_callback(lambda done: error_code(done) or self._cluster.counts.update([kind]))
        return result


def error_code(done: Pending[None]) -> int:
    try:
        done.result()
    except KafkaError as error:
        return error.code
    return 0


def _batch(number: int, now_ms: int) -> bytearray:
    return build_batch([SimpleRecord(None, b"%d" % number, (), now_ms)] * (1 + number % 2))
