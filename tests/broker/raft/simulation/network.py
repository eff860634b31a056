"""Simulated time, and a network that loses, delays, repeats and reorders messages."""

from collections import Counter
from collections.abc import Callable
from heapq import heappop, heappush
from random import Random
from typing import TYPE_CHECKING, Any

from pykbroker.broker.raft.quorum.observer import RaftRequest
from pykbroker.protocol.message import Message
from tests.broker.raft.simulation.history import Violation

if TYPE_CHECKING:
    from tests.broker.raft.simulation.processes import Process

MAX_EVENTS = 50_000


class Timeline:
    """The queue of events. It is also the nodes' clock."""

    advancement = None

    def __init__(self) -> None:
        self.now = 0.0
        self.event_count = 0
        self._events: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []

    def monotonic(self) -> float:
        return self.now

    def wall_ms(self) -> int:
        return 1_000_000 + int(self.now * 1000)

    def at(self, time: float, action: Callable[..., None], *arguments: Any) -> None:
        self.event_count += 1
        heappush(self._events, (max(time, self.now), self.event_count, action, arguments))

    def run_for(self, seconds: float) -> None:
        events, end = self._events, self.now + seconds
        while events and events[0][0] <= end:
            self.now, number, action, arguments = heappop(events)
            if number > MAX_EVENTS:
                raise Violation("no progress: a node is in a busy loop")
            action(*arguments)
        self.now = end


class Call:
    """One delivery of a request. It is abandoned if it is a repetition, or arrives after the sender's timeout."""

    __slots__ = ("deadline", "is_abandoned", "receiver", "request", "sender")

    def __init__(self, sender: Process, request: RaftRequest, deadline: float, *, is_abandoned: bool = False) -> None:
        self.sender = sender
        self.receiver = request.where[1]
        self.request = request
        self.deadline = deadline
        self.is_abandoned = is_abandoned


class Network:
    """A node's port is its id. `cut` holds the (sender, receiver) pairs between which nothing arrives.

    `fault_rate` is the probability of each of three faults: a message is lost, is late, or is delivered twice.
    """

    def __init__(self, timeline: Timeline, rng: Random, counts: Counter[str]) -> None:
        self.running: dict[int, Process] = {}
        self.cut: set[tuple[int, int]] = set()
        self.fault_rate = 0.0
        self.latency = 0.01
        self._timeline = timeline
        self._random = rng.random
        self._counts = counts

    def send(self, sender: Process, request: RaftRequest) -> None:
        timeline = self._timeline
        call = Call(sender, request, timeline.now + request.timeout)
        if (arrival := self._arrival(sender.id, call.receiver)) is None:
            self.fail(call)
            return
        if self._random() < self.fault_rate:
            self._counts["messages repeated"] += 1
            timeline.at(arrival + 3 * self._random() ** 2, self._deliver, Call(sender, request, 0, is_abandoned=True))
        if arrival > call.deadline:
            timeline.at(call.deadline, sender.on_result, request, None)
            call.is_abandoned = True
        timeline.at(arrival, self._deliver, call)

    def respond(self, call: Call, response: Message) -> None:
        if call.is_abandoned:
            return
        arrival = self._arrival(call.receiver, call.sender.id)
        if arrival is None or arrival > call.deadline:
            self.fail(call)
        else:
            self._timeline.at(arrival, call.sender.on_result, call.request, response)

    def fail(self, call: Call) -> None:
        """Reports a broken connection to the sender soon, or else lets the request time out."""
        if not call.is_abandoned:
            time = self._timeline.now + self.latency if self._random() < 0.3 else call.deadline
            self._timeline.at(time, call.sender.on_result, call.request, None)

    def _deliver(self, call: Call) -> None:
        if (receiver := self.running.get(call.receiver)) is None:
            self.fail(call)
        else:
            receiver.serve(call)

    def _arrival(self, sender: int, receiver: int) -> float | None:
        """Returns when a message arrives, or None if it is lost."""
        chance = self._random()
        if chance < self.fault_rate or (sender, receiver) in self.cut:
            self._counts["messages lost"] += 1
            return None
        if chance < 2 * self.fault_rate:
            self._counts["messages late"] += 1
            return self._timeline.now + 1.5 * self._random() ** 2
        return self._timeline.now + self.latency * (0.1 + self._random())
