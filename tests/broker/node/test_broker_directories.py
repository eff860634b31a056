"""A whole broker with two log directories: moving replicas, directory failures, and restarts."""

import errno
from pathlib import Path

import pytest
import trio

from pykbroker.broker.log.files import Buffer, Files
from pykbroker.broker.log.log_manager import LogDirectory
from pykbroker.broker.node.broker import Broker, BrokerFailure
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.batch import iterate_batches
from pykbroker.record.builder import build_batch
from pykbroker.record.reader import iterate_records
from tests.broker.node.test_broker import Client, create, fetch_request, fetched, produce, running, running_on
from tests.support.descriptors import path_of
from tests.support.waiting import run_tasks_until

T0 = TopicPartition("t", 0)
HEARTBEATS = {"broker_heartbeat_interval_ms": "20"}


def two(folder: Path) -> dict[str, str]:
    return {"log_dirs": f"{folder / 'one'},{folder / 'two'}", **HEARTBEATS}


def assigned(broker: Broker) -> list[int]:
    """Returns the directory index that the metadata assigns to each partition of topic t, or -1."""
    topic = broker.image.topics.get("t")
    assert topic is not None
    ids = [directory.id for directory in broker.logs.directories]
    found = [partition.directory(broker.node_id) for _, partition in sorted(topic.partitions.items())]
    return [ids.index(each) if each in ids else -1 for each in found]


def place(broker: Broker) -> LogDirectory:
    directory = broker.logs.directory_of(T0)
    assert directory is not None
    return directory


@pytest.mark.slow
async def test_moved_replica_stays_in_its_new_directory_after_a_restart(tmp_path: Path) -> None:
    async with running(tmp_path, **two(tmp_path)) as (broker, client):
        await create(client, "t", partitions=2)
        await run_tasks_until(lambda: sorted(assigned(broker)) == [0, 1])
        await produce(client, "t", b"before")
        target = next(each for each in broker.logs.directories if each is not place(broker))
        broker.replicas.directories.alter(T0, target.path)
        await run_tasks_until(lambda: not broker.replicas.directories.moves)
        assert place(broker) is target
        assert len(set(assigned(broker))) == 1, "both lie there now, and the cluster knows it"
        assert await produce(client, "t", b"after") == 1
    async with running(tmp_path, **two(tmp_path)) as (broker, client):
        assert place(broker).path == target.path
        records = await fetched(client, "t")
        assert b"before" in records
        assert b"after" in records


class FailingDisk(Files):
    """Fails writes below `path`: with ENOSPC after `room` bytes, including a partial write, or with EIO if broken."""

    def __init__(self, path: Path) -> None:
        self.path = str(path)
        self.room = 1 << 40
        self.is_broken = False

    def pwrite(self, fd: int, data: Buffer, position: int) -> int:
        if not path_of(fd).startswith(self.path):
            return super().pwrite(fd, data, position)
        if self.is_broken:
            raise OSError(errno.EIO, "Input/output error")
        if not self.room:
            raise OSError(errno.ENOSPC, "No space left on device")
        written = super().pwrite(fd, memoryview(data)[: self.room], position)
        self.room -= written
        return written


async def produced(client: Client, index: int, value: bytes) -> int:
    """Produces one record and returns the error code."""
    batch = bytes(build_batch([(None, value, [], 1_700_000_000_000)]))
    data = TopicProduceData(name="t", partition_data=[PartitionProduceData(index=index, records=batch)])
    response = await client.ask(ProduceRequest(acks=-1, timeout_ms=5000, topic_data=[data]), 9)
    return int(response.responses[0].partition_responses[0].error_code)


async def values(client: Client, index: int) -> list[bytes]:
    request = fetch_request("t")
    request.topics[0].partitions[0].partition = index
    (row,) = (await client.ask(request, 12)).responses[0].partitions
    assert row.error_code == 0
    return [
        bytes(record.value or b"")
        for _, at in iterate_batches(row.records)
        for record in iterate_records(row.records, at)
    ]


@pytest.mark.parametrize("how", ["full", "broken"])
async def test_disk_failure_takes_one_directory_offline_and_loses_no_acked_record(tmp_path: Path, how: str) -> None:
    """The last write is torn within a batch. Other partitions stay available, and a restart recovers the failed one."""
    disk = FailingDisk(tmp_path / "two")
    async with running_on(tmp_path, disk, two(tmp_path)) as (broker, client):
        await create(client, "t", partitions=2)
        await run_tasks_until(lambda: sorted(assigned(broker)) == [0, 1])
        bad = assigned(broker).index(1)
        for index in (0, 1):
            assert await produced(client, index, b"kept") == 0
        disk.room, disk.is_broken = 100, how == "broken"
        assert await produced(client, bad, b"lost" * 100) == ErrorCode.KAFKA_STORAGE_ERROR
        assert await produced(client, bad, b"lost") in (
            ErrorCode.KAFKA_STORAGE_ERROR,
            ErrorCode.NOT_LEADER_OR_FOLLOWER,
        )
        assert await produced(client, 1 - bad, b"goes on") == 0
        assert await values(client, 1 - bad) == [b"kept", b"goes on"]
        await run_tasks_until(lambda: broker.image.topics.get("t").partitions[bad].leader == -1)
    async with running(tmp_path, **two(tmp_path)) as (broker, client):
        assert await values(client, bad) == [b"kept"]
        assert await produced(client, bad, b"again") == 0
        assert await values(client, bad) == [b"kept", b"again"]
        assert await values(client, 1 - bad) == [b"kept", b"goes on"]


