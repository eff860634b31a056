"""Checks the files, the apparent size and the fsyncs of many small logs."""

import errno
import os
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest
import trio

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.flush_loop import flush_all, flush_appended
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from tests.broker.log.test_log_manager import TOPIC_ID, LogStore
from tests.broker.node.test_broker import create, produce, running_on
from tests.crash.faulty_files import FaultyFiles
from tests.support.metadata_logs import WatchedFiles
from tests.support.topic_logs import append, batch

pytestmark = pytest.mark.slow
COUNT = 5


@pytest.fixture
def store(tmp_path: Path) -> Iterator[LogStore]:
    store = LogStore(tmp_path)
    yield store
    store.manager.release()


def fill(store: LogStore, files: Files) -> None:
    store.files = files
    store.restart()
    for number in range(COUNT):
        log = store.manager.create(TopicPartition("t", number), TOPIC_ID, store.config)
        append(log, batch(), leader_epoch=3)


def sizes_in(folder: Path) -> dict[Path, int]:
    return {path: path.stat().st_size for path in folder.rglob("*") if path.is_file()}


async def test_running_broker_has_no_preallocated_file(tmp_path: Path) -> None:
    async with running_on(tmp_path, Files(), {}) as (_, client):
        await create(client, "t")
        for _ in range(3):
            await produce(client, "t", b"v" * 5000)
        sizes = sizes_in(tmp_path)
    assert any(path.suffix == ".index" and size for path, size in sizes.items())
    assert sum(sizes.values()) < 100_000


async def test_first_flush_syncs_three_things_for_each_log_and_their_parent_once(store: LogStore) -> None:
    fill(store, files := WatchedFiles())
    files.take()
    await flush_all(store.manager.all())
    expected = [f"{0:020}.log", "partition.metadata"] * COUNT + [f"t-{number}/" for number in range(COUNT)]
    assert sorted(files.take()) == sorted([*expected, f"{store.paths[0].name}/"])
    await flush_all(store.manager.all())
    assert files.take() == []


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("is_stopped", [False, True])
async def test_flushed_logs_survive_a_power_failure(seed: int, is_stopped: bool, store: LogStore) -> None:
    store.manager.shutdown(5)
    fill(store, files := FaultyFiles(store.paths[0], Random(seed)))
    await flush_all(store.manager.all())
    store.manager.checkpoint_recovery_points()
    store.manager.shutdown(5) if is_stopped else store.manager.release()
    files.cut()
    store.files = Files()
    states = [
        (log.topic_id, log.log_end_offset, log.leader_epochs.entries, log.active.time_index.last_entry()[0] > 0)
        for log in store.start().all()
    ]
    assert states == [(TOPIC_ID, 1, [(3, 0)], True)] * COUNT


async def test_log_with_a_running_flush_is_flushed_to_its_end_too(store: LogStore) -> None:
    fill(store, WatchedFiles())
    first = next(store.manager.all())
    async with trio.open_nursery() as nursery:
        nursery.start_soon(flush_appended, first)
        while first.running_flush is None:
            await trio.lowlevel.checkpoint()
        append(first, batch(), leader_epoch=3)
        await flush_all(store.manager.all())
        assert [log.recovery_point for log in store.manager.all()] == [2] + [1] * (COUNT - 1)


async def test_failed_flush_advances_no_recovery_point(store: LogStore) -> None:
    fill(store, files := WatchedFiles())
    logs = list(store.manager.all())
    files.fail_sync = OSError(errno.EIO, os.strerror(errno.EIO))
    with pytest.raises(KafkaError):
        await flush_all(logs)
    assert {(log.recovery_point, log.running_flush) for log in logs} == {(0, None)}
    assert store.failed == [str(store.paths[0])]
