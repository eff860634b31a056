"""cordoned.log.dirs (KIP-1066) as clients see it: partition placement, DescribeLogDirs and dynamic changes."""

from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.alter_replica_log_dirs import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from tests.broker.node.test_broker import NODE_ID, Client, create, running
from tests.support.waiting import run_tasks_until


async def cordon(client: Client, paths: str) -> int:
    """Sets cordoned.log.dirs and returns the error code."""
    config = AlterableConfig(name="cordoned.log.dirs", config_operation=AlterConfigOp.SET, value=paths)
    broker = AlterConfigsResource(resource_type=ConfigResourceType.BROKER, resource_name=str(NODE_ID), configs=[config])
    response = await client.ask(IncrementalAlterConfigsRequest(resources=[broker]), 1)
    return int(response.responses[0].error_code)


async def directories(client: Client) -> dict[str, tuple[int, bool]]:
    """Returns (partition count, is cordoned) for each log directory, by its base name."""
    response = await client.ask(DescribeLogDirsRequest(topics=None), 5)
    return {
        Path(row.log_dir).name: (sum(len(topic.partitions) for topic in row.topics), row.is_cordoned)
        for row in response.results
    }


async def creation(client: Client, name: str) -> Any:
    topic = CreatableTopic(name=name, num_partitions=1, replication_factor=1)
    return (await client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7)).topics[0]


async def test_cordoned_directory_gets_no_new_partitions(tmp_path: Path) -> None:
    one, two = tmp_path / "one", tmp_path / "two"
    async with running(tmp_path, log_dirs=f"{one},{two}", cordoned_log_dirs=str(one)) as (_, client):
        await create(client, "a", partitions=4)
        assert await directories(client) == {"one": (0, True), "two": (4, False)}
        assert await cordon(client, str(two)) == 0
        await create(client, "b", partitions=3)
        assert await directories(client) == {"one": (3, False), "two": (4, True)}
        assert await cordon(client, str(tmp_path / "three")) == ErrorCode.INVALID_REQUEST


async def test_broker_with_all_directories_cordoned_gets_no_partitions(tmp_path: Path) -> None:
    rare_heartbeats = {"broker_heartbeat_interval_ms": "600000", "broker_session_timeout_ms": "3600000"}
    async with running(tmp_path, **rare_heartbeats) as (broker, client):
        assert await cordon(client, "*") == 0
        # The broker reports the change without waiting for its next heartbeat.
        await run_tasks_until(lambda: broker.image.brokers[NODE_ID].cordoned_directories)
        refused = await creation(client, "a")
        assert refused.error_code == ErrorCode.INVALID_REPLICATION_FACTOR
        assert refused.error_message == (
            "Unable to replicate the partition 1 time(s): All brokers are currently fenced, or have all their log "
            "directories cordoned."
        )
        assert await cordon(client, "") == 0
        await run_tasks_until(lambda: not broker.image.brokers[NODE_ID].cordoned_directories)
        assert (await creation(client, "a")).error_code == 0


async def test_create_topics_does_not_overtake_the_heartbeat_that_uncordons(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Regression test: CreateTopics failed although DescribeConfigs already showed the new value."""
    async with running(tmp_path, cordoned_log_dirs="*") as (broker, client):
        assert (await creation(client, "a")).error_code == ErrorCode.INVALID_REPLICATION_FACTOR
        api = broker.dispatcher.apis[ApiKey.CREATE_TOPICS]
        call, handle = broker.controller.call, api.handle
        may_arrive, is_received = trio.Event(), trio.Event()

        def note_and_handle(*arguments: Any) -> Any:
            is_received.set()
            return handle(*arguments)

        async def call_with_late_heartbeats(api_key: int, request: Message) -> Message:
            if api_key == ApiKey.BROKER_HEARTBEAT:
                await may_arrive.wait()
            return await call(api_key, request)

        monkeypatch.setattr(broker.controller, "call", call_with_late_heartbeats)
        monkeypatch.setattr(api, "handle", note_and_handle)
        assert await cordon(client, "") == 0
        topic = CreatableTopic(name="a", num_partitions=1, replication_factor=1)
        await client.send(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7)
        await is_received.wait()
        await wait_all_tasks_blocked()
        may_arrive.set()
        assert (await client.receive(ApiKey.CREATE_TOPICS, 7)).topics[0].error_code == 0


async def test_replica_cannot_move_into_a_cordoned_directory(tmp_path: Path) -> None:
    one, two = tmp_path / "one", tmp_path / "two"
    async with running(tmp_path, log_dirs=f"{one},{two}", cordoned_log_dirs=str(two)) as (_, client):
        await create(client, "a")
        topics = [AlterReplicaLogDirTopic(name="a", partitions=[0])]
        request = AlterReplicaLogDirsRequest(dirs=[AlterReplicaLogDir(path=str(two), topics=topics)])
        response = await client.ask(request, 2)
        assert response.results[0].partitions[0].error_code == ErrorCode.INVALID_REPLICA_ASSIGNMENT
