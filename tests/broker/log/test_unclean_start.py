"""Only a broker with persistent data flushes promptly and warns of an unclean shutdown."""

from pathlib import Path

import pytest
import trio.testing

from pykbroker.broker.log.directory.checkpoints import RECOVERY_POINT
from pykbroker.broker.log.directory.log_dir import CLEAN_SHUTDOWN, EPHEMERAL_PREFIX
from pykbroker.broker.log.files import Files
from pykbroker.broker.node.unsynced_files import UnsyncedFiles
from pykbroker.ids import TopicPartition
from tests.broker.node.test_broker import create, produce, running_on
from tests.support.topic_logs import NOW

pytestmark = pytest.mark.slow
WARNING = "log.flush.interval.messages=1 prevents that"
KINDS = [("kept", Files, True), ("kit", UnsyncedFiles, False), (f"{EPHEMERAL_PREFIX}x", Files, False)]


@pytest.mark.parametrize(("name", "files", "is_persistent"), KINDS)
async def test_only_persistent_data_is_flushed_after_a_roll(
    name: str, files: type[Files], is_persistent: bool, tmp_path: Path
) -> None:
    async with running_on(tmp_path / name, files(), {}) as (broker, client):
        await create(client, "t")
        await produce(client, "t", b"v")
        log = broker.logs.get(TopicPartition("t", 0))
        assert log is not None
        log.roll(NOW)
        await trio.testing.wait_all_tasks_blocked()
        assert (log.running_flush is not None or log.recovery_point == 1) == is_persistent


@pytest.mark.parametrize(
    ("name", "files", "settings", "warns"),
    [
        *((name, files, {}, is_persistent) for name, files, is_persistent in KINDS),
        ("flushed", Files, {"log_flush_interval_messages": "1"}, False),
    ],
)
async def test_start_warns_only_if_an_unclean_shutdown_can_have_lost_records(
    name: str,
    files: type[Files],
    settings: dict[str, str],
    warns: bool,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
) -> None:
    for topic in ("first", "second"):
        async with running_on(tmp_path / name, files(), settings) as (_, client):
            await create(client, topic)
            await produce(client, topic, b"v")
    assert "unclean" not in caplog.text
    (tmp_path / name / "data" / CLEAN_SHUTDOWN).unlink()
    async with running_on(tmp_path / name, files(), settings):
        assert caplog.text.count(WARNING) == warns


async def test_why_names_the_copy_of_the_records_after_a_hole(tmp_path: Path) -> None:
    async with running_on(tmp_path, UnsyncedFiles(), {}) as (broker, client):
        await create(client, "t")
        log = broker.logs.get(TopicPartition("t", 0))
        assert log is not None
        for _ in range(3):
            await produce(client, "t", b"v")
            log.roll(NOW)
    for path in (tmp_path / "data" / CLEAN_SHUTDOWN, tmp_path / "data" / RECOVERY_POINT, log.segments[1].path(".log")):
        Files().unlink(str(path))
    async with running_on(tmp_path, UnsyncedFiles(), {}) as (broker, client):
        assert await produce(client, "t", b"v") == 1
        await broker.why.sweep()
        assert "offsets 1 to 1 are missing" in str(broker.why.open_events())
