"""Checks that a leader's log continues this node's committed metadata. Kafka has no such check.

Raft compares logs by epoch and offset alone. Empty nodes that begin a second log under the same cluster id use the same
epochs and offsets again. A follower therefore fetches one of its committed batches from the leader, and compares them.
If either log has that batch only in a snapshot, it compares the first batch that both logs have. If there is none, it
saves its metadata and replaces it with the leader's snapshot. node/saved_metadata.py decides whether the copy is kept.
A node that has only a snapshot compares that snapshot's time, and if it differs, its ids (id_search.py).
"""

import os
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.log.directory.saved_copies import CopyKind, SavedCopy, save_copy
from pykbroker.broker.log.directory.stored_partitions import partitions_with_records
from pykbroker.broker.raft.control import voters_of_leader
from pykbroker.broker.raft.formatting import METADATA_DIRECTORY
from pykbroker.broker.raft.quorum.voter_set import as_initial_controllers
from pykbroker.broker.raft.replicated_log import MetadataLost, ReplicatedLog
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.record.batch import BatchHeader, iterate_batches, parse_header

if TYPE_CHECKING:
    from pykbroker.broker.raft.quorum.id_search import IdSearch, SnapshotScan
    from pykbroker.protocol.messages.fetch import PartitionData

LOG = get_logger("pykbroker.raft")
_READ_BYTES = 2**20
# The reason that is stored in a copy of the metadata.
PRECAUTION = "This node followed a leader whose metadata log could not be shown to continue its own."
_AFTER_RESTORE = (
    "If one node was restored from an old backup, stop all nodes. Move that node's data directories away, and on each "
    "node that has run with it move __cluster_metadata-0 away. Then start all nodes, the restored one last. What "
    "clients have written since the restore may be lost."
)


def is_precaution(copy: SavedCopy) -> bool:
    """Returns whether OriginCheck has written the copy, and it is still in the metadata log's directory."""
    return copy.kind is CopyKind.PRECAUTION and os.path.basename(os.path.dirname(copy.path)) == METADATA_DIRECTORY


class SplitCluster(MetadataLost):
    """Two metadata logs have one cluster id."""


