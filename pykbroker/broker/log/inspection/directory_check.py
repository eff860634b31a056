"""Checks one log directory: its own files and every partition. `raft.inspection` checks the Raft files."""

import os
from typing import NamedTuple

from pykbroker.broker.log import closed_logs
from pykbroker.broker.log.directory import checkpoints, log_dir
from pykbroker.broker.log.directory.stored_partitions import STRAY_ADVICE, holds_records
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.checkpoint_check import Checkpoints
from pykbroker.broker.log.inspection.cluster_facts import ClusterFacts
from pykbroker.broker.log.inspection.partition_check import PartitionResult, PartitionToCheck, check_partition
from pykbroker.broker.log.inspection.record_check import RecordCheck
from pykbroker.broker.log.inspection.report import Report, Severity
from pykbroker.broker.log.inspection.segment_check import BatchReader
from pykbroker.broker.log.inspection.text_files import FlawedFile, Property, read_clean_shutdown, read_meta_properties
from pykbroker.broker.log.log_manager import METADATA_DIRECTORY
from pykbroker.ids import TopicPartition
from pykbroker.system.paths import native, plain

_ROOT_FILES = {
    log_dir.META_PROPERTIES,
    log_dir.CLEAN_SHUTDOWN,
    log_dir.LOCK,
    checkpoints.RECOVERY_POINT,
    checkpoints.HIGH_WATERMARK,
    checkpoints.LOG_START_OFFSET,
    checkpoints.CLEANER_OFFSET,
    closed_logs.FILE_NAME,
    checkpoints.LOST_LOGS,
    "bootstrap.checkpoint",
    log_dir.PROJECTS,
    log_dir.MADE_BY_UP,
    log_dir.LAST_START,
    log_dir.RESTORED,
    log_dir.RENAME_JOURNAL,
    *log_dir.FOR_CLIENTS,
}


class Contents(NamedTuple):
    """The partition directories, sorted by name. `futures` are unfinished moves from another directory."""

    partitions: dict[str, TopicPartition]
    futures: dict[str, TopicPartition]


