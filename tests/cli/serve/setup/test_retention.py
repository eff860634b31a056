"""A start that names no retention continues with the stored one, if that keeps more."""

import json
import re
import time
from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.parse import load
from pykbroker.broker.log.directory.log_dir import LAST_START
from pykbroker.broker.node.setup import last_start
from pykbroker.broker.node.setup.retention import RETENTION, kept_settings
from pykbroker.cli.serve.node_setup import NodeSetup
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import build_batch
from pykbroker.testing import KafkaBroker
from tests.broker.node.test_broker import Client
from tests.cli.serve.setup.starts import config_in, serving

MS, HOURS, POLICY = "log.retention.ms", "log.retention.hours", "log.cleanup.policy"
OFFSETS = "offsets.retention.minutes"
FOREVER = {MS: "-1"}
DAY_MS = 86_400_000


async def write_old_record(client: Client) -> None:
    await client.ask(CreateTopicsRequest(topics=[CreatableTopic("old", 1, 1)], timeout_ms=10_000), 7)
    batch = bytes(build_batch([(b"key", b"value", [], int(time.time() * 1000 - 8 * DAY_MS))]))
    data = TopicProduceData(name="old", partition_data=[PartitionProduceData(index=0, records=batch)])
    response = await client.ask(ProduceRequest(acks=-1, timeout_ms=5000, topic_data=[data]), 9)
    assert response.responses[0].partition_responses[0].error_code == 0


async def keeps_the_record(folder: Path, settings: dict[str, str] | None = None) -> bool:
    """Starts the broker, and applies retention."""
    async with serving(folder, settings) as (broker, _):
        log = broker.logs.get(TopicPartition("old", 0))
        log.delete_old_segments(broker.clock.wall_ms())
        return log.log_start_offset == 0


def retention_of_next_start(folder: Path) -> dict[str, str]:
    return last_start.only(RETENTION, NodeSetup(config_in(folder), in_image=False).config.texts)


@pytest.mark.parametrize(
    ("stored", "named", "kept"),
    [
        (FOREVER, {}, FOREVER),
        ({HOURS: "169"}, {}, {HOURS: "169"}),
        ({"log.retention.minutes": "-1"}, {}, {"log.retention.minutes": "-1"}),
        (FOREVER | {HOURS: "1"}, {}, FOREVER),
        ({MS: "1000", HOURS: "-1"}, {}, {}),
        ({HOURS: "168"}, {}, {}),
        ({HOURS: "1"}, {}, {}),
        (FOREVER, {HOURS: "1"}, {}),
        (FOREVER, {HOURS: "168"}, {}),
        (FOREVER | {HOURS: "168"}, {HOURS: "168"}, FOREVER),
        (FOREVER | {HOURS: "168"}, {HOURS: "24"}, {}),
        ({MS: "1000", HOURS: "168"}, {HOURS: "168"}, {}),
        ({HOURS: "1000"}, {MS: "1000"}, {}),
        (FOREVER | {OFFSETS: "20000"}, {MS: "1000"}, {OFFSETS: "20000"}),
        ({OFFSETS: "1"}, {}, {}),
        ({POLICY: "compact"}, {}, {POLICY: "compact"}),
        ({POLICY: ""}, {"pykbroker.kafka.version": "3.9"}, {POLICY: ""}),
        ({POLICY: "compact,delete"}, {}, {}),
        ({POLICY: "compact"}, {POLICY: "delete"}, {}),
        ({"log.retention.bytes": "1000"}, {}, {}),
    ],
)
def test_only_a_setting_that_is_left_out_and_keeps_more_is_kept(stored, named, kept) -> None:
    assert kept_settings(BrokerConfig(named), stored) == kept


@pytest.mark.parametrize(
    ("stored", "source", "line", "is_kept"),
    [
        (FOREVER, "file", f"{HOURS}=168", True),
        (FOREVER, "file", f"{HOURS}=24", False),
        (FOREVER, "variable", "KAFKA_LOG_RETENTION_HOURS=168", True),
        (FOREVER, "option", f"{HOURS}=168", False),
        ({HOURS: "1000"}, "file", f"{HOURS}=168", True),
        ({HOURS: "1000"}, "variable", "KAFKA_LOG_RETENTION_HOURS=168", False),
        ({POLICY: "compact"}, "file", f"{POLICY}=delete", True),
        ({POLICY: "compact"}, "variable", "KAFKA_LOG_CLEANUP_POLICY=delete", False),
        ({OFFSETS: "20000"}, "file", f"{OFFSETS}=10080", True),
    ],
)
def test_a_line_that_restates_the_default_names_no_value(tmp_path: Path, stored, source, line, is_kept) -> None:
    (file := tmp_path / "k.properties").write_text(line if source == "file" else "")
    config = load(str(file), dict([line.split("=")] if source == "variable" else []), [line] * (source == "option"))
    assert kept_settings(config.with_overrides({"log.dirs": "/data"}), stored) == (stored if is_kept else {})


