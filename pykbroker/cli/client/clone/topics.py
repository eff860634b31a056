"""Declares the topics of a clone, and writes their records as saved topics.

A topic with records gets `retention.ms = -1` if retention would delete them as the clone ages. Size and timestamp
limits that would reject them are lifted too.
"""

import hashlib
import re
import shutil
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.cli.client.clone import cluster, configs
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.records import RecordSource
from pykbroker.cli.client.clone.schemas import SchemaCopy
from pykbroker.cli.client.connection import Kafka
from pykbroker.workbench.client.offsets import Offsets
from pykbroker.workbench.loading.limits import CREATE_TIME, Extent, Limits
from pykbroker.workbench.project.model import DeclaredTopic, RecordsFile
from pykbroker.workbench.registry.transfer.frames import Uses
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord, Record
from pykbroker.workbench.state.model import Topic

_MAX_STEM = 100
_WINDOWS_DEVICE = re.compile(r"(con|prn|aux|nul|com\d|lpt\d)(\..*)?")


class _Spool:
    """Keeps a topic's records in a temporary file, because their schemas must precede them in a saved topic."""

    def __init__(self, file: IO[bytes], config: TopicConfig) -> None:
        self._file = file
        self.limits, self.extent, self.uses, self.count = Limits.of(config).changed(CREATE_TIME), Extent(), Uses(), 0

    def add(self, records: list[Record]) -> None:
        self._file.writelines(map(str.encode, map(saved_topic.record_line, records)))
        self.uses.add(records)
        self.extent = self.limits.measure(map(NewRecord.of, records), "none", self.extent)
        self.count += len(records)

    def save(self, path: Path, head_line: str) -> None:
        self._file.seek(0)
        with path.open("xb") as file:
            file.write(head_line.encode())
            shutil.copyfileobj(self._file, file)
            file.write(saved_topic.END_LINE.encode())
        self._file.close()


@dataclass
class TopicCopy:
    """`broker` is the config of the clone's broker, and `folder` gets the records files."""

    kafka: Kafka
    broker: BrokerConfig
    schemas: SchemaCopy
    folder: Path
    notes: Notes

    def __post_init__(self) -> None:
        self.declared: dict[str, DeclaredTopic] = {}
        self.record_counts: dict[str, int] = {}
        self.source = RecordSource(self.kafka, self.notes)

    def declare(self, topics: list[Topic]) -> None:
        """Declares those of the topics that still exist."""
        described = cluster.topic_configs(self.kafka, topics, self.notes)
        for topic in topics:
            if topic.name in described:
                config = configs.topic_config(topic.name, described[topic.name], self.broker, self.notes)
                self.declared[topic.name] = DeclaredTopic(len(topic.partitions), None, config, None)

    def add_records(self, starts: Offsets, ends: Offsets, on_progress: Callable[[int], None]) -> None:
        """Copies the records between the offsets, which must cover whole topics that are already declared."""
        self.folder.mkdir(parents=True, exist_ok=True)
        with ExitStack() as files:
            spools = {
                name: _Spool(
                    files.enter_context(TemporaryFile(dir=self.folder)),
                    TopicConfig.build(self.broker, self.declared[name].config),
                )
                for name in sorted({key.topic for key in ends})
            }
            for polled in self.source.read(starts, ends, on_progress):
                for name, records in groupby(polled, attrgetter("topic")):
                    spools[name].add(self._accepted(name, list(records), spools[name].limits))
            for name, spool in spools.items():
                if spool.count:
                    self._save(name, spool)

    def _accepted(self, name: str, records: list[Record], limits: Limits) -> list[Record]:
        accepted = [record for record in records if record.key is not None] if limits.needs_key else records
        if len(accepted) < len(records):
            self.notes.add("left out", "records without a key, which a compacted topic rejects", name)
        return accepted

    def _save(self, name: str, spool: _Spool) -> None:
        topic, path = self.declared[name], self.folder / _file_name(name)
        assert topic.partitions is not None
        # The configs are only in the project file, so that there is one place to edit them.
        spool.save(path, saved_topic.head_line(name, topic.partitions, {}, self.schemas.used_by(name, spool.uses)))
        lifted = configs.lifted_limits(name, spool.limits, spool.extent, int(time.time() * 1000), self.notes)
        self.declared[name] = topic._replace(config=topic.config | lifted, records=RecordsFile(path, name))
        self.record_counts[name] = spool.count


def _file_name(topic: str) -> str:
    """Returns a name that is valid and unique on every file system, also on one that ignores case."""
    if (
        re.fullmatch(r"[a-z0-9_][a-z0-9._-]*", topic)
        and len(topic) <= _MAX_STEM
        and not _WINDOWS_DEVICE.fullmatch(topic)
    ):
        return f"{topic}.kafka"
    stem = re.sub(r"[^A-Za-z0-9]", "_", topic[:_MAX_STEM])
    return f"{stem}+{hashlib.sha256(topic.encode()).hexdigest()[:8]}.kafka"  # no topic's name has a plus sign
