"""One seeded run of unformatted controllers that come late, die at any step or return empty.

All get the same cluster id, as in the container image, so that only the logs can tell two clusters apart.
Each log is checked against the History of its origin. A new log gets a History of its own only after an event that can
lead to two logs, so that a second log without such a cause is a violation.
"""

import os
from collections import Counter
from collections.abc import Callable
from typing import Any

from pykbroker.broker.controller_link.cluster_search import ClusterSearch
from pykbroker.broker.node.first_start import RETRY_PAUSE, knows_its_quorum
from pykbroker.broker.raft.control import Quorum
from pykbroker.broker.raft.quorum.observer import RaftRequest
from pykbroker.broker.raft.quorum.voter_set import VoterSet, to_record
from pykbroker.broker.raft.replicated_log import MetadataLost
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.describe_cluster import (
    DescribeClusterBroker,
    DescribeClusterRequest,
    DescribeClusterResponse,
)
from pykbroker.record.batch import BatchHeader
from tests.broker.raft.simulation.cluster import PROGRESS_TIMEOUT, Cluster
from tests.broker.raft.simulation.history import Durable, History, Position, Violation, intact
from tests.broker.raft.simulation.network import Call
from tests.broker.raft.simulation.processes import CLUSTER_ID, HOST, ControllerProcess, Machine

SEARCH_TIMEOUT = 1.5


class KnownLimit(Violation):
    """A failure whose cause the manual describes. Any seed can meet one."""


class ElectedByEmptiedVoter(KnownLimit):
    """Kafka shares this limit: a voter that has lost its disk can keep its identity.

    It does so in a static quorum, or if it is formatted with its old directory id. It has forgotten its votes and its
    records, so it can give a majority to a second leader of an epoch, or to a log that lacks commits.
    """


class AheadOfLeader(KnownLimit):
    """Nodes that are no voters have a higher epoch from another log. They wait until their leader reaches it."""


class AheadOfRestoredLeader(KnownLimit):
    """Like AheadOfLeader, but the epoch is from the same log: the voters were restored from a copy that predates it."""


class NewProcess:
    """A controller that searches for its cluster."""

    def __init__(self, cluster: FirstStart, machine: Machine) -> None:
        self.id = machine.id
        self.is_running = True
        self._cluster = cluster
        deadline = cluster.timeline.now + SEARCH_TIMEOUT
        self._search = ClusterSearch(self.id, cluster.static_voters, cluster.first_address(self.id), "", deadline)
        self._pending = 0

    def step(self) -> None:
        self._pending = len(self._cluster.bootstrap)
        for where in self._cluster.bootstrap:
            self._cluster.network.send(self, RaftRequest(where, ApiKey.DESCRIBE_CLUSTER, DescribeClusterRequest(), 0.3))

    def serve(self, call: Call) -> None:
        if call.request.api_key == ApiKey.DESCRIBE_CLUSTER:
            itself = DescribeClusterBroker(self.id, HOST, self.id)
            self._cluster.network.respond(call, DescribeClusterResponse(brokers=[itself]))
        else:
            self._cluster.network.fail(call)

    def on_result(self, request: RaftRequest, response: Any) -> None:
        cluster, search = self._cluster, self._search
        if response is None:
            search.on_failure(request.where, "no response")
        else:
            search.on_response(request.where, response)
        self._pending -= 1
        if self._pending or not self.is_running:
            return
        if (creates := search.creates(cluster.timeline.now)) is None:
            cluster.timeline.at(cluster.timeline.now + RETRY_PAUSE, self.step)
        else:
            cluster.decided(self, creates=creates, has_timed_out=bool(search.problems))


