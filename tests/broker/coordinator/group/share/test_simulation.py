"""Seeded simulations of share groups. `simulation` describes the log faults.

Members join, stall, crash, leave and change subscriptions. Responses get lost. Topics are created, expanded and
deleted. The persister fails or does not respond. Administrators alter and delete offsets.

After every step, memory equals a replay of the log, only initialized partitions are assigned, and the persister knows
every initialized partition. At the end, all subscribed partitions are consumed, and the load is even.
"""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any, ClassVar

import pytest

from pykbroker.broker.coordinator.context import ACTIVE
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.offsets import Alteration, Deletion
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
)
from tests.broker.coordinator.group.plays import GROUP, TP, Failure
from tests.broker.coordinator.group.share.plays import SharePlay, beat
from tests.broker.coordinator.group.simulation import Client, Event, GroupRun
from tests.support.seeds import seeds

Key = tuple[Uuid, int]


class ShareClient(Client):
    def __init__(self, base: str, random: Random) -> None:
        super().__init__(base, random)
        self.topics = random.sample(["t", "u", "v"], random.randint(1, 3))

    def abandon(self) -> None:
        super().abandon()
        self.member_id = self.name
        self.sends_full_heartbeat = True

    def ask(self, run: GroupRun) -> Event:
        self.waiting = "beat"
        return self.request(self.name)

    def request(self, actor: str) -> Event:
        topics = self.topics if self.epoch == 0 or self.sends_full_heartbeat else []
        self.sends_full_heartbeat = False
        return beat(actor, self.epoch, *topics, member_id=self.name)

    def on_responses(self, answers: Sequence[Any]) -> None:
        for answer in answers:
            self.waiting = None
            if not isinstance(answer, Failure):
                self.on_response(answer.response)
            elif answer.error_code in (E.UNKNOWN_MEMBER_ID, E.FENCED_MEMBER_EPOCH, E.GROUP_ID_NOT_FOUND):
                self.abandon()
            else:
                self.sends_full_heartbeat = True

    def on_response(self, answer: Any) -> None:
        self.epoch = answer.member_epoch
        if answer.assignment is not None:
            self.owned = {row.topic_id: list(row.partitions) for row in answer.assignment.topic_partitions}

    def forget_lost(self) -> None:
        super().forget_lost()
        self.sends_full_heartbeat = True

    def leave(self, run: GroupRun) -> Event:
        return beat("nobody", -1, member_id=self.name)