class DirectoryCheck:
    """Checks one log directory.

    `is_clean` means that the last shutdown was clean. In that case, a file that needs recovery is reported as a defect.
    """

    def __init__(self, path: str, report: Report, *, is_deep: bool, readers: list[BatchReader]) -> None:
        self.path = path
        self.is_clean = os.path.exists(native(f"{path}/{log_dir.CLEAN_SHUTDOWN}"))
        self.results: dict[TopicPartition, PartitionResult] = {}
        # Partitions that could not be read because of an I/O error.
        self.unread: set[TopicPartition] = set()
        self.strays_with_records = 0
        self.properties: dict[str, Property] = {}
        self._report = report
        self._is_deep = is_deep
        self._readers = readers
        self.contents = _contents(path)
        self._checkpoints = Checkpoints(path, report, is_clean=self.is_clean)

    def check_own_files(self) -> None:
        """Raises OSError."""
        self.properties = self._meta_properties()
        for name in sorted(os.listdir(native(self.path))):
            path = f"{self.path}/{name}"
            if log_dir.is_deleted_directory(name):
                self._report.note(
                    "leftover", path, "belongs to a deleted topic or a moved replica; the broker removes it"
                )
            elif name.endswith(log_dir.STRAY_SUFFIX) and holds_records(path):
                self.strays_with_records += 1
                self._report.note("leftover", path, f"a stray partition with records. {STRAY_ADVICE}")
            elif name.endswith(log_dir.STRAY_SUFFIX):
                self._report.note("leftover", path, "a stray partition, not in the metadata log; remove it by hand")
            elif name in self.contents.futures:
                self._report.note(
                    "leftover", path, "an unfinished move between directories; the next start restarts it"
                )
            elif name.endswith(".tmp"):
                self._report.note("leftover", path, "left by an interrupted write; it is never read")
            elif name not in self.contents.partitions and name not in _ROOT_FILES:
                self._report.note("unknown file", path, "not a file that Kafka writes here")

    def _meta_properties(self) -> dict[str, Property]:
        path = f"{self.path}/{log_dir.META_PROPERTIES}"
        try:
            return read_meta_properties(Files().read_bytes(path))
        except FileNotFoundError:
            self._report.defect("meta.properties", path, "the file is missing: the directory looks unformatted")
        except FlawedFile as error:
            self._report.defect("meta.properties", path, str(error), position=error.flaw.position)
        return {}

    def check_clean_shutdown(self, facts: ClusterFacts | None) -> None:
        path = f"{self.path}/{log_dir.CLEAN_SHUTDOWN}"
        if not self.is_clean:
            return
        try:
            epoch = read_clean_shutdown(Files().read_bytes(path))
        except FlawedFile as error:
            self._report.defect("clean shutdown", path, str(error), position=error.flaw.position)
            return
        if facts is not None and -1 not in (epoch, facts.broker_epoch) and epoch != facts.broker_epoch:
            message = f"broker epoch {epoch}, but the broker registered with epoch {facts.broker_epoch}"
            self._report.defect("clean shutdown", path, message)

    def check_metadata_partition(self, replay: BatchReader, recovery_point: int) -> PartitionResult:
        """Raises OSError."""
        tp = self.contents.partitions[METADATA_DIRECTORY]
        # Kafka does not close the metadata log at a clean shutdown, and rebuilds its indexes at each start.
        place = PartitionToCheck(
            f"{self.path}/{METADATA_DIRECTORY}",
            tp,
            self.is_clean,
            recovery_point,
            0,
            may_be_compacted=False,
            is_left_open=True,
            snapshot_end=recovery_point,
        )
        return check_partition(place, self._report, [*self._readers, replay])

    def check_partitions(self, facts: ClusterFacts | None) -> None:
        """Checks every partition except the metadata log. An I/O error is reported as a finding."""
        for name, tp in self.contents.partitions.items():
            if name != METADATA_DIRECTORY:
                result = self._try(name, tp, facts, is_clean=self.is_clean)
                if result is not None:
                    self.results[tp] = result
        for name, tp in self.contents.futures.items():
            self._try(name, tp, None, is_clean=False)
        others = self.unread.union(self.contents.futures.values())
        self._checkpoints.compare(self.results, others)

    def has_had(self, tp: TopicPartition) -> bool:
        """Returns whether a checkpoint shows that the partition was once created here."""
        return self._checkpoints.lists(tp)

    def _try(
        self, name: str, tp: TopicPartition, facts: ClusterFacts | None, *, is_clean: bool
    ) -> PartitionResult | None:
        try:
            return self._check(name, tp, facts, is_clean=is_clean)
        except OSError as error:
            path = plain(error.filename or "") or f"{self.path}/{name}"
            self._report.defect("unreadable", path, error.strerror or str(error))
            self.unread.add(tp)
            return None

    def _check(self, name: str, tp: TopicPartition, facts: ClusterFacts | None, *, is_clean: bool) -> PartitionResult:
        is_compacted = self._checkpoints.is_cleaned(tp)
        topic = facts.topics.get(tp.topic) if facts is not None else None
        if topic is not None:
            is_compacted |= topic.is_compacted
        place = PartitionToCheck(
            f"{self.path}/{name}",
            tp,
            is_clean,
            self._checkpoints.recovery_point(tp),
            self._checkpoints.log_start_offset(tp),
            may_be_compacted=is_compacted,
        )
        records = RecordCheck(tp.topic, self._report, is_deep=self._is_deep)
        result = check_partition(place, self._report, [*self._readers, records])
        if facts is not None:
            self._compare(place, result, facts)
        return result

    def _compare(self, place: PartitionToCheck, result: PartitionResult, facts: ClusterFacts) -> None:
        tp = place.topic_partition
        topic = facts.topics.get(tp.topic)
        if result.topic_id in facts.deleted_ids:
            message = "its topic was deleted while the broker stopped; the next start renames it to -stray"
            self._report.note("leftover", place.directory, message)
        elif topic is None or tp.partition not in topic.replicas:
            severity = Severity.DEFECT if self.is_clean else Severity.RECOVERY
            message = "the partition is not in the metadata log: the next start renames it to -stray"
            self._report.add(severity, "stray", place.directory, message)
        elif result.topic_id is not None and result.topic_id != topic.topic_id:
            message = f"topic id {result.topic_id}, but the metadata log has {topic.topic_id} for {tp.topic}"
            self._report.defect("partition metadata", f"{place.directory}/partition.metadata", message)


def _contents(path: str) -> Contents:
    partitions, futures = {}, {}
    for name in sorted(os.listdir(native(path))):
        if not os.path.isdir(native(f"{path}/{name}")):
            continue
        tp = log_dir.parse_partition_directory(name)
        if tp is not None:
            partitions[name] = tp
        future = log_dir.parse_future_directory(name)
        if future is not None:
            futures[name] = future
    return Contents(partitions, futures)