class MemberProcess(ControllerProcess):
    """A controller whose log is traced to its origin. A fatal error ends the process."""

    @property
    def history(self) -> History:
        """Finds the history by the log's content, because a crash can undo a truncation."""
        log, cluster = self.log, self._cluster
        newest = log.latest_snapshot()
        if newest is not None and newest.end_offset:
            state = newest.end_offset, int(snapshot.read(log.snapshot_path(newest)).values[0])
            return next(history for history in cluster.histories if history.has_state(*state))
        return cluster.history_of(log.header_at(0))

    def _on_role_change(self) -> None:
        try:
            super()._on_role_change()
        except Violation as error:
            electors = set(self.raft.ballot.granting)
            emptied = electors & self._cluster.emptied
            if emptied and 2 * len(electors - emptied) <= len(self.state.voters):
                raise ElectedByEmptiedVoter(str(error)) from error
            raise

    def _response(self, api_key: int, request: Any) -> Any:
        if api_key == ApiKey.DESCRIBE_CLUSTER:
            return DescribeClusterResponse(cluster_id=CLUSTER_ID)
        return super()._response(api_key, request)

    def serve(self, call: Call) -> None:
        if self.is_running:
            super().serve(call)

    def on_result(self, request: RaftRequest, response: Any) -> None:
        if not self.is_running:
            return
        end_offset, with_metadata = self.log.end_offset, self._cluster.with_metadata
        if response is None:
            self.raft.on_failure(request, "no response", self._timeline.now)
        else:
            self._guarded(self.raft.on_response, request, response, self._timeline.now)
        if self.log.end_offset != end_offset and with_metadata.get(self.machine, self.history) is not self.history:
            if not self.observer.has_new_copy:
                raise Violation(f"committed metadata is given up: node {self.id} follows another log")
            # The manual names this limit: the leader has no batch to compare.
            self._cluster.counts["logs saved for a leader that has the offset only in a snapshot"] += 1
            with_metadata[self.machine] = self.history
        self.step()

    def step(self) -> None:
        self._guarded(super().step)
        if self.machine in self._cluster.with_metadata:
            return
        data = self.log.header_at(self.applied.offset - 1)
        if self.is_running and data is not None and not data.is_control and self.log.is_durable:
            self._cluster.with_metadata[self.machine] = self.history

    def _guarded(self, action: Callable[..., None], *arguments: Any) -> None:
        try:
            if self.is_running:
                action(*arguments)
        except MetadataLost as error:
            self._cluster.failed(self, error)


