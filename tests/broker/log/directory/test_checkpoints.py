"""Text checkpoint files use Kafka's names and format, and malformed files are rejected."""

import errno
from pathlib import Path

import pytest

from pykbroker.broker.log.directory import checkpoints
from pykbroker.broker.log.directory.checkpoints import (
    CorruptCheckpoint,
    read_entries,
    read_offsets,
    write_entries,
    write_offsets,
)
from pykbroker.broker.log.files import Files
from pykbroker.ids import TopicPartition
from tests.support.topic_logs import FailingFiles

OFFSETS = {TopicPartition("a.b-c_d", 0): 5, TopicPartition("__consumer_offsets", 49): 2**62}


def test_file_names_match_kafka() -> None:
    assert checkpoints.RECOVERY_POINT == "recovery-point-offset-checkpoint"
    assert checkpoints.HIGH_WATERMARK == "replication-offset-checkpoint"
    assert checkpoints.LOG_START_OFFSET == "log-start-offset-checkpoint"
    assert checkpoints.CLEANER_OFFSET == "cleaner-offset-checkpoint"


def test_file_format_matches_kafka(tmp_path: Path) -> None:
    write_offsets(Files(), f"{tmp_path}/x", OFFSETS)
    assert (tmp_path / "x").read_bytes() == b"0\n2\na.b-c_d 0 5\n__consumer_offsets 49 4611686018427387904\n"
    assert read_offsets(Files(), f"{tmp_path}/x") == OFFSETS


def test_checkpoint_without_entries_round_trips(tmp_path: Path) -> None:
    write_entries(Files(), f"{tmp_path}/x", [])
    assert (tmp_path / "x").read_bytes() == b"0\n0\n"
    assert read_offsets(Files(), f"{tmp_path}/x") == {}


@pytest.mark.parametrize("content", [None, b""])
def test_missing_or_empty_file_has_no_entries(content: bytes | None, tmp_path: Path) -> None:
    if content is not None:
        (tmp_path / "x").write_bytes(content)
    assert read_entries(Files(), f"{tmp_path}/x", str) == []


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"0\n", "malformed"),
        (b"x\n0\n", "malformed"),
        (b"1\n0\n", "unknown version 1"),
        (b"0\n2\nt 0 5\n", "expected 2 entries, found 1"),
        (b"0\n1\nt 0 5\nt 1 5\n", "expected 1 entries, found 2"),
        (b"0\n1\nt 0\n", "malformed"),
        (b"0\n1\nt 0 5 7\n", "malformed"),
        (b"0\n1\nt zero 5\n", "malformed"),
        (bytes(range(128, 256)), "malformed"),
    ],
)
def test_error_for_a_corrupt_checkpoint_names_the_file(content: bytes, message: str, tmp_path: Path) -> None:
    (tmp_path / "x").write_bytes(content)
    with pytest.raises(CorruptCheckpoint, match=f"{tmp_path}/x: {message}"):
        read_offsets(Files(), f"{tmp_path}/x")


def test_full_disk_keeps_the_old_checkpoint(tmp_path: Path) -> None:
    write_offsets(Files(), f"{tmp_path}/x", OFFSETS)
    files = FailingFiles()
    files.failing["fsync"] = errno.ENOSPC
    with pytest.raises(OSError, match="No space left"):
        write_offsets(files, f"{tmp_path}/x", {})
    assert read_offsets(Files(), f"{tmp_path}/x") == OFFSETS