@pytest.mark.parametrize(
    "first", [FOREVER, *(pytest.param(each, marks=pytest.mark.slow) for each in ({HOURS: "1000"}, {POLICY: "compact"}))]
)
async def test_records_stay_until_the_advised_start(tmp_path: Path, caplog, first: dict[str, str]) -> None:
    async with serving(tmp_path, first) as (_, client):
        await write_old_record(client)
    assert "Continuing" not in caplog.text
    assert [await keeps_the_record(tmp_path) for _ in range(2)] == [True, True]
    advice, again = re.findall(r"start once with --set (\S+)=(\S+)", caplog.text)
    assert advice == again
    assert not await keeps_the_record(tmp_path, dict([advice]))
    assert retention_of_next_start(tmp_path) == {}


@pytest.mark.slow
async def test_clients_and_the_coordinator_get_the_kept_values(tmp_path: Path, caplog) -> None:
    last_start.save([str(tmp_path)], FOREVER | {OFFSETS: "20000"})
    resources = [
        DescribeConfigsResource(ConfigResourceType.BROKER, "1", [MS, OFFSETS]),
        DescribeConfigsResource(ConfigResourceType.TOPIC, "old", ["retention.ms"]),
    ]
    async with serving(tmp_path, in_image=True) as (broker, client):
        await write_old_record(client)
        results = (await client.ask(DescribeConfigsRequest(resources), 4)).results
        assert broker.config.offsets_retention_minutes == 20000
    described = {entry.name: entry.value for result in results for entry in result.configs}
    assert described == {MS: "-1", OFFSETS: "20000", "retention.ms": "-1"}
    advised = re.findall(r"start once with (\S+)", caplog.text)
    assert advised == ["KAFKA_LOG_RETENTION_MS=604800000", "KAFKA_OFFSETS_RETENTION_MINUTES=10080"]


@pytest.mark.parametrize(
    ("last", "earlier", "kept"),
    [
        ({}, [FOREVER], FOREVER),
        ({}, [{MS: str(10 * DAY_MS)}, {HOURS: "1000", POLICY: "compact"}], {HOURS: "1000", POLICY: "compact"}),
        ({}, [FOREVER, {HOURS: "720"}], FOREVER),
        ({HOURS: "720"}, [FOREVER], {HOURS: "720"}),
        ({HOURS: "168"}, [FOREVER], FOREVER),
    ],
)
def test_the_earlier_retention_that_0_9_2_has_stored_is_kept(tmp_path: Path, last, earlier, kept) -> None:
    entries = [{"settings": each, "ends": {"KLj0OUnyQ7a4lU5mQbdZ3w-0": 1}} for each in earlier]
    fields = {"settings": {"log.dirs": "/data"} | last, "earlier_retention": entries}
    (tmp_path / LAST_START).write_text(json.dumps(fields))
    assert retention_of_next_start(tmp_path) == kept
    NodeSetup(config_in(tmp_path), in_image=False).on_ready()
    assert retention_of_next_start(tmp_path) == kept


@pytest.mark.slow
def test_a_kit_keeps_the_retention_of_the_directory_that_it_is_given(tmp_path: Path) -> None:
    last_start.save([str(tmp_path)], FOREVER)
    with KafkaBroker(settings={"log.dirs": str(tmp_path)}) as kafka:
        kafka.produce("old", "value")
        kafka.clock.advance(days=8)
        assert len(kafka.records("old")) == 1


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"\xff\x00",
        b"[]",
        b"[" * 100_000,
        b'{"settings": {"log.retention.ms": -1}}',
        b'{"settings": {"log.retention.ms": "for ever"}}',
        b'{"settings": {}, "earlier_retention": [1]}',
        None,
    ],
    ids=lambda content: "a folder" if content is None else repr(content[:45]),
)
def test_a_damaged_or_unwritable_file_stops_no_start(tmp_path: Path, caplog, content: bytes | None) -> None:
    file = tmp_path / LAST_START
    file.mkdir() if content is None else file.write_bytes(content)
    assert retention_of_next_start(tmp_path) == {}
    NodeSetup(config_in(tmp_path, FOREVER), in_image=False).on_ready()
    assert retention_of_next_start(tmp_path) == ({} if content is None else FOREVER)
    assert ("Cannot store" in caplog.text) == (content is None)


def test_the_file_has_the_keys_of_data_format_8(tmp_path: Path) -> None:
    last_start.save([str(tmp_path)], FOREVER)
    assert json.loads((tmp_path / LAST_START).read_bytes()) == {"settings": FOREVER}
