"""Opens the metadata log, and creates it in a new log directory (KafkaMetadataLog.createLog, Formatter)."""

import os
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log.directory.log_dir import parse_partition_directory
from pykbroker.broker.log.directory.partition_metadata import write_partition_metadata
from pykbroker.broker.log.recovery import load_log
from pykbroker.broker.metadata.features import KRAFT_VERSION, default_levels, highest_metadata_version
from pykbroker.broker.metadata.image import METADATA_VERSION
from pykbroker.broker.raft.formatting import write_bootstrap
from pykbroker.broker.raft.metadata_log import LOST_END_FILE
from pykbroker.broker.raft.replicated_log import ReplicatedLog
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.ids import METADATA_TOPIC_ID, TopicPartition
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.log.files import Files
    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.clock import Clock
    from pykbroker.protocol.embedded.voters import VotersRecord

METADATA_PARTITION = TopicPartition("__cluster_metadata", 0)
# 3.9-IV0 stores all that ZooKeeper stored, and is the first metadata.version that allows a dynamic quorum.
_LAST_OF_KAFKA_3 = 21


def is_fresh(folder: str) -> bool:
    """Returns whether `folder` has neither metadata records nor bootstrap records."""
    if os.path.exists(native(os.path.join(folder, snapshot.BOOTSTRAP_FILE))):
        return False
    return not _files_with_records(folder)


def has_records(folder: str) -> bool:
    """Returns whether `folder` has a metadata log with more than bootstrap records."""
    return bool(_files_with_records(folder) - {snapshot.BOOTSTRAP_ID.file_name})


def _files_with_records(folder: str) -> set[str]:
    try:
        with os.scandir(native(os.path.join(folder, str(METADATA_PARTITION)))) as files:
            return {
                file.name for file in files if file.name.endswith((".log", snapshot.SUFFIX)) and file.stat().st_size
            }
    except FileNotFoundError:
        return set()


def describe_missing_log(folder: str, log_dirs: Iterable[str]) -> str | None:
    """Returns a message if `log_dirs` hold partitions, but `folder` has no metadata log. Raises OSError."""
    if has_records(folder):
        return None
    for directory in log_dirs:
        for name in sorted(os.listdir(native(directory))):
            is_partition = parse_partition_directory(name) not in (None, METADATA_PARTITION)
            if is_partition and os.path.exists(native(os.path.join(directory, name, "partition.metadata"))):
                return (
                    f"{directory} holds partitions such as {name}, but their metadata log, "
                    f"{os.path.join(folder, str(METADATA_PARTITION))}, is missing or empty. Restore it, start the "
                    "other controllers first if there are any, or correct metadata.log.dir and the order of log.dirs. "
                    "To start without these topics, move the partitions' directories away"
                )
    return None


def check_for_damage(
    folder: str, files: Files, log_dirs: Sequence[str], *, voter_id: int | None = None, has_other_voters: bool = False
) -> None:
    """Keeps the opening of a damaged log from destroying committed metadata. See damage.repair.prepare."""
    directory = os.path.join(folder, str(METADATA_PARTITION))
    if os.path.exists(native(os.path.join(directory, "partition.metadata"))) or has_records(folder):
        from pykbroker.broker.raft.damage.repair import prepare

        prepare(directory, files, log_dirs, voter_id=voter_id, has_other_voters=has_other_voters)


def open_metadata_log(
    folder: str,
    *,
    files: Files,
    clock: Clock,
    config: BrokerConfig,
    voters: VotersRecord | None = None,
    formats: bool = True,
) -> ReplicatedLog:
    """Opens __cluster_metadata-0 in `folder`, which must be locked and have a meta.properties.

    `folder` is metadata.log.dir, else the first of log.dirs. If `formats`, a new log gets bootstrap records, with
    `voters` if it is to have a dynamic quorum. A partly written tail is truncated, as it was never acknowledged. Raises
    OSError, CorruptCheckpoint, CorruptPartitionMetadata.
    """
    os.makedirs(native(folder), exist_ok=True)
    if formats and is_fresh(folder):
        levels = default_levels(first_metadata_version(config))
        levels[KRAFT_VERSION] = int(voters is not None)
        write_bootstrap(folder, levels, clock.wall_ms(), files, voters=voters)
    log = ReplicatedLog(_load(_ensure_directory(folder, files), files, clock, config), clock)
    if os.path.exists(native(os.path.join(log.directory, LOST_END_FILE))):
        from pykbroker.broker.raft.damage.lost_end import LostEnd

        log.lost_end = LostEnd(log.directory, files)
    return log


def first_metadata_version(config: BrokerConfig) -> int:
    """Returns the metadata.version of a new cluster, which also determines the levels of the other features."""
    release = config.release
    if release is None or release.is_latest:
        return highest_metadata_version(unstable=config.unstable_feature_versions_enable)
    level = release.features.get(METADATA_VERSION, _LAST_OF_KAFKA_3)
    is_dynamic = config.controller_quorum_bootstrap_servers and not config.controller_quorum_voters
    return max(level, _LAST_OF_KAFKA_3) if is_dynamic else level


def open_observer_log(folder: str, *, files: Files, clock: Clock, config: BrokerConfig) -> ReplicatedLog:
    """Opens the metadata log of a broker-only node, which is a copy of the controllers'. A new log starts empty.

    Raises MetadataLost, OSError, CorruptCheckpoint, CorruptPartitionMetadata.
    """
    log = ReplicatedLog(_load(_ensure_directory(folder, files), files, clock, config), clock)
    try:
        log.start_following()
    except BaseException:
        log.close_files()
        raise
    return log


def _ensure_directory(folder: str, files: Files) -> str:
    """Returns the log's directory in `folder`, creating it if needed."""
    directory = os.path.join(folder, str(METADATA_PARTITION))
    if files.make_directory(directory):
        files.fsync_directory(folder)
    return directory


def _load(directory: str, files: Files, clock: Clock, config: BrokerConfig) -> UnifiedLog:
    snapshots = snapshot.find_snapshots(directory)
    log = load_log(
        directory=directory,
        topic_partition=METADATA_PARTITION,
        config=metadata_log_config(config),
        files=files,
        clock=clock,
        # As in Kafka, the metadata log is recovered at every start. Recovery begins at the newest snapshot, because the
        # log was synced up to there. damage/covered.py must agree with recovery on what it skips.
        was_clean=False,
        recovery_point=snapshots[-1].end_offset if snapshots else 0,
        log_start_offset=0,
        producer_id_expiration_ms=config.producer_id_expiration_ms,
    )
    if log.topic_id is None:
        write_partition_metadata(files, directory, METADATA_TOPIC_ID)
        log.topic_id = METADATA_TOPIC_ID
    return log


def metadata_log_config(config: BrokerConfig) -> TopicConfig:
    """Returns the log's config from metadata.log.segment.*. Retention is off: MetadataLog.trim() deletes segments."""
    topic = TopicConfig({"retention.ms": "-1", "retention.bytes": "-1"})
    # Assigned directly to bypass validation: the internal override may be below the minimum of segment.bytes.
    topic.segment_bytes = config.internal_metadata_log_segment_bytes or config.metadata_log_segment_bytes
    topic.segment_ms = config.metadata_log_segment_ms
    topic.max_message_bytes = config.internal_metadata_max_batch_size_in_bytes
    return topic
