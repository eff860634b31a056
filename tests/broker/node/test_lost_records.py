"""Nodes report files that have lost content while the nodes were stopped."""

import os
import shutil
from functools import partial
from pathlib import Path

import pytest
import trio

from pykbroker.broker.config.known_names import LOST_DIRECTORIES
from pykbroker.broker.node.broker import Broker, StartError
from pykbroker.cli.offline import check_dir
from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages.create_topics import CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from tests.broker.node.recovering_cluster import BROKER, OTHER_BROKER, cluster_in, find
from tests.broker.node.test_broker import config_of, create, fetch_request, fetched, produce, running
from tests.broker.node.test_damaged_files import SEGMENT, await_isr
from tests.broker.node.test_observer_server import client_of
from tests.support.waiting import run_tasks_until

pytestmark = pytest.mark.slow
T = TopicPartition("t", 0)
KEEP = {"log.retention.hours": "-1"}  # produce() writes an old timestamp


async def losses(broker: Broker) -> list[str]:
    await broker.why.sweep()
    return [event.text for event in broker.why.open_events() if event.rule == "lost_records"]


@pytest.mark.parametrize("topic", ["t", "_schemas"])
@pytest.mark.parametrize("is_removed", [False, True])
async def test_single_broker_reports_the_offsets_that_it_has_lost(tmp_path: Path, topic: str, is_removed: bool) -> None:
    folder = tmp_path / "data" / f"{topic}-0"
    async with running(tmp_path, **KEEP) as (_, client):
        await create(client, topic)
        await produce(client, topic, b"first")
        size = (folder / SEGMENT).stat().st_size
        await produce(client, topic, b"second")
    shutil.rmtree(folder) if is_removed else os.truncate(folder / SEGMENT, size)
    async with running(tmp_path, **KEEP) as (broker, _):
        text = " ".join(await losses(broker))
    assert f"has lost {'offsets 0 to 1' if is_removed else 'offset 1'} of {topic}-0" in text
    assert ("lost all its schemas" in text) == (topic == "_schemas" and is_removed)
    async with running(tmp_path, **KEEP) as (broker, _):
        assert await losses(broker) == []


async def test_a_loss_is_reported_until_its_topic_is_deleted(tmp_path: Path) -> None:
    async with running(tmp_path, **KEEP) as (_, client):
        await create(client, "t")
        await produce(client, "t", b"lost")
    shutil.rmtree(tmp_path / "data/t-0")
    async with running(tmp_path, **KEEP) as (broker, client):
        await produce(client, "t", b"another record at the lost offset")
        (text,) = await losses(broker)
        assert "until the broker restarts or the topic is deleted" in text
        await client.ask(DeleteTopicsRequest(topics=[DeleteTopicState(name="t")], timeout_ms=10_000), 6)
        await create(client, "t")
        await produce(client, "t", b"new")
        trio.lowlevel.current_clock().jump(1)  # only a later sweep ends a report
        assert await losses(broker) == []


async def test_the_partitions_of_a_lost_data_directory_are_reported(tmp_path: Path) -> None:
    settings = {**KEEP, "log.dirs": f"{tmp_path / 'a'},{tmp_path / 'b'}"}
    async with running(tmp_path, **settings) as (broker, client):
        for topic in "tu":
            await create(client, topic)
            await produce(client, topic, b"first")
        partitions = partial(map, lambda topic: broker.image.topics.partition(topic, 0), "tu")
        await run_tasks_until(lambda: all(each.directories[0] in broker.logs.directory_ids for each in partitions()))
    (lost,) = (tmp_path / "b").glob("?-0")
    settings[LOST_DIRECTORIES] = find(r"directory.id=(\S+)", (tmp_path / "b/meta.properties").read_text("utf-8"))
    shutil.rmtree(tmp_path / "b")
    async with running(tmp_path, **settings) as (broker, _):
        (text,) = await losses(broker)
    assert f"has lost all records of {lost.name}" in text


