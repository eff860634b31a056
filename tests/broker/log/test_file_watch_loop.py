"""A directory goes offline if another program changes its live files, and never because of the broker's own changes."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.log import file_watch_loop
from pykbroker.broker.log.file_watch_loop import FileWatch
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from tests.broker.log.test_log_manager import LogStore
from tests.support.topic_logs import append, batch


@pytest.fixture
def store(tmp_path: Path) -> Iterator[LogStore]:
    store = LogStore(tmp_path / "data")
    yield store
    store.manager.release()


def create(store: LogStore, batches: int, topic: str = "t") -> UnifiedLog:
    store.create(TopicPartition(topic, 0), batches)
    return store.manager.get(TopicPartition(topic, 0))


def is_online(store: LogStore) -> bool:
    return store.manager.directories[0].is_online


def replace(path: Path) -> None:
    moved = path.rename(path.with_name("moved"))
    shutil.copytree(moved, path) if moved.is_dir() else shutil.copy(moved, path)


CHANGES = {
    "deleted": Path.unlink,
    "replaced": replace,
    "truncated": lambda path: os.truncate(path, path.stat().st_size - 7),
}


@pytest.mark.parametrize("is_written", [False, True])
@pytest.mark.parametrize("change", CHANGES)
async def test_a_changed_segment_fails_its_directory(store, caplog, change, is_written):
    watch = FileWatch(store.manager)
    log = create(store, 3)
    await watch.check()
    assert is_online(store)
    CHANGES[change](path := Path(log.active.path(".log")))
    if is_written:
        append(log, batch())
    await watch.check()
    assert not is_online(store)
    assert f"{path} was {change} while the broker was running" in caplog.text


async def test_a_truncation_between_appends_is_found_by_the_first_check(store):
    watch = FileWatch(store.manager)
    log = create(store, 10)
    os.truncate(log.active.path(".log"), 0)
    append(log, batch())
    await watch.check()
    assert not is_online(store)


def test_nothing_is_appended_to_a_segment_that_was_truncated_while_it_was_closed(store):
    log = create(store, 3)
    log.close_files()
    os.truncate(log.active.path(".log"), 100)
    with pytest.raises(KafkaError, match="was truncated"):
        append(log, batch())
    assert not is_online(store)


@pytest.mark.parametrize("change", [shutil.rmtree, replace])
async def test_a_changed_directory_fails_without_any_log(store, change):
    watch = FileWatch(store.manager)
    change(store.paths[0])
    await watch.check()
    assert not is_online(store)


async def test_written_logs_are_checked_immediately_and_idle_logs_in_turns(store, monkeypatch):
    monkeypatch.setattr(file_watch_loop, "MAX_IDLE_PER_CHECK", 1)
    logs = [create(store, 1, name) for name in "abc"]
    watch, failed = FileWatch(store.manager), []
    for log in logs:
        log.on_io_error = lambda _, log=log: failed.append(log.topic_partition.topic)
        os.unlink(log.active.path(".log"))
    append(logs[2], batch())
    await watch.check()
    assert failed == ["c", "a"]
    await watch.check()
    assert "b" in failed


@pytest.mark.parametrize("preallocate", [False, True])
async def test_harmless_changes_fail_nothing(tmp_path, preallocate):
    store = LogStore(tmp_path / "data", preallocate=preallocate, segment_bytes=4096)
    watch, log = FileWatch(store.manager), create(store, 5)
    for change in (
        lambda: log.truncate_to(2),
        lambda: (log.truncate_to(1), append(log, batch(value=bytes(500)))),
        lambda: log.roll(0),
        lambda: log.truncate_to(1),
        log.close_files,
        lambda: log.truncate_fully_and_start_at(0),
        (store.paths[0] / ".lock").unlink,
    ):
        await watch.check()
        change()
        await watch.check()
        append(log, batch())
    store.manager.delete(log.topic_partition)
    create(store, 1)
    await watch.check()
    assert is_online(store)
    store.manager.release()


async def test_the_next_start_knows_what_a_changed_segment_had(store):
    watch, log = FileWatch(store.manager), create(store, 3)
    log.update_high_watermark(3)
    os.truncate(log.active.path(".log"), 0)
    await watch.check()
    assert store.restart(clean=False).directories[0].shortfalls == {log.topic_partition: (0, 3, 3)}
