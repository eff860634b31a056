"""The base of all types of groups: a topic that grows, and members that join, leave and crash."""

from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.hashes import partition_for_id
from pykbroker.protocol.message import Message
from tests.simulation.client import GROUP, NEWEST, Client, ErrorOf, Rejected, top_level
from tests.simulation.producer import Producer
from tests.simulation.workloads.workload import Workload, create_topic

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation

JOIN_EPOCH, LEAVE_EPOCH = 0, -1
_LEAVE_TIMEOUT = 5.0
_POLL_SECONDS = 0.5
_LAST_WRITE_INTERVAL = 30.0


class MemberClient(Client):
    """Also records what the verdict must know about each request. The member's own decisions do not use that."""

    def __init__(self, simulation: Simulation, name: str, group: str) -> None:
        super().__init__(simulation, name)
        self.late: Counter[type] = Counter()  # the unanswered requests by type
        self._group = group
        self._exchange: tuple[int, Any, Any] = -1, None, None  # the last broker, and the metadata before and after

    async def send(self, broker: int, request: Message, version: int = NEWEST, *, waits: float = 0) -> Any:
        unanswered, before = self.unanswered, self._images(broker)
        try:
            return await super().send(broker, request, version, waits=waits)
        finally:
            self.late[type(request)] += self.unanswered - unanswered
            self._exchange = broker, before, self._images(broker)

    def _images(self, broker: int) -> list[Any]:
        cluster = self._simulation.cluster
        node = cluster.nodes[broker - 1]
        return [cluster.image(), node.server.image if node.is_serving else None]

    def has_reached_leader(self, tp: TopicPartition) -> bool:
        """Returns whether the last broker led `tp` throughout. A deposed leader responds from its old state."""
        broker, before, after = self._exchange
        states = [image and image.topics.partition(*tp) for image in before + after]
        return all(state and (state.leader, state.leader_epoch) == (broker, states[0].leader_epoch) for state in states)

    def has_reached_coordinator(self) -> bool:
        index = partition_for_id(self._group, self._simulation.world.settings["offsets.topic.num.partitions"])
        return self.has_reached_leader(TopicPartition(GROUP_METADATA_TOPIC, index))


class Member:
    """An application that consumes in a group. Each restart begins a new incarnation."""

    def __init__(self, group: Group, name: str) -> None:
        self.group, self.name = group, name
        self.client = MemberClient(group.simulation, name, group.id)
        self.random = self.client.random
        self.id = ""
        self.epoch = 0  # or the generation. It is 0 while the member has no assignment
        self.assigned: list[TopicPartition] = []
        self.next_heartbeat = 0.0

    def restart(self) -> None:
        """Forgets everything, as a new process does."""
        self.id = str(Uuid.random())
        self.lose_assignment()

    def lose_assignment(self) -> None:
        self.epoch, self.assigned, self.next_heartbeat = JOIN_EPOCH, [], 0.0

    async def heartbeat(self) -> None:
        """Joins or stays in the group, and plans the next heartbeat. Raises Rejected."""
        raise NotImplementedError

    async def consume(self, tp: TopicPartition) -> None:
        """Processes some records of an assigned partition. Raises Rejected."""
        raise NotImplementedError

    async def leave(self) -> None:
        raise NotImplementedError

    async def recover(self, code: int) -> bool:
        """Handles an error of the coordinator. Returns False if it is fatal."""
        if code not in (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH):
            return False
        self.lose_assignment()
        return True

    async def to_coordinator(
        self, request: Message, version: int = NEWEST, error_of: ErrorOf = top_level, *, waits: float = 0
    ) -> Any:
        return await self.client.to_coordinator(GROUP, self.group.id, request, error_of, version, waits=waits)

    def partitions_in(self, topics: list[Any]) -> list[TopicPartition]:
        """Returns the partitions in the assignment of a heartbeat's response."""
        return sorted(self.group.partitions[index] for topic in topics for index in topic.partitions)

    async def run(self) -> None:
        simulation, restarts = self.group.simulation, self.random.random() < 0.6
        while True:
            self.restart()
            with trio.move_on_after(self.random.uniform(2, 30) if restarts and not simulation.is_ending else inf):
                while True:
                    await self._poll()
            if self.id and self.random.random() < 0.7:
                self.client.note("leaves")
                # As in Kafka's clients, a member stops even if it cannot leave.
                with trio.move_on_after(_LEAVE_TIMEOUT), suppress(Rejected):
                    self.assigned = []
                    await self.leave()
            self.client.note("stops")
            self.lose_assignment()
            self.client.close()
            await self.group.pause()

    async def _poll(self) -> None:
        try:
            if trio.current_time() >= self.next_heartbeat:
                await self.heartbeat()
            if self.assigned:
                await self.consume(self.random.choice(self.assigned))
        except Rejected as error:
            self.client.note(str(error))
            if not await self.recover(error.code):
                if self.client.has_reached_coordinator():
                    raise
                await self.client.coordinator(GROUP, self.group.id, is_stale=True)
                self.restart()
            await self.client.back_off(2)
        with trio.move_on_at(self.next_heartbeat):
            if self.group.simulation.is_ending:
                await trio.sleep(_POLL_SECONDS)
            else:
                await self.group.pause()


class Group(Workload):
    """Runs two or three members until the group has recovered from the faults and has consumed everything."""

    id: str  # also the name of its topic
    new_member: Callable[[Group, str], Member]

    async def prepare(self) -> None:
        self.partitions = await create_topic(self.simulation, self.id, self.random.randint(1, 3))
        self.ends = dict.fromkeys(self.partitions, 0)
        self.members = [self.new_member(self, f"{self.id}-member-{n}") for n in range(self.random.randint(2, 3))]

    def why_unfinished(self) -> str | None:
        """Returns None if the group works, and has consumed each partition up to its entry in `ends`."""
        raise NotImplementedError

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            for member in self.members:
                nursery.start_soon(member.run)
            producer = await Producer(self.simulation, f"{self.id}-feeder").init()
            while await self.pause():
                await self._feed(producer, self.random.choice(self.partitions))
            await self._finish(producer)
            nursery.cancel_scope.cancel()
        for member in self.members:
            member.client.close()

    async def _feed(self, producer: Producer, tp: TopicPartition) -> None:
        self.ends[tp] = (await producer.send(tp))[-1].offset + 1

    async def _finish(self, producer: Producer) -> None:
        """Writes to each partition after the faults, and again if the group needs more records to show its health."""
        while True:
            for tp in self.partitions:
                await self._feed(producer, tp)
            with trio.move_on_after(_LAST_WRITE_INTERVAL):
                while self.why_unfinished():  # noqa: ASYNC110 - no event covers all members
                    await trio.sleep(_POLL_SECONDS)
                return
            self.simulation.note(f"the group '{self.id}' has not finished: {self.why_unfinished()}")
