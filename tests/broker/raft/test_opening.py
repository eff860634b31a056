import os
from pathlib import Path

import pytest

from pykbroker.broker.raft.formatting import read_bootstrap
from pykbroker.broker.raft.opening import metadata_log_config, open_metadata_log
from tests.support.metadata_logs import PARTITION, WatchedFiles, append, config, names, open_log

BOOTSTRAP = "00000000000000000000-0000000000.checkpoint"


def test_a_new_directory_is_formatted_once(tmp_path):
    files = WatchedFiles()
    log = open_log(tmp_path, files=files)
    assert os.listdir(tmp_path) == [PARTITION]
    assert (tmp_path / PARTITION / "partition.metadata").read_text() == "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ"
    partial = BOOTSTRAP + ".part"
    assert files.take()[:3] == [f"{tmp_path.name}/", partial, f"{PARTITION}/"]
    before = (tmp_path / PARTITION / BOOTSTRAP).read_bytes()
    log.close()
    open_log(tmp_path, files=files)
    assert files.take() == ["partition.metadata"]  # the close syncs every file that was never flushed
    assert (tmp_path / PARTITION / BOOTSTRAP).read_bytes() == before


@pytest.mark.parametrize("torn", [(), (f"{BOOTSTRAP}.part",)])
def test_formatting_is_completed_after_a_killed_first_start(tmp_path: Path, torn: tuple[str, ...]) -> None:
    (tmp_path / PARTITION).mkdir()
    for name in torn:
        (tmp_path / PARTITION / name).write_bytes(b"half")
    open_log(tmp_path)
    assert read_bootstrap(str(tmp_path))


@pytest.mark.parametrize("name", ["bootstrap.checkpoint", f"{PARTITION}/{BOOTSTRAP}"])
def test_bootstrap_file_written_by_kafka_is_kept(tmp_path: Path, name: str) -> None:
    (tmp_path / PARTITION).mkdir()
    (tmp_path / name).write_bytes(b"Kafka's")
    open_log(tmp_path)
    assert (tmp_path / name).read_bytes() == b"Kafka's"
    assert len(list(tmp_path.rglob("*.checkpoint"))) == 1


@pytest.mark.parametrize(("unstable", "level"), [(False, 33), (True, 34)])
def test_unstable_feature_levels_are_used_only_if_enabled(tmp_path: Path, unstable: bool, level: int) -> None:
    open_log(tmp_path, unstable_feature_versions_enable=unstable)
    assert (read_bootstrap(str(tmp_path)) or [])[0].feature_level == level


def test_reopened_log_continues_at_its_end(tmp_path):
    log = open_log(tmp_path)
    append(log, "a", "b")
    log.close()
    log = open_log(tmp_path)
    assert names(log) == [["a", "b"]]
    assert append(log, "c") == 2


def test_log_config_comes_from_the_metadata_log_settings():
    topic = metadata_log_config(config(metadata_log_segment_bytes=9_000_000, metadata_log_segment_ms=77))
    assert (topic.segment_bytes, topic.segment_ms) == (9_000_000, 77)
    assert (topic.retention_ms, topic.retention_bytes) == (-1, -1)
    assert topic.max_message_bytes == 8 * 1024 * 1024
    assert metadata_log_config(config(internal_metadata_log_segment_bytes=100)).segment_bytes == 100


def test_segments_roll_at_their_size(tmp_path):
    log = open_metadata_log(
        str(tmp_path), files=WatchedFiles(), clock=_clock(), config=config(internal_metadata_log_segment_bytes=300)
    )
    for index in range(10):
        append(log, f"name-{index}")
    segments = sorted(name for name in os.listdir(tmp_path / PARTITION) if name.endswith(".log"))
    assert len(segments) > 3
    log = open_log(tmp_path)
    assert [batch[0] for batch in names(log)] == [f"name-{index}" for index in range(10)]


def _clock():
    from pykbroker.clock import ManualClock

    return ManualClock()