class FirstStart(Cluster):
    """`with_metadata` has the history of each machine that has applied a committed record.

    `history` is the first of `histories`. It also checks all votes, because those belong to a disk and not to a log.
    """

    def __init__(self, seed: int, counts: Counter[str], folder: str | None = None) -> None:
        super().__init__(seed, counts, folder)
        self.network.latency = min(self.network.latency, 0.03)
        self.histories = [self.history]
        self.with_metadata: dict[Machine, History] = {}
        self._origins: dict[BatchHeader | None, History] = {None: self.history}
        self.emptied: set[int] = set()  # the voters that have kept their identity on an empty disk
        self._may_split = False
        self._epoch_before_restore = 0  # the kept log's last epoch, if its voters were restored from a copy
        self._with_cluster_id: set[Machine] = set()
        self._is_id_given = self.rng.random() < 0.6
        self._held: set[int] = set()
        self._controllers = range(1, self.rng.choice([2, 3, 3, 3, 3, 5]) + 1)
        self.bootstrap = [(HOST, number) for number in self._controllers]
        self.static_voters = {} if self._is_dynamic else {number: (HOST, number) for number in self._controllers}
        self._machines = {}
        for number in self._controllers:
            self._empty(number)
        self.emptied.clear()

    def run(self) -> None:
        try:
            self._start_in_any_order(list(self._controllers))
            if self.rng.random() < 0.7:
                self._return_empty()
            self._check_recovery()
        except Exception as error:
            error.add_note(f"Seed {self.seed} failed. The last events: {self._trace[-40:]}")
            raise

    # Called by the processes

    def first_address(self, number: int) -> tuple[str, int]:
        """Returns the node's own address. Only lists with different addresses allow that. It leads to most logs."""
        return HOST, number

    def history_of(self, first: BatchHeader | None) -> History:
        """Returns the history of the log that begins with this batch. A batch is new when its leader is elected."""
        if first not in self._origins:
            if self._may_split:
                self.counts["logs with a history of their own"] += 1
                self.histories.append(History())
                self.histories[-1].durable = {number: _emptied(each) for number, each in self.history.durable.items()}
            self._origins[first] = self.histories[-1]
        return self._origins[first]

    def synced(self, number: int, durable: Durable, history: History) -> None:
        is_own = durable.position.offset or not self._may_split  # an empty log may begin another one
        for each in self.histories:
            each.durable[number] = durable if each is history and is_own else _emptied(durable)

    def decided(self, process: NewProcess, *, creates: bool, has_timed_out: bool) -> None:
        machine = self._machines[process.id]
        self._record("clusters created" if creates else "clusters joined", process.id)
        if creates and self._is_dynamic and (has_timed_out or self.network.fault_rate):
            self._record("creations that may have missed a node", process.id)
            self._may_split = True
        steps = [lambda: self._with_cluster_id.add(machine)]
        if creates or not self._is_dynamic:
            steps.append(lambda: self._format([machine]))
        for step in (*steps, lambda: self._run(MemberProcess(self, machine))):
            if self._has_faults and self.rng.random() < 0.08:
                self._record("crashes while formatting", process.id)
                self._crash_process(process)
                return
            step()

    def failed(self, process: MemberProcess, error: MetadataLost) -> None:
        if len(self.histories) == 1 or not self._has_faults:
            raise Violation(f"a node stops although there is one log: {error}")
        self._record("stops at two leaders" if "two leaders" in str(error) else "stops at another log", process.id)
        self._crash_process(process)

    # Starting and ending processes

    def _start(self, number: int) -> None:
        if number in self.network.running or number in self._held:
            return
        machine = self._machines[number]
        has_id = self._is_id_given or machine in self._with_cluster_id
        knows = has_id and (not self._is_dynamic or knows_its_quorum(self.config, machine.disk.directory))
        self._record("starts", number)
        self._run((MemberProcess if knows else NewProcess)(self, machine))

    def _run(self, process: Any) -> None:
        self.network.running[process.id] = process
        process.step()

    def _end(self, number: int) -> None:
        if isinstance(self.network.running[number], NewProcess):
            self.network.running.pop(number).is_running = False
        else:
            super()._end(number)

    def _end_all(self) -> None:
        for number in list(self.network.running):
            self._end(number)

    def _empty(self, number: int) -> None:
        if not self._is_dynamic:
            self.emptied.add(number)
        machine = self._machines[number] = self._new_machine(number, joins=True)
        self.synced(number, Durable(machine.local.directory_id, Position(0, 0), {}), self.history)

    # Faults and load

    def _start_in_any_order(self, numbers: list[int]) -> None:
        for number in self.rng.sample(numbers, len(numbers)):
            self._held.discard(number)
            self._start(number)
            self._work(self.rng.choice([0, 0, 1, 8]))
        self._work(self.rng.choice([2, 10, 16]))

    def _work(self, steps: int) -> None:
        for _ in range(steps):
            self.timeline.run_for(0.5 * self.rng.random())
            self._append()
            self.rng.choices([self._heal, self._crash, self._snapshot], [12, 1, 1])[0]()

    def _snapshot(self) -> None:
        for leader in self._leaders():
            leader.write_snapshot(trims=False)

    def _return_empty(self) -> None:
        """Stops all nodes and empties some. Those usually start first, and may write more than the others have."""
        self._end_all()
        self._held, self._may_split = set(self._controllers), True
        emptied = self.rng.sample(self._controllers, self.rng.randint(1, len(self._controllers) - 1))
        for number in emptied:
            self._record("disks lost", number)
            self._empty(number)
        if self.rng.random() < 0.8:
            self._start_in_any_order(emptied)
        self._start_in_any_order(sorted(self._held))

    # Progress

    def _check_recovery(self) -> None:
        """Follows the error message's advice if there may be two logs. All nodes must then be voters of one log."""
        self._has_faults, self.network.fault_rate = False, 0
        self._heal()
        if self._may_split:
            self._keep_oldest_log()
        if not self._run_until(self._is_whole):
            limit = self._suspected_limit()
            cause = limit if limit and self._is_whole_after_elections() else Violation
            raise cause("no progress: the nodes do not form one quorum")
        self.counts["recoveries" if self._may_split else "sound first starts"] += 1

    def _run_until(self, holds: Callable[[], object]) -> bool:
        deadline = self.timeline.now + PROGRESS_TIMEOUT
        while not holds():
            if self.timeline.now > deadline:
                return False
            for number in self._controllers:
                self._start(number)
            self._append()
            self.timeline.run_for(0.3)
        return True

    def _is_whole_after_elections(self) -> bool:
        """Restarts the leader until it has the highest epoch. If that does not help, the epoch was not the cause."""
        highest = max(each.raft.epoch for each in self.network.running.values() if isinstance(each, MemberProcess))
        while self._run_until(self._leaders) and (leader := self._leaders()[0]).raft.epoch < highest:
            self._end(leader.id)
        return self._run_until(self._is_whole)

    def _keep_oldest_log(self) -> None:
        """Empties the nodes of other logs, and restores them if too few voters of a dynamic quorum are left."""
        self._end_all()
        self.timeline.run_for(5)  # the messages of the other logs expire
        machines = self._machines.values()
        origin = next((history for machine, history in self.with_metadata.items() if machine in machines), None)
        kept = [number for number in self._controllers if origin and origin.durable[number].position.offset]
        for number in self._controllers:
            (self._start if number in kept else self._empty)(number)
        if origin is None or not self._is_dynamic:
            return
        newest = max(kept, key=lambda number: origin.durable[number].position)
        voters = origin.durable[newest].voters
        if 2 * len(left := intact(voters, origin.durable)) > len(voters):
            return
        for number in sorted(voters.keys() - kept):
            machine = self._machines[number]
            machine.local = machine.local._replace(directory_id=voters[number].directory_id)
            self.history.forget_votes(machine.local.directory_id)
            self._with_cluster_id.add(machine)
            self.emptied.add(number)
            self._record("voters formatted again" if left else "voters restored from a copy", number)
            if left:
                self._format_as_voter(machine, voters)
            else:
                machine.disk.copy_from(self._machines[newest].disk)
                self._epoch_before_restore = max(self._epoch_before_restore, origin.last_epoch)
                origin.restart_from(origin.durable[newest].position)

    def _format_as_voter(self, machine: Machine, voters: VoterSet) -> None:
        """Does what `format --initial-controllers` does."""
        content = snapshot.render([], epoch=0, timestamp=0, now_ms=0, quorum=Quorum(1, to_record(voters.values())))
        path = os.path.join(machine.disk.directory, snapshot.BOOTSTRAP_ID.file_name)
        machine.disk.files.write_atomically(path, b"".join(content))

    def _suspected_limit(self) -> type[KnownLimit] | None:
        """Returns a limit if all non-voters are ahead of a leader by an epoch that was given up."""
        members = [each.raft for each in self.network.running.values() if isinstance(each, MemberProcess)]
        epochs = [raft.epoch for raft in members if not raft.is_voter]
        for leader in self._leaders() if epochs else ():
            reached = max((each.last_epoch for each in self.histories if each is not leader.history), default=0)
            for cause, last in (AheadOfRestoredLeader, self._epoch_before_restore), (AheadOfLeader, reached):
                if all(leader.raft.epoch < epoch <= last + 1 for epoch in epochs):  # a restart begins another epoch
                    return cause
        return None

    def _is_whole(self) -> bool:
        running = self.network.running.values()
        voters = [each for each in running if isinstance(each, MemberProcess) and each.raft.is_voter]
        ends = {(each.history, each.applied) for each in voters}
        has_metadata = all(each.machine in self.with_metadata for each in voters)
        return len(voters) == len(self._controllers) and len(ends) == 1 and has_metadata and bool(self._leaders())


def _emptied(durable: Durable) -> Durable:
    """Returns what a node of another log is to this one: it has none of the records, and may vote for any node."""
    return Durable(durable.directory_id, Position(0, 0), {})
