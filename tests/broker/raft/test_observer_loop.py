"""The observer's task over scripted channels: connections, startup, and fatal errors."""

import random
from collections.abc import Mapping
from pathlib import Path

import pytest
import trio
import trio.testing

from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.raft.metadata_loader import MetadataLoader
from pykbroker.broker.raft.quorum.observer import Address, Observer, WrongCluster
from pykbroker.broker.raft.quorum.observer_loop import ObserverLoop
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.broker.raft.snapshots.snapshot_generator import SnapshotGenerator
from pykbroker.errors import NodeUnreachable
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.fetch import FetchRequest, FetchResponse
from tests.broker.raft.test_observer import DIRECTORY, A, B, batch, fetched
from tests.broker.raft.test_replicated_log import open_log
from tests.support.controller_nodes import TrioClock
from tests.support.metadata_logs import config

BOTH = {1: (4, 18), 59: (0, 1)}


class Script:
    """Returns `answers` in order and raises those that are exceptions. After that, each fetch waits and is empty."""

    def __init__(self, *answers: Message | Exception) -> None:
        self.answers = list(answers)
        self.asked: list[tuple[Address, int, Message]] = []
        self.open: set[Address] = set()
        self.versions: dict[int, tuple[int, int]] = BOTH
        self.more = trio.Event()

    def connect(self, where: Address, client_id: str) -> Channel:
        assert client_id == "raft-client-2"
        return Channel(self, where)


class Channel:
    def __init__(self, script: Script, where: Address) -> None:
        self.script, self.where = script, where
        script.open.add(where)

    async def api_versions(self, *, timeout: float) -> Mapping[int, tuple[int, int]]:
        await trio.lowlevel.checkpoint()
        return self.script.versions

    async def send(self, api_key: int, version: int, request: Message, *, timeout: float) -> Message:
        self.script.asked.append((self.where, version, request))
        if not self.script.answers:
            await trio.sleep(0.5)
            return fetched(epoch=1, high_watermark=0)
        await trio.lowlevel.checkpoint()
        answer = self.script.answers.pop(0)
        if isinstance(answer, Exception):
            raise answer
        return answer

    def close(self) -> None:
        self.script.open.discard(self.where)


class ScriptedObserver:
    def __init__(self, folder: Path, script: Script, **settings: object) -> None:
        chosen, clock = config(**settings), TrioClock()
        self.log = open_log(folder)
        self.publisher = MetadataPublisher("c")
        self.observer = Observer(
            node_id=2,
            cluster_id="c",
            directory_id=DIRECTORY,
            voters={},
            bootstrap=[B],
            log=self.log,
            config=chosen,
            rng=random.Random(1),
        )
        self.loop = ObserverLoop(
            self.observer,
            MetadataLoader(self.log, self.publisher),
            SnapshotGenerator(self.log, lambda: self.publisher.image, chosen, clock),
            script.connect,
            clock,
            "raft-client-2",
        )


async def test_startup_completes_when_all_committed_records_are_published(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    script = Script(
        fetched(error=ErrorCode.FENCED_LEADER_EPOCH),
        fetched(batch(0, "a"), high_watermark=2),
        fetched(batch(1, "b"), high_watermark=2),
    )
    node = ScriptedObserver(tmp_path, script)
    await nursery.start(node.loop.run)
    assert node.publisher.image.offset == 1
    assert [where for where, _, _ in script.asked][:3] == [B, A, A]
    assert (script.open, node.loop.versions) == ({A}, BOTH)
    nursery.cancel_scope.cancel()


async def test_channel_is_closed_on_cancellation(tmp_path: Path, autojump_clock: trio.testing.MockClock) -> None:
    script = Script(fetched(batch(0, "a"), high_watermark=1))
    node = ScriptedObserver(tmp_path, script)
    async with trio.open_nursery() as nursery:
        await nursery.start(node.loop.run)
        nursery.cancel_scope.cancel()
    assert not script.open


async def test_failures_are_retried_with_backoff(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    script = Script(*[NodeUnreachable("refused")] * 3, fetched(batch(0, "a"), high_watermark=1))
    node = ScriptedObserver(tmp_path, script)
    start = trio.current_time()
    await nursery.start(node.loop.run)
    assert trio.current_time() - start == pytest.approx(0.02 + 0.04 + 0.08, abs=0.001)
    nursery.cancel_scope.cancel()


async def test_older_controller_gets_its_highest_fetch_version(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    script = Script(fetched(batch(0, "a"), high_watermark=1))
    script.versions = {1: (4, 16)}
    await nursery.start(ScriptedObserver(tmp_path, script).loop.run)
    assert script.asked[0][1] == 16
    assert isinstance(script.asked[0][2], FetchRequest)
    nursery.cancel_scope.cancel()


async def test_node_without_fetch_support_is_reported(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    script = Script()
    script.versions = {3: (0, 13)}
    node = ScriptedObserver(tmp_path, script)
    with trio.move_on_after(5):
        await nursery.start(node.loop.run)
    assert node.observer.last_failure.startswith("b:2 and this node support no common version of Fetch")
    assert not script.asked


async def test_wrong_cluster_id_ends_the_loop(tmp_path: Path, autojump_clock: trio.testing.MockClock) -> None:
    script = Script(FetchResponse(error_code=ErrorCode.INCONSISTENT_CLUSTER_ID))
    with pytest.raises(WrongCluster):
        await ScriptedObserver(tmp_path, script).loop.run()


@pytest.mark.slow
async def test_snapshot_is_written_while_fetching_continues(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    script = Script(fetched(batch(0, "a"), high_watermark=1))
    node = ScriptedObserver(tmp_path, script, metadata_log_max_record_bytes_between_snapshots=1)
    await nursery.start(node.loop.run)
    while node.log.latest_snapshot() is None:  # noqa: ASYNC110  # the time is virtual, and a thread may have to end
        await trio.sleep(0.1)
    assert node.log.latest_snapshot() == SnapshotId(1, 1)
    nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_snapshot_write_failure_ends_the_loop(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    script = Script(fetched(batch(0, "a"), high_watermark=1))
    node = ScriptedObserver(tmp_path, script, metadata_log_max_record_bytes_between_snapshots=1)
    (tmp_path / "__cluster_metadata-0" / f"{1:020}-{1:010}.checkpoint.part").mkdir()
    with pytest.raises(IsADirectoryError):
        await node.loop.run()
    assert not script.open
