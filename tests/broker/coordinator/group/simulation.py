"""Base classes for group simulations. The log lags, rejects appends, loses uncommitted records and changes leader.

The invariants: memory equals a replay of the log. No partition has two owners, in the view of the coordinator or of the
live members. No acknowledged commit is lost.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from math import inf
from random import Random
from typing import Any, ClassVar
from unittest.mock import patch

from pykbroker.broker.coordinator import context
from pykbroker.broker.coordinator.context import ACTIVE
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.consumer.member import pairs
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.group.consumer.plays import topic_id
from tests.broker.coordinator.group.plays import TP, Failure, GroupPlay, commit, fetched
from tests.broker.coordinator.simulation import Simulation

Event = Callable[[GroupPlay], None]
Partition = tuple[str, int]
LOAD_SLICE = 3  # records per load step; small, so that loading takes many steps


class Client(ABC):
    """A simulated consumer with one request in flight at a time. `waiting` is the type of that request."""

    def __init__(self, base: str, random: Random) -> None:
        self.base = base
        self.random = random
        self.number = 0
        self.instance: str | None = None
        self.restart()

    @property
    def name(self) -> str:
        """Returns a name that changes with every restart."""
        return f"{self.base}{self.number}"

    def restart(self) -> None:
        """Simulates a new process. The old one's request may never complete."""
        self.number += 1
        self.waiting: str | None = None
        self.abandon()

    def abandon(self) -> None:
        """Drops the membership and all partitions, so that the client rejoins."""
        self.member_id = ""
        self.epoch = 0  # the generation, for a classic member
        self.owned: dict[str, list[int]] = {}

    @property
    def partitions(self) -> list[Partition]:
        return [(topic, partition) for topic, rows in self.owned.items() for partition in rows]

    @property
    def is_in(self) -> bool:
        """Returns whether the client believes that it is a member with a valid assignment."""
        return bool(self.epoch)

    @abstractmethod
    def ask(self, run: GroupRun) -> Event:
        """Returns the next request, and sets `waiting`."""

    @abstractmethod
    def on_responses(self, answers: Sequence[Any]) -> None: ...

    def forget_lost(self) -> None:
        """Stops waiting for the request in flight, whose response is lost."""
        self.waiting = None

    @abstractmethod
    def leave(self, run: GroupRun) -> Event: ...


