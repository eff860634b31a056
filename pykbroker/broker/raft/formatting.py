"""Formats directories like kafka-storage format: writes the bootstrap snapshot and meta.properties.

(Formatter, BootstrapMetadata)
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.log.directory.log_dir import (
    LogDirError,
    MetaProperties,
    as_log_dir_error,
    prepare,
    read_meta_properties,
    write_meta_properties,
)
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.features import KRAFT_VERSION
from pykbroker.broker.raft import control
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.ids import Uuid
from pykbroker.protocol.metadata_records import frame_record, parse_record
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter
    from pykbroker.protocol.embedded.voters import VotersRecord
    from pykbroker.protocol.message import Message

METADATA_DIRECTORY = "__cluster_metadata-0"


def write_bootstrap(
    directory: str,
    levels: Mapping[str, int],
    now_ms: int,
    files: Files | None = None,
    *,
    others: Iterable[Message] = (),
    voters: VotersRecord | None = None,
) -> None:
    """Writes the bootstrap snapshot of a new cluster at offset 0 (KIP-1170).

    It holds the feature levels in the given order, then `others`. `voters` are the initial voters of a dynamic quorum.
    Raises OSError.
    """
    from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord

    files = files or Files()
    folder = os.path.join(directory, METADATA_DIRECTORY)
    if files.make_directory(folder):
        files.fsync_directory(directory)
    finalized = {name: level for name, level in levels.items() if level and name != KRAFT_VERSION}
    records: list[Message] = [FeatureLevelRecord(name=name, feature_level=level) for name, level in finalized.items()]
    snapshot.write(
        os.path.join(folder, snapshot.BOOTSTRAP_ID.file_name),
        [frame_record(record, 0) for record in (*records, *others)],
        epoch=0,
        timestamp=now_ms,
        now_ms=now_ms,
        quorum=control.Quorum(levels.get(KRAFT_VERSION, 0), voters),
        files=files,
    )


def read_bootstrap(directory: str) -> list[Message] | None:
    """Returns the bootstrap records for a controller with an empty log, or None if there are none.

    Kafka before 4.4 stores them in bootstrap.checkpoint. Raises MalformedFrame, KafkaError, OSError.
    """
    for name in (os.path.join(METADATA_DIRECTORY, snapshot.BOOTSTRAP_ID.file_name), snapshot.BOOTSTRAP_FILE):
        path = os.path.join(directory, name)
        values = snapshot.read(path).values if os.path.exists(native(path)) else []
        if values:
            return [parse_record(value)[0] for value in values]
    return None


class Formatter(NamedTuple):
    """Formats the directories of one node.

    `voters` is None if the quorum is static, or if the node joins a dynamic quorum later. `levels` are the feature
    levels, metadata.version first. `credentials` are UserScramCredentialRecords. `listener` is the controller listener
    name. Only a controller writes these values to disk.
    """

    node_id: int
    cluster_id: str
    directories: Sequence[str]
    metadata_directory: str
    is_controller: bool
    levels: Mapping[str, int]
    credentials: Sequence[Message] = ()
    voters: Sequence[DynamicVoter] | None = None
    listener: str = "CONTROLLER"

    def run(self, files: Files, now_ms: int, *, ignore_formatted: bool = False) -> Iterator[tuple[str, str]]:
        """Yields (kind, directory) just before formatting each directory, the metadata directory first.

        meta.properties is written last, so it marks a complete directory. Raises LogDirError if a check or a write
        fails. All checks run before the first write.
        """
        fresh = self._fresh(files, ignore_formatted=ignore_formatted)
        for directory in sorted(fresh, key=lambda path: (path != self.metadata_directory, path)):
            yield self._kind(directory), directory
            prepare(directory, files)
            if self.is_controller and directory == self.metadata_directory:
                voters = self._voters_record()
                with as_log_dir_error(directory):
                    write_bootstrap(directory, self.levels, now_ms, files, others=self.credentials, voters=voters)
            properties = MetaProperties(self.cluster_id, self.node_id, self._directory_id(directory))
            write_meta_properties(files, directory, properties)

    def _fresh(self, files: Files, *, ignore_formatted: bool) -> list[str]:
        by_path = {path: read_meta_properties(files, path) for path in dict.fromkeys(self.directories)}
        formatted = {path: properties for path, properties in by_path.items() if properties is not None}
        for path, properties in formatted.items():
            self._check(path, properties)
        if formatted and not ignore_formatted:
            raise LogDirError(
                f"{next(iter(formatted))} is formatted already; --ignore-formatted leaves it as it is and formats "
                "the others"
            )
        return [path for path in by_path if path not in formatted]

    def _check(self, path: str, properties: MetaProperties) -> None:
        if properties.cluster_id != self.cluster_id:
            raise LogDirError(
                f"{path} belongs to cluster {properties.cluster_id}, not {self.cluster_id}: give that cluster's id, "
                "or name another directory"
            )
        if properties.node_id != self.node_id:
            raise LogDirError(
                f"{path} belongs to node {properties.node_id}, not {self.node_id}: set node.id={properties.node_id} "
                "to keep its data"
            )

    def _kind(self, directory: str) -> str:
        if directory != self.metadata_directory:
            return "data directory"
        if self.voters is None:
            return "metadata directory"
        return "dynamic metadata voter directory" if self._own_voter() else "dynamic metadata directory"

    def _voters_record(self) -> VotersRecord | None:
        if self.voters is None:
            return None
        from pykbroker.broker.raft.quorum.dynamic_voters import voters_record

        return voters_record(self.voters, self.listener)

    def _own_voter(self) -> DynamicVoter | None:
        return next((voter for voter in self.voters or () if voter.id == self.node_id), None)

    def _directory_id(self, directory: str) -> Uuid:
        """Returns the voter's configured directory id for its metadata directory, otherwise a random id."""
        voter = self._own_voter()
        return voter.directory_id if voter and directory == self.metadata_directory else Uuid.random()
