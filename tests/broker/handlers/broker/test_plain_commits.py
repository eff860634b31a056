"""The fast path for plain offset commits, compared with a second broker that has only the general path.

Both must return and write the same bytes, and a restart must load the same offsets.
"""

from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest

from pykbroker.broker.coordinator.context import ACTIVE
from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.responses import Suspended
from pykbroker.broker.handlers.broker import offset_commit
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
)
from tests.broker.dispatch.test_dispatcher import frame
from tests.support.memory_replicas import MemoryBroker, partition_image

OFFSETS = TopicPartition("__consumer_offsets", 0)
IDS = {name: Uuid(name.encode() * 16) for name in "abcd"}
REQUESTS = 400


class Broker:
    """A broker with a dispatcher, and topics a, b and c of three partitions each."""

    def __init__(self, folder: Path, *, takes_plain_commits: bool = True) -> None:
        self.stand = MemoryBroker(folder)
        for name in ("__consumer_offsets", "a", "b", "c"):
            rows = {index: partition_image(1, 0) for index in range(1 if name[0] == "_" else 3)}
            self.stand.set_topic(TopicImage(name, IDS.get(name, Uuid(b"o" * 16)), rows))
        self.restart()
        self.stand.groups.takes_plain_commits = takes_plain_commits
        dispatcher = Dispatcher(self.stand, {ApiKey.OFFSET_COMMIT: "offset_commit"})
        dispatcher.apis[ApiKey.OFFSET_COMMIT].load()
        self.session = dispatcher.open_session("PLAINTEXT", "PLAINTEXT", ("127.0.0.1", 1), ("127.0.0.1", 2))

    def restart(self) -> None:
        stand = self.stand
        stand.groups = type(stand.groups)(stand.config, stand.clock, stand.replicas, lambda: 1)
        stand.groups.on_elected(0, 0)
        while not stand.groups.runtime.is_active(0):
            stand.groups.runtime.step()

    def ask(self, version: int, request: OffsetCommitRequest) -> Any:
        return self.session.begin(memoryview(bytearray(frame(ApiKey.OFFSET_COMMIT, version, request))), 0.0)

    @property
    def log(self) -> bytes:
        return self.stand.replicas.read_for_load(OFFSETS, 0, 1 << 30)

    @property
    def offsets(self) -> dict[str, dict[TopicPartition, Any]]:
        shard = self.stand.groups.runtime.shard(0)
        return {group_id: dict(table.items()) for group_id, table in shard.offsets.offsets.groups()}


def request_of(random: Random, version: int) -> OffsetCommitRequest:
    """Returns a random commit. Most are valid and qualify for the fast path."""

    def now_and_then(value: Any, otherwise: Any) -> Any:
        return value if random.random() < 0.05 else otherwise

    topics = [
        OffsetCommitRequestTopic(
            now_and_then("d", name),
            IDS[now_and_then("d", name)],
            [
                OffsetCommitRequestPartition(
                    now_and_then(7, random.randrange(3)),
                    random.randrange(1 << 40),
                    random.choice([-1, 0, 5]) if version > 5 else -1,
                    now_and_then("note", random.choice(["", None])),
                )
                for _ in range(now_and_then(0, random.randint(1, 3)))
            ],
        )
        for name in random.choices("abc", k=random.randint(1, 2))
    ]
    epoch = now_and_then(3, -1)
    return OffsetCommitRequest(f"group-{random.randrange(4)}", epoch, now_and_then("m", ""), topics=topics)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_fast_and_general_paths_return_and_write_the_same_bytes(
    tmp_path: Path, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    short, general = Broker(tmp_path / "1"), Broker(tmp_path / "2", takes_plain_commits=False)
    handled = count_calls(monkeypatch, "handle")
    random = Random(seed)
    for _ in range(REQUESTS):
        version = random.choice([7, 8, 9, 9, 10, 10])
        request = request_of(random, version)
        answers = [broker.ask(version, request) for broker in (short, general)]
        # The general path merges the results of several topics in a coroutine.
        found, expected = (drive(answer) if isinstance(answer, Suspended) else answer for answer in answers)
        assert found == expected
        seconds = random.random()
        for broker in (short, general):
            broker.stand.clock.advance(seconds)
    assert len(handled) < 1.6 * REQUESTS  # counts both brokers, so the fast path was used
    assert short.log == general.log
    before = short.offsets
    assert before == general.offsets
    short.restart()
    assert short.offsets == before


def count_calls(monkeypatch: pytest.MonkeyPatch, name: str) -> list[None]:
    calls: list[None] = []
    function: Callable[..., Any] = getattr(offset_commit, name)

    def counted(*given: Any) -> Any:
        calls.append(None)
        return function(*given)

    monkeypatch.setattr(offset_commit, name, counted)
    return calls


def drive(answer: Any) -> Any:
    """Finishes a suspended request that has nothing left to wait for, and returns its response."""
    assert isinstance(answer, Suspended)
    with pytest.raises(StopIteration) as stopped:
        answer.finish().send(None)
    return stopped.value.value


ROWS = [OffsetCommitRequestPartition(1, 5), OffsetCommitRequestPartition(2)]
PLAIN = OffsetCommitRequest("g", topics=[OffsetCommitRequestTopic("a", IDS["a"], ROWS)])


@pytest.mark.parametrize("version", [9, 10])
def test_a_group_error_is_returned_for_every_partition(tmp_path: Path, version: int) -> None:
    brokers = [Broker(tmp_path / "1"), Broker(tmp_path / "2", takes_plain_commits=False)]
    for broker in brokers:
        broker.stand.groups.on_resigned(0, None)
    answers = [broker.ask(version, PLAIN) for broker in brokers]
    assert answers[0] == answers[1]
    response, _ = OffsetCommitResponse.decode(answers[0], version, 9)
    assert [row.error_code for row in response.topics[0].partitions] == [E.NOT_COORDINATOR] * 2


def test_a_fast_path_commit_waits_for_the_high_watermark(tmp_path: Path) -> None:
    broker = Broker(tmp_path)
    context: Any = broker.stand.groups.runtime._contexts[0]
    assert context.state == ACTIVE
    broker.stand.replicas.partition(OFFSETS).listeners.clear()  # the coordinator misses the high watermark update
    waiting = broker.ask(9, PLAIN)
    assert isinstance(waiting, Suspended)
    context._on_high_watermark(2)
    response, _ = OffsetCommitResponse.decode(drive(waiting), 9, 9)
    assert [row.error_code for row in response.topics[0].partitions] == [0, 0]
