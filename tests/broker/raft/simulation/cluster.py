"""One seeded run: a random quorum, a period of faults, and then the checks for progress."""

import logging
import os
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from functools import cache
from itertools import count, product
from random import Random
from typing import Any

from pykbroker.broker.raft.control import Quorum
from pykbroker.broker.raft.quorum.voter import Role
from pykbroker.broker.raft.quorum.voter_set import VoterSet, to_record
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from tests.broker.raft.simulation.disks import FileDisk, MemoryDisk, files_in_memory
from tests.broker.raft.simulation.history import Durable, History, Violation, intact
from tests.broker.raft.simulation.network import Network, Timeline
from tests.broker.raft.simulation.processes import HOST, LISTENER, BrokerProcess, ControllerProcess, Machine, Process
from tests.support.metadata_logs import config

BROKER_ID = 9
STEPS = 16
# Simulated seconds within which a connected majority must commit. A fetch times out after 0.8 s.
PROGRESS_TIMEOUT = 30
# The weight of each action. A run leaves some actions out, so that the others occur more densely.
ACTIONS = {
    "append": 8,
    "crash": 2,
    "stop": 3,
    "crash_all": 0.4,
    "isolate": 2,
    "partition": 1.5,
    "heal": 2,
    "snapshot": 3,
}
DYNAMIC_ACTIONS = {"add_voter": 3, "remove_voters": 3, "lose_disk": 1}
# The probability that a fault hits a node just after each of these events.
FAULT_AFTER = {
    "candidacies": 0.15,
    "votes": 0.25,
    "elections": 0.3,
    "commits": 0.04,
    "truncations": 0.3,
    "voter changes begun": 0.3,
}


def run_seeds(
    seeds: Iterable[int],
    folder: str | None = None,
    counts: Counter[str] | None = None,
    kind: type[Cluster] | None = None,
) -> Counter[str]:
    """Runs the seeds and adds what happened to `counts`. Uses real files in `folder` if given. Errors name the seed."""
    counts = Counter() if counts is None else counts
    with _without_logging(), nullcontext() if folder else files_in_memory():
        for seed in seeds:
            (kind or Cluster)(seed, counts, folder).run()
    return counts


@contextmanager
def _without_logging() -> Iterator[None]:
    logging.disable(logging.WARNING)
    try:
        yield
    finally:
        logging.disable(logging.NOTSET)


@cache
def _config(*, auto_join: bool, fetch_bytes: int) -> Any:
    return config(
        controller_listener_names=[LISTENER],
        controller_quorum_auto_join_enable=auto_join,
        controller_quorum_election_timeout_ms=400,
        controller_quorum_election_backoff_max_ms=400,
        controller_quorum_fetch_timeout_ms=800,
        controller_quorum_request_timeout_ms=800,
        controller_quorum_retry_backoff_ms=100,
        controller_quorum_fetch_max_bytes=fetch_bytes,
        controller_quorum_fetch_snapshot_max_bytes=max(fetch_bytes, 200),
    )


