"""A Fetch gets the same response at the same time if it responds early, from its task, or reads in turns."""

from contextlib import closing
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest
import trio

from pykbroker.broker.handlers import fetch_response
from pykbroker.broker.handlers.broker import fetch
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.pending import eventually
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.fetch import FetchRequest, FetchResponse, FetchTopic, ReplicaState
from pykbroker.record.control import end_transaction_batch
from tests.broker.handlers.broker.test_fetch_waiting import at_once
from tests.support.memory_replicas import NODE_ID, MemoryBroker, context, partition_image
from tests.support.requests.asker import TIMESTAMP, batch, for_version, read_part, wants

FOLLOWER, BROKER_EPOCH = 2, 100
SIZE = len(batch())
TOPIC_IDS = {name: Uuid(name.encode().ljust(16)) for name in ("t", "denied")}
# The follower is outside the ISR, so that appends become visible without it.
IMAGE = partition_image(NODE_ID, 0)._replace(replicas=(NODE_ID, FOLLOWER))


class Scenario:
    """Sends random fetches one after another, and changes the partitions while each one waits.

    The random choices depend only on the seed. If `responds_early`, it lets a woken fetch respond as a connection does.
    """

    def __init__(self, stand: MemoryBroker, seed: int, responds_early: bool) -> None:
        self.stand, self.random, self.responds_early = stand, Random(seed), responds_early
        self.early_responses = 0
        self.woken = []
        self.open_transactions = {}  # producer ids by partition
        stand.authorizer = SimpleNamespace(access_log=None, authorize=lambda *check, **_: check[-1] != "denied")
        stand.register(NODE_ID, FOLLOWER, epoch=BROKER_EPOCH)
        for name, topic_id in TOPIC_IDS.items():
            stand.set_topic(TopicImage(name, topic_id, dict.fromkeys(range(3), IMAGE)))

    async def run(self) -> list[object]:
        """Returns each response with its delay, and the effects of its fetch."""
        random, outcomes = self.random, []
        for _ in range(20):
            version, replica_id = random.choice((7, 12, 17)), random.choice((-1, -1, -1, FOLLOWER))
            session_id, epochs = 0, random.choice(([-1, -1], [0, 1, 2]))
            for epoch in epochs:
                request = self.request(version, replica_id, session_id=session_id, session_epoch=epoch)
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self.ask, request, version, outcomes)
                    for _ in range(3):
                        await trio.sleep(1)  # advances the mock clock
                        self.stand.clock.advance(1)
                        self.change()
                        while self.woken:
                            self.woken.pop()()
                session_id = outcomes[-1][1].session_id
                outcomes.append([effects_on(self.stand.partition("t", index)) for index in range(3)])
        return outcomes

    def request(self, version: int, replica_id: int, **session: int) -> FetchRequest:
        random, topics = self.random, []
        for name in random.choice((["t"], ["t"], ["t"], ["denied", "t"])):
            entries = []
            for index in random.sample(range(3), random.randint(1, 3)):
                offset = self.stand.partition(name, index).log.log_end_offset + random.choice([0] * 20 + [-1, -1, 1])
                entries.append(wants(index, offset, random.choice((SIZE, 1 << 20))))
            topics.append(FetchTopic(topic=name, topic_id=TOPIC_IDS[name], partitions=entries))
        request = FetchRequest(
            max_wait_ms=random.choice((0, 1500, 3500, 3500)),
            min_bytes=random.choice((1, 1, 2 * SIZE)),
            max_bytes=random.choice((SIZE, 1 << 20)),
            isolation_level=random.randrange(2),
            topics=topics,
            **session,
        )
        if version < 15:
            request.replica_id = replica_id
        elif replica_id >= 0:
            request.replica_state = ReplicaState(replica_id, BROKER_EPOCH)
        return for_version(request, version)

    async def ask(self, request: FetchRequest, version: int, outcomes: list[object]) -> None:
        ctx = context(ApiKey.FETCH, version)
        ctx.received_at = trio.current_time()

        def receive(raw) -> None:
            if raw is not None:
                response, _ = FetchResponse.decode(b"".join(map(read_part, raw.parts)), version)
                outcomes.append((round(trio.current_time() - ctx.received_at, 3), response))

        def try_respond() -> None:
            raw = None if ctx.early is None else ctx.early.try_respond()
            self.early_responses += raw is not None
            receive(raw)

        result = fetch.handle_frame(self.stand, ctx, memoryview(request.encode(version)), 0)
        if self.responds_early and ctx.early is not None:
            ctx.early.on_wake(lambda: self.woken.append(try_respond))
        receive(await eventually(result))

    def change(self) -> None:
        index, kind = self.random.randrange(3), self.random.randrange(12)
        partition = self.stand.partition("t", index)
        if kind == 0 or not partition.is_leader:
            self.stand.elect("t", FOLLOWER if partition.is_leader else NODE_ID, partition.leader_epoch + 1, index)
        elif kind == 1:
            partition.log.increment_log_start_offset(partition.log.last_stable_offset)
        elif kind == 2:
            partition.log.roll(0)
        elif kind == 3 and index not in self.open_transactions:
            self.open_transactions[index] = partition.log.log_end_offset  # an id that this partition has not seen
            producer = {"producer_id": self.open_transactions[index], "producer_epoch": 0}
            partition.append(bytearray(batch(base_sequence=0, is_transactional=True, **producer)), 1, TIMESTAMP)
        elif kind < 8 and index in self.open_transactions:
            producer = {"producer_id": self.open_transactions.pop(index), "producer_epoch": 0}
            marker = end_transaction_batch(commit=kind < 6, coordinator_epoch=0, timestamp=TIMESTAMP, **producer)
            partition.append(marker, 1, TIMESTAMP, "coordinator")
        else:
            partition.append(bytearray(batch()), 1, TIMESTAMP)


def effects_on(partition) -> tuple[object, ...]:
    """Returns the fetch metrics, and the time at which the leader has recorded the follower's last fetch."""
    stats, follower = partition.stats, partition.in_sync and partition.in_sync.followers.get(FOLLOWER)
    return stats.fetches, stats.bytes_out, stats.replication_bytes_out, follower and follower.last_fetch


async def play(folder: Path, seed: int, responds_early: bool = False) -> tuple[list[object], int]:
    """Returns the outcomes of a scenario, and the number of its early responses."""
    with closing(MemoryBroker(folder)) as stand:
        scenario = Scenario(stand, seed, responds_early)
        outcomes = await scenario.run()
        assert stand.replicas.waiting_partitions == 0
        assert not any(partition.waiters for partition in stand.replicas)
        return outcomes, scenario.early_responses


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
async def test_random_fetches_get_the_same_responses_on_all_paths(tmp_path, autojump_clock, monkeypatch, seed) -> None:
    for module in (fetch, fetch_response):
        monkeypatch.setattr(module, "in_thread", at_once)
    expected, _ = await play(tmp_path / "task", seed)

    early, count = await play(tmp_path / "early", seed, responds_early=True)
    assert early == expected
    assert count >= 3

    monkeypatch.setattr(fetch, "MANY", 0)
    monkeypatch.setattr(fetch_response, "SLICE", 2)
    in_turns, _ = await play(tmp_path / "turns", seed)
    assert in_turns == expected
