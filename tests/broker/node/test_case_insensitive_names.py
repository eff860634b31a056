"""The topics `Orders` and `orders` on a case-insensitive file system, such as the macOS default.

On a case-sensitive disk, the tests simulate one with a symbolic link from one spelling to the other.
"""

import logging
from pathlib import Path

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.broker.node.test_broker import Client, create, fetched, produce, running
from tests.support.letter_case import add_spelling

REASON = "is case-insensitive"


def fold_names(folder: Path) -> None:
    """Makes the broker's data directory look case-insensitive."""
    add_spelling(folder / "data" / "meta.properties", "META.PROPERTIES")


async def make(client: Client, name: str) -> tuple[int, str | None]:
    topic = CreatableTopic(name=name, num_partitions=1, replication_factor=1)
    response = await client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=5000), 7)
    return response.topics[0].error_code, response.topics[0].error_message


async def test_colliding_topic_is_rejected_with_the_reason(tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        fold_names(tmp_path)
        await create(client, "Orders")
        await produce(client, "Orders", b"kept")
        code, message = await make(client, "orders")
        assert code == ErrorCode.INVALID_TOPIC_EXCEPTION
        assert "'orders' collides with existing topic: Orders" in str(message)
        assert REASON in str(message)
        assert (await make(client, "other"))[0] == 0
        assert b"kept" in await fetched(client, "Orders")


async def test_auto_creation_of_a_colliding_topic_fails_immediately(tmp_path: Path) -> None:
    async with running(tmp_path) as (broker, client):
        fold_names(tmp_path)
        await create(client, "Orders")
        topics = [MetadataRequestTopic(name=name) for name in ("ORDERS", "new")]
        response = await client.ask(MetadataRequest(topics=topics, allow_auto_topic_creation=True), 9)
        assert {row.name: row.error_code for row in response.topics} == {
            "ORDERS": ErrorCode.INVALID_TOPIC_EXCEPTION,
            "new": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,  # the client retries
        }
        assert broker.image.topics.names() == ["Orders", "new"]


@pytest.mark.linux  # the disk must be case-sensitive
async def test_topics_created_on_a_case_sensitive_disk_stay_separate(tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        for name in ("Orders", "orders"):
            await create(client, name)
            await produce(client, name, name.encode())
    fold_names(tmp_path)  # even if the disk looks case-insensitive later
    async with running(tmp_path) as (_, client):
        for name in ("Orders", "orders"):
            assert name.encode() in await fetched(client, name)


async def test_broker_detects_a_collision_that_the_controller_allowed(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pykbroker.broker.node.controller_server.is_case_insensitive", lambda _: False)
    async with running(tmp_path) as (broker, client):
        await create(client, "Orders")
        await produce(client, "Orders", b"kept")
        add_spelling(tmp_path / "data" / "Orders-0", "orders-0")
        with caplog.at_level(logging.ERROR):
            assert (await make(client, "orders"))[0] == 0
        assert "Cannot create a separate directory for orders-0" in caplog.text
        assert broker.logs.get(TopicPartition("orders", 0)) is None
        assert broker.logs.directories[0].is_online
        gone = DeleteTopicsRequest(topics=[DeleteTopicState(name="orders")], timeout_ms=5000)
        assert (await client.ask(gone, 6)).responses[0].error_code == 0
        assert (tmp_path / "data" / "Orders-0").is_dir()
        assert b"kept" in await fetched(client, "Orders")