class Cluster:
    """Has 1 to 5 voters and a broker. A dynamic quorum also has controllers that start as observers."""

    def __init__(self, seed: int, counts: Counter[str], folder: str | None = None) -> None:
        self.seed = seed
        self.rng = rng = Random(seed)
        self.counts = counts
        self.timeline = Timeline()
        self.history = History()
        self.network = Network(self.timeline, rng, counts)
        self.network.fault_rate = rng.choice([0, 0.02, 0.05, 0.1])
        self.network.latency = rng.choice([0.005, 0.03, 0.08])
        self._folder = folder
        self._is_dynamic = rng.random() < 0.6
        self._auto_join = self._is_dynamic and rng.random() < 0.3
        self.config = _config(auto_join=self._auto_join, fetch_bytes=rng.choice([1, 1, 200, 10_000]))
        self._late_sync_rate = rng.choice([0, 0.1, 0.4])
        self._has_faults = True
        self._disk_count = 0
        self._batch_numbers = count()
        self._trace: list[tuple[float, str, object]] = []
        voters = range(1, rng.choice([1, 2, 2, 3, 3, 3, 3, 3, 4, 5]) + 1)
        spares = rng.randint(len(voters) == 1, min(2, 5 - len(voters))) if self._is_dynamic else 0
        self._controllers = range(1, len(voters) + spares + 1)
        self.static_voters = {} if self._is_dynamic else {number: (HOST, number) for number in voters}
        self.bootstrap = [(HOST, number) for number in self._controllers]
        self._machines = {
            number: self._new_machine(number, joins=number not in voters and rng.random() < 0.5)
            for number in (*self._controllers, BROKER_ID)
        }
        self._format([self._machines[number] for number in voters])
        counts[f"{'dynamic' if self._is_dynamic else 'static'} quorums of {len(voters)}"] += 1

    def _new_machine(self, number: int, *, joins: bool) -> Machine:
        self._disk_count += 1
        if self._folder is None:
            disk: MemoryDisk | FileDisk = MemoryDisk(f"disk-{self._disk_count}")
        else:
            disk = FileDisk(os.path.join(self._folder, f"{self.seed}-{self._disk_count}"))
        directory_id = Uuid((100 + self._disk_count).to_bytes(16))
        return Machine(number, directory_id, disk, joins=joins or self._auto_join)

    def _format(self, machines: list[Machine]) -> None:
        quorum = Quorum(1, to_record(each.local for each in machines)) if self._is_dynamic else Quorum()
        content = b"".join(snapshot.render([], epoch=0, timestamp=0, now_ms=0, quorum=quorum))
        for machine in machines:
            path = os.path.join(machine.disk.directory, snapshot.BOOTSTRAP_ID.file_name)
            machine.disk.files.write_atomically(path, content)

    def run(self) -> None:
        try:
            self._inject_faults()
            self._check_majority_commits()
            self._check_all_catch_up()
        except Exception as error:
            error.add_note(self._describe())
            raise
        finally:
            for number in list(self.network.running):
                self._end(number)
        self.counts["events"] += self.timeline.event_count
        self.counts["records committed"] += self.history.committed.offset

    def _describe(self) -> str:
        lines = [f"Seed {self.seed} failed at {self.timeline.now:.3f} s. The last events:"]
        lines += [f"  {time:.3f} {event} {subject}" for time, event, subject in self._trace[-40:]]
        for number, process in sorted(self.network.running.items()):
            raft, log = process.raft, process.log
            lines.append(
                f"Node {number}: {getattr(raft, 'role', 'observer')}, epoch {raft.epoch}, leader {raft.leader_id}, log "
                f"{log.start_offset} to {log.end_offset} of epoch {log.last_epoch}, high watermark "
                f"{log.high_watermark}, voters {sorted(log.quorum.voter_set)}; {process.observer.last_failure}"
            )
        return "\n".join(lines)

    # Called by the processes

    def note(self, event: str, process: Process) -> None:
        """Counts an event, and may hit the process with a fault while the event's effects are still under way."""
        self._record(event, process.id)
        if self._has_faults and self.rng.random() < FAULT_AFTER[event]:
            delay = self.network.latency * self.rng.choice([0, 1, 5]) * self.rng.random()
            self.timeline.at(self.timeline.now + delay, self._hit, process)

    def synced(self, number: int, durable: Durable, history: History) -> None:
        """Notes what a controller has on its disk, and which history that belongs to."""
        history.durable[number] = durable

    def sync_time(self) -> float:
        if self._has_faults and self.rng.random() < self._late_sync_rate:
            self.counts["late fsyncs"] += 1
            return 0.6 * self.rng.random()
        return 0.01 * self.rng.random()

    def _record(self, event: str, subject: object) -> None:
        self.counts[event] += 1
        self._trace.append((self.timeline.now, event, subject))

    # Starting and ending processes

    def _start(self, number: int) -> None:
        if number not in self.network.running:
            kind = BrokerProcess if number == BROKER_ID else ControllerProcess
            process = self.network.running[number] = kind(self, self._machines[number])
            self._record("starts", number)
            process.step()

    def _end(self, number: int) -> None:
        process = self.network.running.pop(number)
        process.end()
        if process.machine.disk.crash(process.log, self.rng):
            self.counts["crashes that lost writes"] += 1

    def _crash_process(self, process: Process) -> None:
        if process.is_running:
            self._record("crashes", process.id)
            self._end(process.id)
            pause = self.rng.choice([0.01, 0.3, 2]) * self.rng.random()
            self.timeline.at(self.timeline.now + pause, self._restart, process.id)

    def _restart(self, number: int) -> None:
        if self._has_faults:
            self._start(number)

    # Faults and load

    def _inject_faults(self) -> None:
        rng = self.rng
        weights = ACTIONS | DYNAMIC_ACTIONS if self._is_dynamic else ACTIONS
        chosen = [name for name in weights if name in ("append", "heal") or rng.random() < 0.75]
        for number in self._machines:
            self._start(number)
        self.timeline.run_for(0.3 * rng.random())
        for name in rng.choices(chosen, [weights[name] for name in chosen], k=STEPS):
            getattr(self, f"_{name}")()
            self.timeline.run_for(rng.choice([0.02, 0.2, 0.8]) * rng.random())

    def _leaders(self) -> list[ControllerProcess]:
        """Returns the nodes that consider themselves the leader. All but one are out of date."""
        running = self.network.running.values()
        return [each for each in running if isinstance(each, ControllerProcess) and each.raft.role is Role.LEADER]

    def _victim(self) -> list[Process]:
        """Returns one running process, preferably a leader, or none."""
        processes = (self.rng.random() < 0.6 and self._leaders()) or list(self.network.running.values())
        return self.rng.sample(processes, min(len(processes), 1))

    def _hit(self, process: Process) -> None:
        if self._has_faults and self.rng.random() < 0.6:
            self._crash_process(process)
        elif self._has_faults:
            self._cut_off([process.id])

    def _append(self) -> None:
        for leader in self._leaders():
            for _ in range(self.rng.randint(1, 2)):
                leader.append(next(self._batch_numbers))

    def _crash(self) -> None:
        for process in self._victim():
            self._crash_process(process)

    def _crash_all(self) -> None:
        for process in list(self.network.running.values()):
            self._crash_process(process)

    def _stop(self) -> None:
        for process in self._victim():
            if isinstance(process, ControllerProcess):
                self._record("graceful stops", process.id)
                process.raft.stop(self.timeline.now)
                process.step()
                self.timeline.at(self.timeline.now + 0.4 * self.rng.random(), self._crash_process, process)

    def _isolate(self) -> None:
        for process in self._victim():
            self._cut_off([process.id])

    def _partition(self) -> None:
        self._cut_off([number for number in self._machines if self.rng.random() < 0.4])

    def _cut_off(self, group: list[int]) -> None:
        """Replaces the partition by one around `group`, which may block only one direction."""
        others = [number for number in self._machines if number not in group]
        outward, inward = set(product(group, others)), set(product(others, group))
        direction = self.rng.choice(["both", "both", "outward", "inward"])
        self.network.cut = {"both": outward | inward, "outward": outward, "inward": inward}[direction]
        self._record("partitions" if direction == "both" else "one-way partitions", (group, direction))

    def _heal(self) -> None:
        self._trace.append((self.timeline.now, "heal", ""))
        self.network.cut = set()

    def _snapshot(self) -> None:
        for process in self.network.running.values():
            if self.rng.random() < 0.5:
                process.write_snapshot(trims=self.rng.random() < 0.8)

    def _add_voter(self) -> None:
        for leader in self._leaders():
            if others := [number for number in self._controllers if number not in leader.state.voters]:
                leader.change_voters(ApiKey.ADD_RAFT_VOTER, self._machines[self.rng.choice(others)].local)
                leader.step()

    def _remove_voters(self) -> None:
        """Requests up to two removals in a row. The leader must reject the second while the first is uncommitted."""
        for leader in self._leaders():
            for _ in range(self.rng.randint(1, 2)):
                voters = dict(leader.state.voters)
                is_own = leader.id in voters and self.rng.random() < 0.3
                voter = voters.pop(leader.id if is_own else self.rng.choice(list(voters)))
                if self._has_majority(voters, ()):
                    leader.change_voters(ApiKey.REMOVE_RAFT_VOTER, voter)
                    leader.step()

    def _lose_disk(self) -> None:
        """Replaces a controller's disk, unless the quorum cannot survive that."""
        number = self.rng.choice(self._controllers)
        if self._can_do_without([number]):
            self._record("disks lost", number)
            if number in self.network.running:
                self._end(number)
            self._machines[number] = self._new_machine(number, joins=self.rng.random() < 0.7)
            self._start(number)

    # Progress

    def _has_majority(self, voters: VoterSet, missing: Collection[int]) -> bool:
        return 2 * len(intact(voters, self.history.durable).keys() - missing) > len(voters)

    def _can_do_without(self, missing: Collection[int]) -> bool:
        """Returns whether each voter set that a controller uses, or may use after a crash, keeps a majority."""
        sets = [each.voters for each in self.history.durable.values()]
        sets += [each.state.voters for each in self.network.running.values() if isinstance(each, ControllerProcess)]
        return all(self._has_majority(voters, missing) for voters in sets if voters)

    def _check_majority_commits(self) -> None:
        """Ends the faults for as few controllers as make a majority. The others stay down or cut off."""
        self._has_faults, self.network.fault_rate = False, 0
        self.network.latency = min(self.network.latency, 0.03)
        missing: list[int] = []
        for number in self.rng.sample(self._controllers, len(self._controllers)):
            if self._can_do_without([*missing, number]):
                missing.append(number)
        self._record("runs that end with a bare majority" if missing else "runs that need every controller", missing)
        self.network.cut = {*product(missing, self._machines), *product(self._machines, missing)}
        start = self.history.committed.offset

        def has_committed() -> bool:
            if missing and not self._can_do_without(missing):
                self.counts["waits given up, because a late voter change needed a missing controller"] += 1
                return True
            return self.history.committed.offset > start

        self._wait_for(has_committed, "a connected majority commits nothing", missing, appends=True)

    def _check_all_catch_up(self) -> None:
        self._heal()
        running, start = self.network.running, self.history.committed.offset

        def have_caught_up() -> bool:
            if not all(number in running and running[number].applied.offset >= start for number in self._machines):
                return False
            return not self._auto_join or all(running[number].raft.is_voter for number in self._controllers)

        self._wait_for(have_caught_up, "a node does not catch up or join", (), appends=False)

    def _wait_for(self, is_done: Callable[[], bool], problem: str, missing: Collection[int], *, appends: bool) -> None:
        deadline = self.timeline.now + PROGRESS_TIMEOUT
        while not is_done():
            if self.timeline.now > deadline:
                newest = max(self.history.durable.values(), key=lambda each: each.position)
                if self._has_majority(newest.voters, ()):
                    raise Violation(f"no progress: {problem}")
                # A request that was under way has added a voter whose disk was lost.
                self.counts["waits given up, because lost disks left no majority"] += 1
                return
            for number in self._machines:
                if number not in missing:
                    self._start(number)
            if appends:
                for leader in self._leaders():
                    if leader.log.high_watermark == leader.log.end_offset:
                        leader.append(next(self._batch_numbers))
            self.timeline.run_for(0.1)
