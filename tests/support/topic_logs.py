"""Helpers for the log tests: opening a log, building batches, and unpacking the golden directories."""

import gzip
import json
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.recovery import load_log
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import ManualClock
from pykbroker.ids import TopicPartition
from pykbroker.record.batch import BatchHeader, iterate_batches
from pykbroker.record.builder import build_batch
from tests.support.golden_data import golden_path
from tools.archives import unpack

NOW = 1_795_478_060_000


class Unsynced(Files):
    """Skips fsync, for tests that simulate process crashes but no power failures."""

    def fsync(self, fd: int) -> None:
        return

    def fsync_directory(self, path: str) -> None:
        return


def topic_config(**values: Any) -> TopicConfig:
    """Returns Kafka's default topic config with `values` overridden, without validating them."""
    config = TopicConfig()
    config.__dict__.update(values)
    return config


def open_log(
    directory: Path,
    *,
    clean: bool = True,
    recovery_point: int = 0,
    log_start_offset: int = 0,
    compacted_to: int = 0,
    files: Files | None = None,
    clock: ManualClock | None = None,
    **config: Any,
) -> UnifiedLog:
    """Creates `directory` and opens its log. The directory's name gives the topic and partition."""
    directory.mkdir(parents=True, exist_ok=True)
    topic, _, partition = directory.name.rpartition("-")
    return load_log(
        directory=str(directory),
        topic_partition=TopicPartition(topic, int(partition)),
        config=topic_config(**config),
        files=files if files is not None else Unsynced(),
        clock=clock or ManualClock(wall_ms=NOW),
        was_clean=clean,
        recovery_point=recovery_point,
        log_start_offset=log_start_offset,
        compacted_to=compacted_to,
        producer_id_expiration_ms=2**31 - 1,
    )


def batch(timestamps: Sequence[int] = (NOW,), value: bytes = b"v" * 50, **fields: Any) -> bytearray:
    return build_batch([(b"k", value, [], timestamp) for timestamp in timestamps], **fields)


def append(log: UnifiedLog, records: bytearray, leader_epoch: int = 0, origin: str = "coordinator") -> int:
    """Appends `records`, advances the high watermark, and returns the first offset."""
    info = log.append_as_leader(records, leader_epoch, NOW, origin=origin)
    log.update_high_watermark(log.log_end_offset)
    return info.first_offset


def golden_directory(state: str, into: Path, version: str = "4.3.1") -> tuple[Path, dict[str, Any]]:
    """Unpacks an Apache Kafka data directory (clean, killed or torn), and returns its path and manifest."""
    folder = ("disk",) if version == "4.4.0" else ("disk", version)
    unpack(golden_path(*folder, f"{state}.tar.gz"), into)
    with gzip.open(golden_path(*folder, f"{state}.manifest.json.gz"), "rt", encoding="utf-8") as text:
        manifest: dict[str, Any] = json.load(text)
    return into / "data", manifest


def read_all(log: UnifiedLog, upper_bound: int | None = None) -> Iterator[tuple[BatchHeader, bytes]]:
    """Yields every batch from the log start offset, in consecutive reads like a consumer."""
    offset, end = log.log_start_offset, log.log_end_offset if upper_bound is None else upper_bound
    while offset < end:
        found = log.read(offset, 1000, upper_bound=end, min_one_batch=True)
        if not found.segments:
            return
        for region in found.segments:
            data = os.pread(region.file.fileno(), region.length, region.position)
            for header, position in iterate_batches(data):
                yield header, data[position : position + header.size_in_bytes]
                offset = header.last_offset + 1


class FailingFiles(Unsynced):
    """Raises OSError from each operation named in `failing`, with the given errno such as ENOSPC or EIO."""

    def __init__(self) -> None:
        self.failing: dict[str, int] = {}

    def __getattribute__(self, name: str) -> Any:
        failing = object.__getattribute__(self, "__dict__").get("failing", {})
        if name in failing:
            raise OSError(failing[name], os.strerror(failing[name]))
        return object.__getattribute__(self, name)
