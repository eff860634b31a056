"""A clean shutdown saves a summary of each log. Startup opens a log from it, unless the log's files have changed."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log import closed_logs, log_manager
from pykbroker.ids import TopicPartition
from tests.broker.log.test_log_manager import OTHER, TP, LogStore, state_of
from tests.support.topic_logs import NOW, append, batch

FIRST = f"{0:020d}"


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> LogStore:
    """Two logs: one has two segments and an idempotent producer, and the other is empty."""
    monkeypatch.setattr(closed_logs, "MIN_LOGS", 1)
    store = LogStore(tmp_path / "data")
    store.create(batches=3)
    log = store.manager.get(TP)
    append(log, batch(producer_id=7, producer_epoch=0, base_sequence=0), leader_epoch=2)
    log.roll(NOW)
    append(log, batch(producer_id=7, producer_epoch=0, base_sequence=1), leader_epoch=2)
    store.create(OTHER)
    return store


@pytest.fixture
def recovered(monkeypatch: pytest.MonkeyPatch) -> list[TopicPartition]:
    """Collects the partitions that were loaded from their files instead of from the summary."""
    found: list[TopicPartition] = []
    load_log = log_manager.load_log

    def noted(**arguments: Any) -> Any:
        found.append(arguments["topic_partition"])
        return load_log(**arguments)

    monkeypatch.setattr(log_manager, "load_log", noted)
    return found


def states(store: LogStore) -> dict[TopicPartition, dict[str, Any]]:
    return {log.topic_partition: state_of(log) for log in store.manager.all()}


def test_log_opened_from_the_summary_equals_one_loaded_from_files(
    store: LogStore, recovered: list[TopicPartition]
) -> None:
    for _ in range(2):  # the summary of an unused log survives another restart
        store.restart()
        assert recovered == []
        noted = states(store)
        store.manager.shutdown(5)
        notes = store.paths[0] / closed_logs.FILE_NAME
        kept = notes.read_bytes()
        notes.unlink()
        store.start()
        assert recovered == [TP, OTHER]
        assert states(store) == noted
        store.manager.shutdown(5)
        assert notes.read_bytes() != kept  # it identifies a different shutdown
        recovered.clear()
        store.start()


def test_shutdown_does_not_touch_idle_logs(store: LogStore, monkeypatch: pytest.MonkeyPatch) -> None:
    store.restart()
    written = {path: path.stat().st_ctime_ns for path in store.paths[0].glob("t-*/*")}
    log = store.manager.get(OTHER)
    append(log, batch(), leader_epoch=4)
    monkeypatch.setattr(store.manager.get(TP), "close", None)
    monkeypatch.setattr(store.manager.get(TP), "flush_job", None)
    store.restart()
    assert all(path.stat().st_ctime_ns == time for path, time in written.items() if path.parent.name == "t-0")
    assert store.manager.get(OTHER).log_end_offset == 1
    assert store.manager.get(OTHER).leader_epochs.entries == [(4, 0)]


def rewritten(folder: Path) -> None:
    """Rewrites a file with the same content and mtime, so that only its ctime changes."""
    path = folder / "t-0" / "leader-epoch-checkpoint"
    times = path.stat()
    path.write_bytes(path.read_bytes())
    os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))


def copied(folder: Path) -> None:
    shutil.copytree(folder / "t-0", folder / "copy")
    shutil.rmtree(folder / "t-0")
    (folder / "copy").rename(folder / "t-0")


@pytest.mark.parametrize(
    "change",
    [
        rewritten,
        copied,
        lambda folder: os.truncate(folder / "t-0" / f"{FIRST}.log", 100),
        lambda folder: (folder / "t-0" / f"{FIRST}.index").unlink(),
        lambda folder: (folder / "t-0" / f"{FIRST}.txnindex").touch(),
        lambda folder: (folder / "log-start-offset-checkpoint").write_text("0\n1\nt 0 2\n"),
    ],
)
def test_log_changed_while_stopped_is_loaded_from_its_files(
    change: Callable[[Path], object], store: LogStore, recovered: list[TopicPartition]
) -> None:
    store.manager.shutdown(5)
    change(store.paths[0])
    store.start()
    assert recovered == [TP]


@pytest.mark.parametrize("content", [b"", b"\0" * 50, b"[]", b'{"version":1}', b'{"version":0,"mark":[1,2],"logs":{}}'])
def test_invalid_summary_is_ignored(content: bytes, store: LogStore, recovered: list[TopicPartition]) -> None:
    store.manager.shutdown(5)
    (store.paths[0] / closed_logs.FILE_NAME).write_bytes(content)
    store.start()
    assert recovered == [TP, OTHER]


def test_summary_of_an_earlier_shutdown_is_ignored(store: LogStore, recovered: list[TopicPartition]) -> None:
    store.restart()
    store.restart(clean=False)
    assert recovered == [TP, OTHER]
    recovered.clear()
    store.manager.shutdown(5)
    mark = store.paths[0] / ".kafka_cleanshutdown"
    text = mark.read_text()  # simulates Kafka running here and shutting down
    mark.unlink()
    mark.write_text(text)
    store.start()
    assert recovered == [TP, OTHER]


def test_full_disk_skips_the_summary_with_a_warning(
    store: LogStore, recovered: list[TopicPartition], monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def full(*_: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(closed_logs.ClosedLogs, "_write", full)
    store.restart()
    assert "the next start reads all logs of" in caplog.text
    assert store.failed == []
    assert recovered == [TP, OTHER]
