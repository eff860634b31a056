"""Checks whole data directories. Reads the metadata log first, to learn the topics and their cleanup policies."""

import os
from collections.abc import Sequence

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.cluster_facts import ClusterFacts, TopicFacts
from pykbroker.broker.log.inspection.directory_check import DirectoryCheck
from pykbroker.broker.log.inspection.partition_check import PartitionResult
from pykbroker.broker.log.inspection.report import Report, Severity
from pykbroker.broker.log.inspection.segment_check import BatchReader
from pykbroker.broker.log.inspection.text_files import FlawedFile
from pykbroker.broker.log.log_manager import METADATA_DIRECTORY
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.raft.damage.survey import Survey
from pykbroker.broker.raft.inspection.metadata_replay import MetadataReplay
from pykbroker.broker.raft.inspection.quorum_file import find_problem, path_of, read_quorum_state
from pykbroker.broker.raft.inspection.snapshot_check import KIND, check_snapshot
from pykbroker.broker.raft.opening import has_records
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.ids import METADATA_TOPIC_ID, TopicPartition
from pykbroker.system.paths import native, plain

_COMPACT = "compact"


class DataCheck:
    """Checks some or all log directories of one node. If `is_deep`, also reads every record of every topic."""

    def __init__(
        self, paths: Sequence[str], report: Report, *, is_deep: bool = False, readers: Sequence[BatchReader] = ()
    ) -> None:
        """Raises OSError."""
        self._report = report
        self.directories = [DirectoryCheck(path, report, is_deep=is_deep, readers=list(readers)) for path in paths]
        self.metadata_result: PartitionResult | None = None
        self.facts: ClusterFacts | None = None

    @property
    def is_clean(self) -> bool:
        """Returns whether the last shutdown was clean.

        Ignores a metadata-only directory, which has no shutdown marker.
        """
        others = [each for each in self.directories if set(each.contents.partitions) != {METADATA_DIRECTORY}]
        return all(directory.is_clean for directory in others or self.directories)

    @property
    def logs(self) -> int:
        """Returns the number of partition logs that were read."""
        return sum(len(directory.contents.partitions) for directory in self.directories)

    @property
    def lacks_metadata(self) -> bool:
        """Returns whether run() found partitions, but no metadata to check them against."""
        has_partitions = any(directory.results for directory in self.directories)
        return has_partitions and not any(has_records(directory.path) for directory in self.directories)

    def run(self) -> None:
        """Raises OSError."""
        for directory in self.directories:
            directory.check_own_files()
            bootstrap = os.path.join(directory.path, snapshot.BOOTSTRAP_FILE)
            if os.path.exists(native(bootstrap)):
                check_snapshot(bootstrap, None, self._report)
        self._compare_properties()
        for directory in self.directories:
            if METADATA_DIRECTORY in directory.contents.partitions:
                self._try_metadata(directory)
        for directory in self.directories:
            directory.check_clean_shutdown(self.facts)
            directory.check_partitions(self.facts)
        self._find_doubles()
        self._find_missing()

    def _node_id(self) -> int:
        node_ids = [directory.properties["node.id"] for directory in self.directories if directory.properties]
        return int(node_ids[0].value) if node_ids else -1

    def _compare_properties(self) -> None:
        known: dict[str, str] = {}
        for directory in self.directories:
            for name in ("cluster.id", "node.id"):
                if name not in directory.properties:
                    continue
                value = directory.properties[name]
                if known.setdefault(name, value.value) != value.value:
                    message = f"{name} {value.value}, but another directory says {known[name]}"
                    self._report_property(directory, name, message)

    def _report_property(self, directory: DirectoryCheck, name: str, message: str) -> None:
        path = f"{directory.path}/meta.properties"
        self._report.defect("meta.properties", path, message, position=directory.properties[name].position)

    # The metadata log

    def _try_metadata(self, directory: DirectoryCheck) -> None:
        try:
            self._check_metadata(directory)
        except OSError as error:
            path = plain(error.filename or "") or f"{directory.path}/{METADATA_DIRECTORY}"
            self._report.defect("unreadable", path, error.strerror or str(error))

    def _check_metadata(self, directory: DirectoryCheck) -> None:
        folder = f"{directory.path}/{METADATA_DIRECTORY}"
        snapshots = snapshot.find_snapshots(folder)
        images: dict[snapshot.SnapshotId, MetadataImage] = {}
        for snapshot_id in snapshots:
            image = check_snapshot(f"{folder}/{snapshot_id.file_name}", snapshot_id, self._report)
            if image is not None and snapshot_id != snapshot.BOOTSTRAP_ID:
                images[snapshot_id] = image
        if self.logs == 1 and os.listdir(native(folder)) == [snapshot.BOOTSTRAP_ID.file_name]:
            self._report.note("metadata log", folder, "the directory is formatted, and has no records yet")
            return
        defects = self._report.counts[Severity.DEFECT]
        replay = MetadataReplay(folder, images, self._report)
        # The log was flushed up to the newest snapshot.
        recovery_point = snapshots[-1].end_offset if snapshots else 0
        result = directory.check_metadata_partition(replay, recovery_point)
        self.metadata_result = result
        self._check_ends(directory, folder, snapshots, result)
        self._check_quorum_state(directory, folder, result)
        if self._report.counts[Severity.DEFECT] == defects:
            self._check_loss(folder)
        image = replay.finish(result.end_offset)
        if image is None:
            self._report.defect("metadata log", folder, "it cannot be replayed: topics are not checked against it")
            return
        self.facts = facts_of(image, self._node_id())._replace(
            deleted_ids=frozenset(replay.topic_ids.difference(topic.id for topic in image.topics))
        )
        self._compare_registration()

    def _check_loss(self, folder: str) -> None:
        """Reports what looks like the torn tail of a crash, but has lost committed records."""
        survey = Survey(folder, Files())
        is_voter = self._node_id() in survey.voters()
        loss = survey.loss([directory.path for directory in self.directories], is_synced=is_voter)
        if (flaw := loss or survey.wrong_epoch) is not None:
            self._report.defect("metadata log", flaw.path, flaw.problem, position=flaw.position, offset=flaw.offset)

    def _check_ends(
        self, directory: DirectoryCheck, folder: str, snapshots: list[snapshot.SnapshotId], result: PartitionResult
    ) -> None:
        if result.topic_id not in (None, METADATA_TOPIC_ID):
            message = f"topic id {result.topic_id}, the metadata log's is {METADATA_TOPIC_ID}"
            self._report.defect("partition metadata", f"{folder}/partition.metadata", message)
        newest = snapshots[-1].end_offset if snapshots else 0
        if newest < result.first_offset:
            message = f"the log begins at {result.first_offset}, and no snapshot reaches that far"
            self._report.defect("metadata log", folder, message, offset=newest)
        if newest > result.end_offset:
            severity = Severity.DEFECT if directory.is_clean else Severity.RECOVERY
            message = f"the snapshot is ahead of the log, which ends at {result.end_offset}"
            self._report.add(severity, KIND, f"{folder}/{snapshots[-1].file_name}", message, offset=newest)

    def _check_quorum_state(self, directory: DirectoryCheck, folder: str, result: PartitionResult) -> None:
        path = path_of(folder)
        try:
            fields = read_quorum_state(Files().read_bytes(path))
        except FileNotFoundError:
            if result.end_offset > 0:
                self._report.defect("quorum state", path, "the file is missing")
            return
        except FlawedFile as error:
            self._report.defect("quorum state", path, str(error), position=error.flaw.position)
            return
        problem = find_problem(fields, log_epoch=result.epoch, node_id=self._node_id(), is_clean=directory.is_clean)
        if problem is not None:
            self._report.defect("quorum state", path, problem)

    def _compare_registration(self) -> None:
        registered = self.facts.directory_ids if self.facts is not None else ()
        if not registered:
            return
        for directory in self.directories:
            own = directory.properties.get("directory.id")
            if own is not None and own.value not in {str(each) for each in registered}:
                message = f"directory.id {own.value} is not among those that the broker registered"
                self._report_property(directory, "directory.id", message)

    # Checks across directories

    def _find_doubles(self) -> None:
        places: dict[TopicPartition, str] = {}
        for directory in self.directories:
            for tp in directory.results:
                if tp in places:
                    path = f"{directory.path}/{tp}"
                    severity = Severity.DEFECT if self.is_clean else Severity.RECOVERY
                    self._report.add(severity, "double", path, f"the partition is in {places[tp]} too")
                places.setdefault(tp, directory.path)

    def _find_missing(self) -> None:
        """Reports assigned partitions that have no directory. Does nothing unless all log directories are checked."""
        facts, node_id = self.facts, self._node_id()
        if facts is None or len(facts.directory_ids) != len(self.directories):
            return
        stored = {tp for directory in self.directories for tp in (*directory.results, *directory.unread)}
        severity = Severity.DEFECT if self.is_clean else Severity.RECOVERY
        for name, topic in facts.topics.items():
            for partition, replicas in topic.replicas.items():
                tp = TopicPartition(name, partition)
                if node_id not in replicas or tp in stored:
                    continue
                path = f"{self.directories[0].path}/{tp}"
                if self.is_clean and not any(directory.has_had(tp) for directory in self.directories):
                    message = "the broker stopped before it created this partition; the next start creates it"
                    self._report.note("missing", path, message)
                else:
                    message = "the metadata log assigns this partition to this broker, but its directory is missing"
                    self._report.add(severity, "missing", path, message)


def facts_of(image: MetadataImage, node_id: int) -> ClusterFacts:
    defaults = {**image.configs.broker(""), **image.configs.broker(node_id)}
    default_policy = defaults.get("log.cleanup.policy", "")
    topics = {
        topic.name: TopicFacts(
            topic.id,
            _COMPACT in image.configs.topic(topic.name).get("cleanup.policy", default_policy),
            {index: tuple(partition.replicas) for index, partition in topic.partitions.items()},
        )
        for topic in image.topics
    }
    broker = image.brokers.get(node_id)
    return ClusterFacts(topics, broker.directories if broker else (), broker.epoch if broker else -1)
