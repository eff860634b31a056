"""A lone broker repairs the transactions of which a power failure has left only a part."""

import pytest

from pykbroker.broker.controller_link.lifecycle_loop import LifecycleLoop
from pykbroker.broker.coordinator import context
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.ids import Endpoint, TopicPartition, Uuid
from pykbroker.workbench.admin.topics import ensure_topic
from tests.crash.broker.running import Client, Producer, Rejected, running

pytestmark = pytest.mark.slow
ORDERS, BILLS = TopicPartition("orders", 0), TopicPartition("bills", 0)
both_versions = pytest.mark.parametrize("is_v2", [True, False])


async def prepared(client: Client, *, is_v2: bool = True) -> Producer:
    for tp in (ORDERS, BILLS):
        await ensure_topic(client.cluster, tp.topic, 1, 1, {})
    await client.find_coordinators()
    return await Producer(client, "shop", is_v2=is_v2).init()


@both_versions
async def test_a_transaction_that_the_coordinator_has_lost_is_aborted(disk, tmp_path, caplog, is_v2):
    async with running(disk) as client:
        producer = await prepared(client, is_v2=is_v2)
        disk.sync()
        await producer.send(ORDERS, b"first half")
        await producer.send_offset("billing", BILLS, 1)
        await client.produce(ORDERS, b"plain")
    async with running(disk.losing(tmp_path / "second", TRANSACTION_STATE_TOPIC)) as producer.client:
        assert await producer.client.read(ORDERS) == [b"plain"]
        assert await producer.client.committed("billing") == {}
        with pytest.raises(Rejected, match=r"FENCED|EPOCH"):  # or it would commit only the second half
            await producer.send(BILLS, b"second half")
    assert "Aborted the transaction of 'shop', whose records begin at offset 0 of orders-0" in caplog.text


async def test_a_registered_broker_without_partitions_does_not_prevent_the_repair(disk, tmp_path):
    """The registry's node stays registered after a move to Kafka and back."""
    async with running(disk) as client:
        producer, broker = await prepared(client), client.broker
        await LifecycleLoop(
            link=broker.controller,
            config=broker.config,
            image=lambda: broker.image,
            node_id=99,
            cluster_id=broker.cluster_id,
            incarnation_id=Uuid.random(),
            directory_ids=[Uuid.random()],
            endpoints=[Endpoint("PLAINTEXT", "PLAINTEXT", "127.0.0.1", 9095)],
            rack=None,
        ).register()
        disk.sync()
        await producer.send(ORDERS, b"hanging")
        await client.produce(ORDERS, b"plain")
    async with running(disk.losing(tmp_path / "second", TRANSACTION_STATE_TOPIC)) as client:
        assert 99 in client.broker.image.brokers
        assert await client.end(ORDERS, committed=True) == 3
        assert await client.read(ORDERS) == [b"plain"]


@both_versions
@pytest.mark.parametrize("loads_slowly", [False, True])
async def test_a_lost_commit_marker_is_restored_if_it_can_be_proved(disk, tmp_path, monkeypatch, is_v2, loads_slowly):
    async with running(disk) as client:
        producer = await prepared(client, is_v2=is_v2)
        await producer.send(ORDERS, b"order")
        await producer.send_offset("billing", BILLS, 1)
        disk.sync()
        await producer.end(commit=True)
        for _ in range(50 if loads_slowly else 1):
            await producer.send(BILLS, b"newer")
            await producer.end(commit=False)
    monkeypatch.setattr(context, "_LOADED_AT_ONCE", 1 if loads_slowly else 500)
    monkeypatch.setattr(context, "_LOAD_SLICE", 1)
    async with running(disk.losing(tmp_path / "second", ORDERS.topic, GROUP_METADATA_TOPIC)) as client:
        await Producer(client, "shop").init()
        assert await client.end(ORDERS, committed=True) == 2
        assert await client.read(ORDERS) == [b"order"] * is_v2
        assert await client.committed("billing") == ({BILLS: 1} if is_v2 else {})


async def test_a_newer_transaction_does_not_commit_an_aborted_one(disk, tmp_path):
    async with running(disk) as client:
        producer = await prepared(client)
        await producer.send(ORDERS, b"aborted")
        disk.sync()
        await producer.end(commit=False)
        await producer.send(ORDERS, b"lost")
        await producer.send(BILLS, b"bill")
    async with running(disk.losing(tmp_path / "second", ORDERS.topic)) as producer.client:
        await producer.end(commit=True)
        assert await producer.client.read(ORDERS) == []
        assert await producer.client.read(BILLS) == [b"bill"]


async def test_a_restarted_producer_gets_an_epoch_that_the_partitions_accept(disk, tmp_path):
    async with running(disk) as client:
        producer = await prepared(client)
        disk.sync()
        for _ in range(3):
            await producer.send(ORDERS, b"before")
            await producer.end(commit=True)
    async with running(disk.losing(tmp_path / "second", TRANSACTION_STATE_TOPIC)) as client:
        producer = await Producer(client, "shop").init()
        await producer.send(ORDERS, b"after")
        await producer.end(commit=True)
        assert await client.read(ORDERS) == [b"before"] * 3 + [b"after"]


@both_versions
async def test_an_open_transaction_survives_a_kill(disk, tmp_path, caplog, is_v2):
    async with running(disk) as client:
        producer = await prepared(client, is_v2=is_v2)
        await producer.send(ORDERS, b"before")
    async with running(disk.losing(tmp_path / "second")) as producer.client:
        await producer.send(ORDERS, b"after")
        await producer.end(commit=True)
        assert await producer.client.read(ORDERS) == [b"before", b"after"]
    assert not [record for record in caplog.records if record.name == "pykbroker.coordinator.transaction"]