class Run(GroupRun):
    ACTIONS: ClassVar = {
        "speak": 40,
        "persist": 16,
        "lose": 4,
        "pass_time": 14,
        "crash": 3,
        "go": 4,
        "refuse": 1,
        "lag": 1,
        "catch_up": 1,
        "move": 2,
        "change": 3,
        "alter": 3,
        "administer": 4,
    }  # fmt: skip
    PAUSES = (0.1, 1, 3, 7, 20, 50)

    play: SharePlay

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.counts: dict[str, int] = {}
        self.ids: dict[str, Uuid] = {}
        self.known: set[Key] = set()  # the partitions that the persister has initialized
        self.play = SharePlay(
            {},
            group_share_assignment_interval_ms=self.random.choice([0, 1000]),
            group_share_max_size=self.random.choice([3, 200]),
        )
        for name in ("t", "u"):
            self.create(name)
        self.clients = [ShareClient(name, self.random) for name in "abcdef"[: self.random.randint(1, 6)]]

    # -- topics

    def create(self, name: str) -> None:
        self.counts[name] = self.random.randint(1, 5)
        self.ids[name] = Uuid(self.random.randbytes(16))
        self.play.set_topics(self.counts, self.ids)

    def alter(self) -> None:
        """Creates, expands or deletes a random topic."""
        name = self.random.choice(["t", "u", "v"])
        if name not in self.counts:
            self.create(name)
        elif self.random.random() < 0.3:
            del self.counts[name]
            gone = self.ids.pop(name)
            self.play.set_topics(self.counts, self.ids)
            self.known = {key for key in self.known if key[0] != gone}
            self.play.context.write_eventually(lambda shard: shard.topics_deleted([(name, gone)]))
        else:
            self.counts[name] += 1
            self.play.set_topics(self.counts, self.ids)

    def change(self) -> None:
        """Changes the subscription of a random client."""
        client = self.some_client()
        client.topics = self.random.sample(["t", "u", "v"], self.random.randint(1, 3))
        client.sends_full_heartbeat = True

    def lose(self) -> None:
        """Drops a response, so the client retries with a full heartbeat."""
        client = self.some_client()
        if client.waiting is None:
            client.request("nobody")(self.play)
            client.sends_full_heartbeat = True

    # -- the persister

    def persist(self) -> None:
        """Handles the next initialization request: it succeeds, fails, or succeeds without a response."""
        if not self.play.asked:
            return
        request = self.play.asked.pop(0)
        partitions = {row.topic_id: frozenset(p.partition for p in row.partitions) for row in request.topics}
        ids = set(self.ids.values())
        fate = self.random.random()
        if fate < 0.2 or not partitions.keys() <= ids:
            note = "give_up"
        else:
            self.known |= {(topic_id, p) for topic_id, rows in partitions.items() for p in rows}
            note = "complete"
        if fate < 0.9:
            self.play.run("nobody", lambda shard: getattr(shard.shares.initialization, note)(GROUP, partitions))

    # -- administrators (their responses are never lost)

    def administer(self) -> None:
        offsets = self.random.choice([self.alter_offsets, self.delete_offsets, self.delete_group])
        offsets()

    def alter_offsets(self) -> None:
        name = self.random.choice(["t", "u", "v"])
        rows = [AlterShareGroupOffsetsRequestPartition(partition_index=p, start_offset=1) for p in range(3)]
        topics = [AlterShareGroupOffsetsRequestTopic(topic_name=name, partitions=rows)]
        self.play.run("admin", lambda shard: shard.shares.offsets.alter(GROUP, topics))

    def delete_offsets(self) -> None:
        self.play.run("admin", lambda shard: shard.shares.offsets.begin_delete(GROUP, ["t", "u"]))

    def delete_group(self) -> None:
        self.play.run("admin", lambda shard: shard.shares.offsets.begin_delete_groups([GROUP]))

    def on_admin_response(self, answer: Any) -> None:
        if isinstance(answer, Alteration):
            self.play.asked.insert(0, answer.request)
        elif isinstance(answer, Deletion):
            self.forget(answer.partitions)
            gone = list(answer.partitions)
            self.play.run("nobody", lambda shard: shard.shares.offsets.complete_delete(GROUP, gone))
        elif isinstance(answer, dict) and not isinstance(answer.get(GROUP), int):
            self.forget(answer.get(GROUP) or {})
            self.play.run("nobody", lambda shard: shard.delete_groups([GROUP]))

    def forget(self, partitions: Mapping[Uuid, frozenset[int]]) -> None:
        self.known -= {(topic_id, p) for topic_id, rows in partitions.items() for p in rows}

    # -- responses and invariants

    def listen(self) -> None:
        for answer in self.play.unread().get("admin", []):
            self.on_admin_response(answer)
        self.play.inbox.pop("admin", None)
        super().listen()

    def check(self) -> None:
        if self.play.context.state != ACTIVE:
            return
        self.play.check_log()
        group = self.play.group
        if not isinstance(group, ShareGroup):
            self.group_epoch = 0
            return
        epochs, log = group.epochs, self.play.log
        assert epochs.group >= epochs.assignment
        if log.watermarks.get(TP, 0) == log.end(TP):
            assert epochs.group >= self.group_epoch, "the group's epoch went back"
            self.group_epoch = epochs.group
            self.check_initialized(group)

    def check_initialized(self, group: ShareGroup) -> None:
        states = group.states
        done = {} if states is None else states.initialized
        existing = {topic_id: state for topic_id, state in done.items() if topic_id in self.ids.values()}
        for topic_id, state in existing.items():
            for partition in state.partitions:
                assert (topic_id, partition) in self.known, "the persister does not know what is initialized"
        for _, member in group.members.items():
            for topic_id, rows in member.assigned.items():
                if topic_id in self.ids.values():
                    assert topic_id in done, "assigned, and not initialized"
                    assert rows <= done[topic_id].partitions, "assigned, and not initialized"

    # -- end of the run

    def settle(self) -> None:
        self.play.config.group_share_max_size = 200
        self.play.asked.clear()
        super().settle()

    def is_settled(self) -> bool:
        if self.play.asked:
            partitions = self.play.asked
            self.play.asked = []
            for request in partitions:
                self.initialize(request)
            return False
        group = self.play.group
        return (
            isinstance(group, ShareGroup)
            and set(group.members) == {client.name for client in self.clients}
            and all(client.epoch == group.epochs.group for client in self.clients)
            and self.is_initialized(group)
        )

    def is_initialized(self, group: ShareGroup) -> bool:
        """Returns whether the group has recorded all subscribed partitions as initialized."""
        done = group.states.initialized if group.states is not None else {}
        names = {name for client in self.clients for name in client.topics if name in self.counts}
        return all(
            self.ids[name] in done and len(done[self.ids[name]].partitions) == self.counts[name] for name in names
        )

    def initialize(self, request: Any) -> None:
        rows = {row.topic_id: frozenset(p.partition for p in row.partitions) for row in request.topics}
        self.known |= {(topic_id, p) for topic_id, partitions in rows.items() for p in partitions}
        self.play.run("nobody", lambda shard: shard.shares.initialization.complete(GROUP, rows))

    def check_end(self) -> None:
        wanted = {
            (self.ids[name], partition)
            for client in self.clients
            for name in client.topics
            for partition in range(self.counts.get(name, 0))
        }
        for client in self.clients:
            assert set(client.owned) <= {self.ids[name] for name in client.topics if name in self.ids}
        assert {key for client in self.clients for key in client.partitions} == wanted
        if len({frozenset(client.topics) for client in self.clients}) == 1:
            loads = [len(client.partitions) for client in self.clients]
            assert max(loads) - min(loads) <= 1, loads


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(12))
def test_random_run_keeps_the_invariants(seed: int) -> None:
    Run(seed).run()