class Advice:
    """Explains how to recover from lost metadata. tests/broker/node/test_recoveries.py follows each of these texts."""

    def __init__(
        self,
        log: ReplicatedLog,
        node_id: int,
        cluster_id: str,
        static_voters: Collection[int],
        former_voters: Collection[int] = (),
    ) -> None:
        """`former_voters` are those in the file quorum-state."""
        self.former_voters = former_voters
        self._log = log
        self._node_id = node_id
        self._cluster_id = cluster_id
        self._static_voters = static_voters

    def voters(self) -> list[int]:
        """Returns the voters' ids. A broker that has only bootstrap servers may know none of a static quorum."""
        epoch, change = self._log.leader_change
        return sorted(
            self._log.quorum.voter_set or self._static_voters or (voters_of_leader(change) if epoch >= 0 else ())
        )

    def explain(self, error: Exception) -> Exception:
        """Returns an error of the same type that also says how to recover."""
        has_one_voter = len(self.voters()) == 1
        parts = [f"{error}. This node stops and keeps its data."]
        if isinstance(error, SplitCluster):
            parts.append(self.after_empty_start())
        elif self._node_id not in self.voters():
            parts.append(self.restore_controllers())
        if not has_one_voter:
            parts.append(_AFTER_RESTORE)
        parts.append(
            "Only if you want to lose every topic that the leader lacks, move "
            f"{self._log.directory} away instead, and start this node."
        )
        return type(error)(" ".join(parts))

    def after_empty_start(self) -> str:
        """Returns what to do about controllers that have started with empty directories."""
        voters, recorded = self.voters(), self._log.quorum.voter_set
        parts = []
        if len(voters) != 1:
            parts.append(
                "Controllers that start with empty directories while the others are down begin a second metadata log. "
                "To recover, stop the nodes that started empty and move their data directories away. Then start the "
                "other nodes, and the emptied ones last."
            )
        if len(recorded) > 1:
            parts.append(
                "If half of the voters or more were emptied, first give each of them a metadata.log.dir of its own, "
                f"and run `pykbroker format` with --cluster-id={self._cluster_id} --initial-controllers "
                f"{as_initial_controllers(recorded)}."
            )
        if self._node_id not in voters:
            parts.append(self.restore_controllers())
        return " ".join(parts)

    def restore_controllers(self) -> str:
        """Returns the steps that make a broker's copy of the metadata log that of the controllers."""
        log, voters = self._log, self.voters()
        recorded = log.quorum.voter_set
        identities = " or ".join(
            f"node.id={number}" + (f" and directory.id={recorded[number].directory_id}" if recorded else "")
            for number in voters
        )
        cause, target = (
            ("the controller has lost its data or has older data", "the controller")
            if len(voters) == 1
            else ("no voter has its data any more", "each voter")
        )
        # The directory id of a voter would otherwise also vouch for its lost partitions.
        combined = (
            " A controller that is also a broker needs a metadata.log.dir of its own for this." if recorded else ""
        )
        identities = identities or "node.id= with the controller's id"
        # A controller rejects the file of another quorum, such as that of a single node or the ZooKeeper stand-in.
        is_foreign = not recorded and set(self.former_voters) - set(voters)
        files = "all files except quorum-state" if is_foreign else "quorum-state and all other files"
        return (
            f"If {cause}, restore it from a broker: (1) Stop all nodes. (2) Choose the broker whose metadata ends at "
            f"the highest offset. Each prints it here, and this node's ends at {log.end_offset}. (3) Move the data "
            f"directories of {target} away. If it is also a broker and has never lost them, move only its "
            "__cluster_metadata-0 away, so that it keeps its partitions, and skip step 5. (4) Copy that broker's "
            f"__cluster_metadata-0 (here {log.directory}), with {files}, into the new metadata directory of {target}: "
            f"its metadata.log.dir, or else the first of its log.dirs.{combined} (5) Next to the copy, write a file "
            f"meta.properties with the lines version=1, cluster.id={self._cluster_id}, {identities}. "
            "If CLUSTER_ID is set, it must be that cluster id. (6) On each broker that has joined the present "
            f"controller, move __cluster_metadata-0 away. Start {target}, and then the brokers."
        )


class Probe(NamedTuple):
    """A Fetch without a replica id, which acknowledges nothing. Its last fetched epoch is by default the leader's."""

    offset: int
    last_fetched_epoch: int | None = None