@pytest.mark.parametrize("cause", ["removed", "compacted", "formerly compacted", "saved"])
async def test_gap_between_segments_is_reported_unless_it_is_explained(tmp_path: Path, cause: str) -> None:
    async with running(tmp_path, **KEEP) as (broker, client):
        await create(client, "t")
        for value in (b"first", b"second", b"third"):
            await produce(client, "t", value)
            broker.logs.get(T).roll(0)
    for path in (tmp_path / "data/t-0").glob(f"{1:020}.*"):
        if cause != "saved":
            path.unlink()
        elif path.suffix == ".log":
            os.truncate(path, 0)
    if cause == "formerly compacted":
        (tmp_path / "data/cleaner-offset-checkpoint").write_text("0\n1\nt 0 2\n")
    policy = {"log.cleanup.policy": "compact" if cause == "compacted" else "delete"}
    async with running(tmp_path, **KEEP, **policy) as (broker, client):
        request = fetch_request("t")
        request.topics[0].partitions[0].fetch_offset, request.max_wait_ms = 1, 0
        await client.ask(request, 12)
        assert broker.logs.get(T).log_end_offset == (1 if cause == "saved" else 3)
        assert ["lacks offset 1 of t-0" in text for text in await losses(broker)] == [True] * (cause == "removed")


@pytest.mark.parametrize("losers", [(BROKER,), (BROKER, OTHER_BROKER)])
async def test_loss_is_reported_only_if_no_replica_has_the_records(tmp_path: Path, losers: tuple[int, ...]) -> None:
    async with cluster_in(tmp_path) as cluster:
        await cluster.start(OTHER_BROKER)
        wanted = CreatableTopic("t", -1, -1, [CreatableReplicaAssignment(0, [BROKER, OTHER_BROKER])])
        async with client_of(cluster.runs[BROKER].address) as client:
            await client.ask(CreateTopicsRequest(topics=[wanted], timeout_ms=10_000), 7)
            await await_isr(cluster, BROKER, OTHER_BROKER)
            await produce(client, "t", b"kept")
        logs = [cluster.runs[number].node.logs for number in (BROKER, OTHER_BROKER)]
        await run_tasks_until(lambda: all((log := each.get(T)) and log.high_watermark for each in logs))
        await cluster.stop(BROKER, OTHER_BROKER)
        for number in losers:
            shutil.rmtree(cluster.data(number) / "t-0")
        await cluster.start(BROKER, OTHER_BROKER)
        await await_isr(cluster, BROKER, OTHER_BROKER)
        found = [text for number in (BROKER, OTHER_BROKER) for text in await losses(cluster.runs[number].node)]
        assert len(found) == len(losers) - 1


async def test_single_node_starts_without_its_zeroed_meta_properties(tmp_path: Path) -> None:
    async with running(tmp_path, **KEEP) as (_, client):
        await create(client, "t")
        await produce(client, "t", b"kept")
    path = tmp_path / "data/meta.properties"
    path.write_bytes(bytes(90))
    with pytest.raises(StartError, match=r"meta\.properties is empty or damaged.*single node, delete only this file"):
        await Broker(config_of(tmp_path)).run(lambda *_: pytest.fail("the broker has started"))
    path.unlink()
    async with running(tmp_path, **KEEP) as (_, client):
        assert b"kept" in await fetched(client, "t")


@pytest.mark.parametrize(("number", "other", "is_dynamic"), [(BROKER, 1, False), (1, BROKER, False), (1, BROKER, True)])
async def test_node_of_a_cluster_starts_with_rewritten_meta_properties(
    tmp_path: Path, number: int, other: int, is_dynamic: bool
) -> None:
    async with cluster_in(tmp_path, is_dynamic=is_dynamic) as cluster:
        await cluster.stop()
        path = cluster.data(number) / "meta.properties"
        path.write_bytes(bytes(90))
        lines = find("the lines (.+) and the cluster.id line", await cluster.error_of(number)).split(", ")
        lines.append(find("(cluster.id=.*)", (cluster.data(other) / path.name).read_text()))
        path.write_text("\n".join(lines).replace("ITS_ID", str(number)))
        await cluster.start(1, BROKER)
        await cluster.check_records()


async def test_stopped_controller_needs_no_recovery(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    async with cluster_in(tmp_path) as cluster:
        await cluster.stop()
    assert check_dir.main([str(cluster.data(1))]) == 0
    assert capsys.readouterr().out.startswith("sound: ")