async def leader_of(client: Client, index: int) -> tuple[int, int]:
    """Returns (error code, leader id) of a partition of topic t."""
    request = MetadataRequest(topics=[MetadataRequestTopic(name="t")])
    (row,) = [row for row in (await client.ask(request, 12)).topics[0].partitions if row.partition_index == index]
    return row.error_code, row.leader_id


@pytest.mark.slow
@pytest.mark.parametrize("which", ["metadata", "all"])
async def test_broker_stops_if_the_metadata_directory_or_all_directories_fail(tmp_path: Path, which: str) -> None:
    """Kafka halts in the same two cases."""
    places = two(tmp_path)
    if which == "all":
        places["metadata_log_dir"] = str(tmp_path / "metadata")

    async def fail() -> None:
        async with running(tmp_path, **places) as (broker, client):
            await create(client, "t", partitions=2)
            broker.logs.fail(broker.logs.directories[1 if which == "all" else 0], OSError("broken"))
            if which == "all":
                assert not broker.is_stopping
                broker.logs.fail(broker.logs.directories[0], OSError("broken"))
            assert broker.is_stopping

    with pytest.raises(ExceptionGroup) as caught:
        await fail()
    words = "the directory of the metadata log" if which == "metadata" else "all log directories have failed"
    assert caught.group_contains(BrokerFailure, match=words)
    clean = [(tmp_path / name / ".kafka_cleanshutdown").exists() for name in ("one", "two")]
    assert clean == [False, which == "metadata"], "what is well was closed in order"
    async with running(tmp_path, **places) as (broker, client):
        assert await leader_of(client, 0) == (0, broker.node_id)


async def test_partitions_of_a_failed_directory_have_no_leader_until_a_restart(tmp_path: Path) -> None:
    async with running(tmp_path, **two(tmp_path)) as (broker, client):
        await create(client, "t", partitions=2)
        await run_tasks_until(lambda: sorted(assigned(broker)) == [0, 1])
        bad = assigned(broker).index(1)
        await produce(client, "t", b"kept")
        broker.logs.fail(broker.logs.directories[1], OSError("broken"))
        await run_tasks_until(lambda: broker.image.topics.get("t").partitions[bad].leader == -1)
        assert await leader_of(client, bad) == (ErrorCode.LEADER_NOT_AVAILABLE, -1)
        assert await leader_of(client, 1 - bad) == (0, broker.node_id)
        assert broker.image.brokers[broker.node_id].directories == (broker.logs.directories[0].id,)
    async with running(tmp_path, **two(tmp_path)) as (broker, client):
        assert await leader_of(client, bad) == (0, broker.node_id)
        assert b"kept" in await fetched(client, "t")


@pytest.mark.slow
async def test_full_disk_during_a_graceful_shutdown_ends_the_broker(tmp_path: Path) -> None:
    """The controller cannot record the shutdown, and the broker must not wait for the session timeout."""
    disk = FailingDisk(tmp_path)

    async def stop_on_full_disk() -> None:
        async with running_on(tmp_path, disk, {"broker_session_timeout_ms": "3600000"}) as (_, client):
            await create(client, "t")
            await produce(client, "t", b"kept")
            disk.room = 0

    with pytest.raises(ExceptionGroup) as caught:
        await stop_on_full_disk()
    assert caught.group_contains(BrokerFailure, match="the directory of the metadata log")
    async with running(tmp_path) as (_, client):
        assert b"kept" in await fetched(client, "t")


@pytest.mark.slow
async def test_full_disk_when_a_session_expires_stops_the_node_without_a_crash(tmp_path: Path, monkeypatch) -> None:
    disk = FailingDisk(tmp_path)

    async def expire_on_full_disk() -> None:
        async with running_on(tmp_path, disk, {}) as (broker, client):
            await create(client, "t")
            controller = broker.controller.controller
            disk.room = 0
            own = broker.image.brokers[broker.node_id]
            monkeypatch.setattr(controller, "_expirable_brokers", lambda: [own.id])  # as if it were another node
            controller.heartbeats.adopt(own.id, own.epoch, now=-3600)
            controller.on_write()
            await run_tasks_until(lambda: broker.is_stopping)

    with pytest.raises(ExceptionGroup) as caught:
        await expire_on_full_disk()
    assert caught.group_contains(BrokerFailure, match="the directory of the metadata log")


@pytest.mark.slow
@pytest.mark.parametrize("stops", [False, True])
async def test_broker_fails_if_a_live_segment_is_deleted(tmp_path: Path, stops: bool) -> None:
    async def lose_the_segment() -> None:
        async with running(tmp_path) as (broker, client):
            await create(client, "t")
            await produce(client, "t", b"lost")
            next((tmp_path / "data/t-0").glob("*.log")).unlink()
            if not stops:
                with trio.fail_after(2):
                    await broker.wait_until_stopping()

    with pytest.raises(ExceptionGroup) as caught:
        await lose_the_segment()
    assert caught.group_contains(BrokerFailure)
    assert not (tmp_path / "data/.kafka_cleanshutdown").exists()