class OriginCheck:
    """Decides when a follower sends a probe, and judges the response.

    `has_new_copy` is set when it saves the metadata. While `scan` is set, the follower must download that snapshot
    instead of sending a probe, and then call on_snapshot_scanned().
    """

    def __init__(self, log: ReplicatedLog, log_dirs: Sequence[str]) -> None:
        self._log = log
        self._log_dirs = log_dirs
        self._saved_end = 0  # the committed offset at the last copy, while the log has not been replaced
        self.has_new_copy = False
        self.repeat()

    def repeat(self) -> None:
        """Requires a new probe, because the next response may come from another process."""
        self._is_due, self._is_postponed = self._log.end_offset > 0, False
        self._later_probe: Probe | None = None
        self._leader_snapshot: SnapshotId | None = None
        self._search: IdSearch | None = None
        self.scan: SnapshotScan | None = None

    @property
    def is_searching(self) -> bool:
        """Whether this node reads the leader's metadata to find its own ids, which can take many requests."""
        return self._search is not None

    def due_probe(self) -> Probe | None:
        return self._probe() if self._is_due and self.scan is None else None

    def _probe(self) -> Probe:
        return self._later_probe or Probe(self._committed_offset())

    def _committed_offset(self) -> int:
        return max(self._log.known_commit()[0] - 1, 0)

    def on_probe(self, entry: PartitionData) -> SnapshotId | None:
        """Returns the leader's snapshot if it must replace this node's log. Raises SplitCluster, OSError."""
        if self._search is not None:
            return self._continue_search(self._search, entry)
        self._is_due = False
        if entry.snapshot_id.end_offset >= 0:
            return self._on_snapshot(entry)
        theirs = parse_header(entry.records, 0) if entry.records else None
        if theirs is None and entry.high_watermark < 0 and entry.diverging_epoch.end_offset < 0:
            # A leader may return no records before its first commit, for which it needs this node's fetch.
            self._is_postponed = True
        elif self._probe().offset > self._committed_offset():
            return self._compare_later_batch(theirs, entry)
        else:
            self._compare_committed_batch(theirs, entry)
        return None

    def on_snapshot_installed(self) -> None:
        self._saved_end = 0

    def _compare_committed_batch(self, theirs: BatchHeader | None, entry: PartitionData) -> None:
        self._leader_snapshot = None
        if theirs is None:
            raise self._error(entry)
        if (own := self._log.header_at(self._committed_offset())) is None:
            self._compare_own_snapshot(theirs, entry)
        elif own != theirs:
            # A batch that is not committed may have been replaced, but only in another epoch.
            if self._log.known_commit()[0] or own.partition_leader_epoch == theirs.partition_leader_epoch:
                raise self._error(entry)
            # The logs differ from their first batch on. Equal epochs later on would hide that from a fetch.
            self._log.truncate(0, 0)
            LOG.info("Emptied the metadata log, which has nothing committed and begins unlike the leader's")

    def _compare_own_snapshot(self, theirs: BatchHeader, entry: PartitionData) -> None:
        """Compares the time of the snapshot's last batch. Releases up to 0.8.1 could store that of a later batch."""
        end, epoch = self._log.known_commit()
        timestamp = snapshot.read_timestamp(self._log.snapshot_path(self._log.snapshots()[-1]))
        if theirs.partition_leader_epoch != epoch or 0 < timestamp < theirs.max_timestamp:
            raise self._error(entry)
        if all(header.max_timestamp != timestamp for header, _ in iterate_batches(entry.records or b"")):
            self._probe_again(Probe(end))
            if not self._is_due:
                self._start_search(entry)

    def _compare_later_batch(self, theirs: BatchHeader | None, entry: PartitionData) -> SnapshotId | None:
        if (own := self._log.header_at(self._probe().offset)) == theirs:
            return None
        if own and theirs and own.partition_leader_epoch == theirs.partition_leader_epoch:
            raise self._error(entry)
        if self._leader_snapshot is None:
            self._start_search(entry)
            return None
        return self._replace_by(self._leader_snapshot)  # a batch that the leader lacks is not committed

    def _start_search(self, entry: PartitionData) -> None:
        from pykbroker.broker.raft.quorum.id_search import IdSearch

        self._search = IdSearch(self._log.snapshot_path(self._log.snapshots()[-1]))
        # A leader responds to offset 0 with its newest snapshot. The record at that offset has no id.
        self._is_due, self._later_probe = True, Probe(0 if entry.log_start_offset > 0 else 1)

    def _continue_search(self, search: IdSearch, entry: PartitionData) -> SnapshotId | None:
        from pykbroker.broker.raft.quorum.id_search import SnapshotScan

        theirs, end = SnapshotId(entry.snapshot_id.end_offset, entry.snapshot_id.epoch), self._log.known_commit()[0]
        if theirs.end_offset > end:  # it may lack ids that were removed since
            self._is_due, self._search = False, None
            return self._replace_by(theirs)
        if self._probe() == Probe(theirs.end_offset):
            self._later_probe = Probe(theirs.end_offset, theirs.epoch)  # for Kafka, as in _on_snapshot()
        elif theirs.end_offset >= 0:
            self.scan = SnapshotScan(search, theirs)
        elif offset := search.scan(entry.records or b""):
            self._search_from(offset, entry.current_leader.leader_id)
        else:
            self.repeat()
        return None

    def on_snapshot_scanned(self, leader_id: int) -> None:
        """Raises SplitCluster."""
        assert self.scan is not None
        offset, self.scan = self.scan.snapshot_id.end_offset, None
        self._search_from(offset, leader_id)

    def _search_from(self, offset: int, leader_id: int) -> None:
        assert self._search is not None
        if not self._search.missing:
            self._is_due, self._search = False, None
        elif offset < self._log.known_commit()[0]:
            self._later_probe = Probe(offset)
        else:
            self.repeat()
            raise _other_origin(leader_id, "topics, ACLs or registrations that are in this node's snapshot")

    def _on_snapshot(self, entry: PartitionData) -> SnapshotId | None:
        """Looks for a batch that both logs have, because nothing in a snapshot proves that it continues this log."""
        theirs = self._leader_snapshot = SnapshotId(entry.snapshot_id.end_offset, entry.snapshot_id.epoch)
        end, epoch = self._log.known_commit()
        if theirs.end_offset >= end and theirs.epoch < epoch:  # epochs never fall within a log
            raise self._error(entry)
        if (probe := self._probe()) == Probe(theirs.end_offset):
            # Kafka serves its log start offset only after the epoch of the snapshot that ends there.
            self._probe_again(Probe(probe.offset, theirs.epoch))
        else:
            self._probe_again(Probe(max(probe.offset + 1, entry.log_start_offset)))
        return None if self._is_due else self._replace_by(theirs)

    def _probe_again(self, probe: Probe) -> None:
        if probe.offset < self._log.end_offset:
            self._is_due, self._later_probe = True, probe

    def _replace_by(self, theirs: SnapshotId) -> SnapshotId:
        """Returns the leader's snapshot, after saving this node's metadata."""
        if (end := self._log.known_commit()[0]) > self._saved_end:
            self._save(f"The leader has offset {self._committed_offset()} only in a snapshot")
            self._saved_end = end
        return theirs

    def _save(self, cause: str) -> None:
        log = self._log
        path = save_copy(log.files, log.directory, log.end_offset, _members(log), PRECAUTION, CopyKind.PRECAUTION)
        self.has_new_copy = True
        LOG.info("%s, so this node keeps its own metadata in %s until it has the leader's", cause, path)

    def admits(self, entry: PartitionData, *, is_broker: bool) -> bool:
        """Returns whether the response to an ordinary fetch may be applied. Raises MetadataLost, OSError."""
        if 0 <= entry.diverging_epoch.end_offset < self._log.known_commit()[0]:
            raise self._error(entry)
        if entry.diverging_epoch.epoch >= 0 and entry.diverging_epoch.end_offset >= 0:
            self._check_truncation(self._log.divergence(entry.diverging_epoch.epoch, entry.diverging_epoch.end_offset))
            if is_broker:  # our controllers send a broker only committed records
                self._save("The leader lacks the last records of this node's metadata log")
        if self._is_postponed and entry.high_watermark >= 0:
            self.repeat()
        return not self._is_due

    def _check_truncation(self, offset: int) -> None:
        """Keeps the metadata of partitions that have records here. Brokers create only committed partitions."""
        tail = self._log.records_from(max(offset, self._log.high_watermark), PartitionRecord.API_KEY)
        created = {(record.topic_id, record.partition_id) for record in tail if isinstance(record, PartitionRecord)}
        for stored in partitions_with_records(self._log_dirs if created else ()):
            if (stored.topic_id, stored.partition) in created:
                raise MetadataLost(
                    f"The controllers have lost committed metadata: they lack the partition in {stored.path}, "
                    "which has records"
                )

    def _error(self, entry: PartitionData) -> SplitCluster:
        return _other_origin(entry.current_leader.leader_id, f"this node's record at offset {self._probe().offset}")


def _other_origin(leader_id: int, missing: str) -> SplitCluster:
    return SplitCluster(
        f"The metadata log of the leader, node {leader_id}, has another origin than this node's: it lacks {missing}"
    )


def _members(log: ReplicatedLog) -> Iterator[tuple[str, Iterator[bytes]]]:
    """Yields the name and the content of the newest snapshot, and of a segment with the batches after it."""
    offset = log.start_offset
    if (newest := log.latest_snapshot()) is not None:
        yield newest.file_name, iter([log.files.read_bytes(log.snapshot_path(newest))])
        offset = newest.end_offset
    yield f"{offset:020}.log", _batches_from(log, offset)


def _batches_from(log: ReplicatedLog, offset: int) -> Iterator[bytes]:
    while data := log.read_uncommitted(offset, _READ_BYTES):
        end = 0
        for header, at in iterate_batches(data):
            offset, end = header.next_offset, at + header.size_in_bytes
        yield data[:end]
