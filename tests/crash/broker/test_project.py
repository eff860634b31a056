"""A project's records and schemas after a power failure, also in the directories of releases that did not flush."""

import pytest

from pykbroker.broker.log.directory.offset_checkpoints import CheckpointWrite
from pykbroker.broker.log.flushing import FlushJob
from pykbroker.broker.metadata.topic_names import PROJECT_TOPIC, SCHEMAS_TOPIC
from pykbroker.protocol.messages.delete_records import DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.project import apply, loading
from pykbroker.workbench.admin.schemas import register_schema, registry_of
from tests.crash.broker.disk import after_kill
from tests.crash.broker.running import running
from tests.crash.broker.workload import SEEDED, SEEDED_RECORDS, declare, schema_with

pytestmark = pytest.mark.slow


@pytest.fixture
def project(tmp_path):
    return declare(tmp_path / "project")


async def numbers(client):
    return sorted([value[5] // 2 for tp in SEEDED for value in await client.read(tp)])


async def loaded_without_flush(disk, project):
    """Loads as release 0.5.0 did."""

    async def skip(*_):
        return

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(loading, "flush_topics", skip)
        async with running(disk) as client:
            await apply(client.cluster, project)


async def test_a_load_is_on_disk_when_the_start_ends(disk, tmp_path, project):
    async with running(disk) as client:
        await apply(client.cluster, project)
    async with running(disk.losing(tmp_path / "second", "seeded", PROJECT_TOPIC, SCHEMAS_TOPIC)) as client:
        assert await numbers(client) == list(range(SEEDED_RECORDS))


async def test_records_that_were_lost_after_the_note_are_loaded_again(disk, tmp_path, project, caplog):
    await loaded_without_flush(disk, project)
    async with running(disk.losing(tmp_path / "second", "seeded")) as client:
        assert len(await numbers(client)) < SEEDED_RECORDS
        await apply(client.cluster, project)
        assert await numbers(client) == list(range(SEEDED_RECORDS))
        assert "Completing the load" in caplog.text
        everything = [DeleteRecordsPartition(tp.partition, -1) for tp in SEEDED]
        await client.ask(DeleteRecordsRequest([DeleteRecordsTopic("seeded", everything)], 1000))
        await apply(client.cluster, project)
        assert sum([await client.end(tp) for tp in SEEDED]) == SEEDED_RECORDS


async def test_a_loss_is_only_reported_if_a_client_has_written_since(disk, tmp_path, project, caplog):
    await loaded_without_flush(disk, project)
    async with running(disk.losing(tmp_path / "second", "seeded")) as client:
        await client.produce(SEEDED[0], b"a client's")
        before = await numbers(client)
        await apply(client.cluster, project)
        assert await numbers(client) == before
    assert "is only partly loaded, because seeded has lost records" in caplog.text


async def test_a_schema_that_a_killed_broker_has_left_is_flushed_before_it_is_served(disk, tmp_path):
    with pytest.MonkeyPatch.context() as patch:
        async with running(disk) as client:
            await register_schema(client.cluster, "first", schema_with("a"))
            # The kill comes before the flush, and so before the checkpoint that follows it.
            patch.setattr(FlushJob, "sync_log", lambda _: None)
            patch.setattr(CheckpointWrite, "__call__", lambda _: None)
            await register_schema(client.cluster, "second", schema_with("b"))
    disk = after_kill(disk.state(), tmp_path / "second")
    async with running(disk) as client:
        served = await (await registry_of(client.cluster)).by_subject("second")
    async with running(disk.losing(tmp_path / "third", SCHEMAS_TOPIC)) as client:
        assert await register_schema(client.cluster, "third", schema_with("c")) > served.id
        resource = DescribeConfigsResource(2, SCHEMAS_TOPIC, ["flush.messages"])
        [config] = (await client.ask(DescribeConfigsRequest([resource]))).results[0].configs
        assert config.value == str(2**63 - 1)


def test_a_kit_does_not_flush_its_schemas(monkeypatch):
    with KafkaBroker() as kafka:
        monkeypatch.setattr("pykbroker.broker.handlers.broker.produce.flush_appended", None)
        assert kafka.register_schema("orders-value", schema_with("n")) == 1