class GroupRun(Simulation, ABC):
    """A simulation of one group. Subclasses create `play` and `clients`."""

    PAUSES: ClassVar[Sequence[float]] = (0.1, 1, 3, 7, 20, 70)
    TURNS = 400  # the maximum number of rounds for the group to settle

    play: GroupPlay
    clients: list[Any]

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.attempted: list[Partition] = []  # entry i is the partition for which offset i + 1 was committed
        self.acknowledged: dict[Partition, int] = {}
        self.group_epoch = 0

    def some_client(self) -> Any:
        return self.random.choice(self.clients)

    # -- actions

    def speak(self) -> None:
        client = self.some_client()
        if client.waiting is None:
            self.send_request(client)

    def send_request(self, client: Any) -> None:
        client.ask(self)(self.play)

    def commit(self) -> None:
        client = self.some_client()
        if client.waiting is not None or not client.is_in or not client.partitions:
            return
        topic, partition = self.random.choice(client.partitions)
        self.attempted.append((topic, partition))
        event = commit(
            f"commit {len(self.attempted)}",
            len(self.attempted),
            topic=topic,
            partition=partition,
            topic_id=topic_id(topic),
            member=False,
            member_id=client.member_id,
            generation_id_or_member_epoch=client.epoch,
            group_instance_id=client.instance,
        )
        event(self.play)

    def pass_time(self) -> None:
        self.play.pass_time(self.random.choice(self.PAUSES))

    def crash(self) -> None:
        self.some_client().restart()

    def go(self) -> None:
        client = self.some_client()
        if client.waiting is None and client.is_in:
            client.leave(self)(self.play)
            client.restart()

    def refuse(self) -> None:
        """Makes the next append fail, before or after the batch is written."""
        log = self.play.log
        if self.random.random() < 0.5:
            log.failures.append(KafkaError(self.random.choice([E.NOT_ENOUGH_REPLICAS, E.MESSAGE_TOO_LARGE])))
        else:
            log.fail_after_write.append(KafkaError(E.KAFKA_STORAGE_ERROR))

    def lag(self) -> None:
        """Pauses or resumes the advance of the high watermark."""
        self.play.log.auto_commit = not self.play.log.auto_commit

    def catch_up(self) -> None:
        self.play.log.commit(TP)

    def move(self) -> None:
        """Simulates a leader change. The new leader may lack any suffix of the uncommitted records."""
        log = self.play.log
        if self.random.random() < 0.5:
            log.truncate(TP, self.random.randint(log.watermarks.get(TP, 0), log.end(TP)))
        self.play.reload(self.random.choice([0, 1, 2, 5, inf]))

    # -- responses and invariants

    def listen(self) -> None:
        play = self.play
        for _ in range(self.random.choice([0, 1, 20])):
            play.context.load_step()
        clients = {client.name: client for client in self.clients}
        for actor, answers in play.unread().items():
            play.inbox[actor].clear()
            if actor.startswith("commit "):
                self.on_commit_response(int(actor.split()[1]), answers[0])
            elif actor in clients and clients[actor].waiting is not None:
                clients[actor].on_responses(answers)

    def on_commit_response(self, offset: int, answer: Any) -> None:
        if not isinstance(answer, Failure) and not answer.topics[0].partitions[0].error_code:
            partition = self.attempted[offset - 1]
            self.acknowledged[partition] = max(offset, self.acknowledged.get(partition, 0))

    def check(self) -> None:
        if self.play.context.state != ACTIVE:
            return
        self.play.check_log()
        self.check_commits()
        group = self.play.group
        if isinstance(group, ConsumerGroup):
            self.check_owners(group)
        else:
            self.group_epoch = 0  # the next consumer group starts with a new epoch
        self.check_believers(group)

    def check_commits(self) -> None:
        for (topic, partition), offset in self.acknowledged.items():
            row = fetched(self.play, topic=topic, partition=partition, topic_id=topic_id(topic))
            assert row.committed_offset >= offset, "an acknowledged commit went back"

    def check_owners(self, group: ConsumerGroup) -> None:
        owners: dict[Any, str] = {}
        for _, member in group.members.items():
            for owned in (member.owned, member.revoking):
                for key in pairs(owned):
                    assert owners.setdefault(key, member.member_id) == member.member_id, "two owners by our word"
        epochs = group.epochs
        assert epochs.group >= epochs.assignment
        log = self.play.log
        if log.watermarks.get(TP, 0) == log.end(TP):
            assert epochs.group >= self.group_epoch or not epochs.group, "the group's epoch went back"
            self.group_epoch = epochs.group

    def check_believers(self, group: Any) -> None:
        believers: dict[Any, str] = {}
        for client, key in self.beliefs(group):
            other = believers.setdefault(key, client.name)
            assert other == client.name, f"{other} and {client.name} both consume {key}"

    def beliefs(self, group: Any) -> Iterator[tuple[Client, Any]]:
        """Yields each client with each partition that it believes it owns. Skips clients that were removed."""
        for client in self.clients:
            if client.is_in and group is not None and client.member_id in group.members:
                yield from ((client, key) for key in client.partitions)

    # -- the whole run

    def run(self) -> None:
        with patch.object(context, "_LOAD_SLICE", LOAD_SLICE):
            super().run()

    def settle(self) -> None:
        play = self.play
        self.done.append("settle")
        play.log.failures.clear()
        play.log.fail_after_write.clear()
        play.log.auto_commit = True
        play.log.commit(TP)
        play.reload()
        self.listen()
        assert play.context.state == ACTIVE
        for client in self.clients:
            if client.waiting is not None:
                client.forget_lost()
        for _ in range(self.TURNS):
            for client in self.clients:
                if client.waiting is None:
                    self.send_request(client)
                    self.listen()
                    self.check()
            play.pass_time(1)
            self.listen()
            self.check()
            if self.is_settled():
                return
        raise AssertionError(f"{play.group} did not settle: {[vars(client) for client in self.clients]}")

    @abstractmethod
    def is_settled(self) -> bool: ...
