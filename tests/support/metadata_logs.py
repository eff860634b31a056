"""Helpers for the metadata log and controller tests: opening a log, and files that record each sync."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.features import default_levels, record_version, supported_features
from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.opening import open_metadata_log
from pykbroker.clock import ManualClock
from pykbroker.protocol.feature_levels import LATEST_PRODUCTION_METADATA_VERSION as LEVEL
from pykbroker.protocol.message import Message
from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
from tests.support.descriptors import path_of

NOW = 1_795_478_060_000
PARTITION = "__cluster_metadata-0"
# The default feature levels of a new cluster, and the levels that its nodes support.
FRESH_LEVELS = default_levels(LEVEL)
SUPPORTED = supported_features(unstable=False)


def config(**values: Any) -> BrokerConfig:
    """Returns Kafka's default config, with the attributes in `values` overridden."""
    made = BrokerConfig()
    made.__dict__.update(values)
    return made


def open_log(
    folder: Path, *, files: Files | None = None, clock: ManualClock | None = None, **values: Any
) -> MetadataLog:
    folder.mkdir(parents=True, exist_ok=True)
    clock = clock or ManualClock(wall_ms=NOW)
    return open_metadata_log(str(folder), files=files or Files(), clock=clock, config=config(**values))


def setting(name: str, value: str = "v", topic: str = "t") -> ConfigRecord:
    """Returns a config record that a test can recognize by its name."""
    return ConfigRecord(resource_type=2, resource_name=topic, name=name, value=value)


def latest(record: Message) -> int:
    """Returns the version in which a new cluster writes `record`."""
    return record_version(record, LEVEL)


def append(log: MetadataLog, *names: str) -> int:
    """Appends one batch with a config record for each name."""
    return log.append([setting(name) for name in names], latest)


def names(log: MetadataLog) -> list[list[str]]:
    """Returns the config names in the log, by batch. Batches without config records are left out."""
    loaded = [[record.name for record in batch.records if isinstance(record, ConfigRecord)] for batch in log.load()]
    return [batch for batch in loaded if batch]


class WatchedFiles(Files):
    """Records which files were synced, and raises `fail_sync` from fsync if it is set."""

    def __init__(self) -> None:
        self.synced: list[str] = []
        self.fail_sync: OSError | None = None

    def fsync(self, fd: int) -> None:
        if self.fail_sync is not None:
            raise self.fail_sync
        self.synced.append(os.path.basename(path_of(fd)))

    def fsync_directory(self, path: str) -> None:
        self.synced.append(os.path.basename(path) + "/")

    def take(self) -> Sequence[str]:
        synced, self.synced = self.synced, []
        return synced
