"""Faults that `--mutant NAME` puts into the engine, by editing the source of functions in memory."""

import inspect
import textwrap
from pkgutil import resolve_name
from typing import NamedTuple


class Edit(NamedTuple):
    function: str  # below the package pykbroker
    fixed: str
    faulty: str = ""


# Faults that the engine has had.
PAST_FAULTS = {
    "removed-replica-stays-eligible": [
        Edit("broker.controller.election.leader_election:_target", "candidates.intersection_update(", "(")
    ],
    "verification-outlives-leadership": [
        Edit("broker.replica.partition:Partition.apply", "abandon(self.verifications)", "pass")
    ],
    "marker-ends-next-verification": [
        Edit(
            "broker.replica.transaction.verifications:end_verification",
            " and not (verification.bumps_epochs and verification.epoch == marker_epoch)",
        )
    ],
    "unflushed-records-are-published": [
        Edit("broker.replica.partition:Partition.on_flushed", ", self.log.recovery_point")
    ],
    "overdue-flush-is-skipped": [
        Edit("broker.node.broker:Broker._load_logs", "await flush_overdue(", "("),
        Edit("broker.log.recovery:load_log", "log.flush()", "pass"),
    ],
    "directories-are-reported-late": [
        Edit(
            "broker.node.broker:Broker._run_broker",
            'await data.start(directories.run, name="log directories")\n'
            "            await self._live(lifecycle.unfence)",
            "await self._live(lifecycle.unfence)\n            data.start_soon(directories.run)",
        )
    ],
    "cleaning-precedes-checkpoint": [
        Edit(
            "broker.log.cleaner.cleaner_loop:CleanerLoop._try_to_clean",
            "await write_checkpoint(self.logs, checkpoints.RECOVERY_POINT)",
        )
    ],
    "shorter-log-is-elected": [
        Edit(
            "broker.controller.election.longest_log.election:LongestLogElections.postpones",
            "not self._is_doubtful(image, partition, rules, election)",
            "True",
        )
    ],
    "empty-replica-is-accepted": [
        Edit("broker.controller.directory_control:assign_replicas", "_is_empty(image, partition, broker_id)", "False")
    ],
    "deleted-records-return": [Edit("broker.handlers.broker.delete_records:handle", "await save(broker, response)")],
    "recovery-continues-after-a-hole": [
        Edit("broker.log.recovery:Recovery._cut", "lost_records.is_hole(segments)", "False")
    ],
    "deposed-coordinator-commits": [
        Edit(
            "broker.coordinator.context:CoordinatorContext._on_high_watermark",
            "not self._writer.leads(self.tp)",
            "False",
        )
    ],
    "coordinator-trusts-its-whole-log": [
        Edit(
            "broker.coordinator.transaction.transaction_shard:TransactionShard.on_loaded",
            "self._inherited = {",
            "self.timeline.commit(self.timeline.offset); self._inherited = {",
        )
    ],
    "min-isr-change-clears-elr": [
        Edit("broker.controller.configuration_control:_clear_elr", "cleared += _restore_elr(", "(")
    ],
    "reassignment-awaits-removed-replica": [
        Edit(
            "broker.controller.election.leader_election:completed",
            "replica in adding if replica not in removing",
            "replica in adding",
        )
    ],
    "late-retry-blocks-next-batch": [
        Edit(
            "broker.replica.transaction.verifications:check_first_sequence",
            " and not _follows_last_batch(entry, header)",
        )
    ],
    "returning-records-lack-epochs": [Edit("broker.log.recovery:_restore_first_epochs", "leader_epochs.prepend(", "(")],
    "former-follower-acknowledges": [
        Edit("broker.replica.partition:Partition.has_led_since", " and self.leader_since <= leader_epoch")
    ],
    "cleaner-offset-outlives-its-log": [
        Edit(
            "broker.log.directory.offset_checkpoints:OffsetCheckpoints.lists_removed_cleaner_offset",
            "bool(",
            "bool(False and ",
        )
    ],
    "moved-snapshots-are-not-synced": [
        Edit("broker.log.directory.log_copy:copy_file", "files.fsync(", 'target.endswith(".snapshot") or files.fsync(')
    ],
    "time-index-stays-stale": [Edit("broker.log.segment:LogSegment.flush_indexes", " or self._has_older_time_entry")],
    "recovered-aborts-are-not-synced": [
        Edit("broker.log.recovery:Recovery._recover_unflushed", "segment.transaction_index.flush()", "pass")
    ],
    "deposed-coordinator-rejects": [
        Edit(
            "broker.coordinator.transaction.service:TransactionCoordinatorService._confirm_leadership",
            "self._elsewhere.is_replicated(tp)",
            "False",
        )
    ],
}
# Rules of replication that Kafka has needed.
BROKEN_RULES = {
    "no-truncation-at-a-diverging-epoch": [  # KIP-101
        Edit(
            "broker.replica.fetcher.follower:Follower._truncate_diverging",
            "log = self.partition.log",
            "self.last_fetched_epoch = epoch; return",
        )
    ],
    "truncation-to-the-high-watermark": [  # KIP-101
        Edit(
            "broker.replica.fetcher.fetcher_manager:ReplicaFetcherManager.add",
            "self.remove([partition])",
            "self.remove([partition]); partition.log.truncate_to(partition.log.high_watermark)",
        )
    ],
    "truncation-leaves-a-record": [
        Edit(
            "broker.log.unified_log:UnifiedLog.truncate_to",
            "if offset >= self.log",
            "if (offset := offset + 1) >= self.log",
        )
    ],
    "commit-below-min-isr": [  # KIP-966
        Edit("broker.replica.isr:InSyncReplicas.is_under_min", "return ", "return False and ")
    ],
    "followers-forget-producers": [
        Edit("broker.log.producer.state:ProducerStateManager.replay", "not header.has_producer_id", "True")
    ],
}
MUTANTS = PAST_FAULTS | BROKEN_RULES


def faulty_code(edit: Edit) -> tuple[object, object]:
    """Returns the function and its faulty code. Raises LookupError if the source no longer has the fix's text."""
    function = inspect.unwrap(resolve_name(f"pykbroker.{edit.function}"))
    source = textwrap.dedent(inspect.getsource(function))
    if source.count(edit.fixed) != 1:
        raise LookupError(f"{edit.function} does not contain {edit.fixed!r} exactly once")
    defined = {}
    exec(source.replace(edit.fixed, edit.faulty), function.__globals__, defined)
    return function, inspect.unwrap(defined[function.__name__]).__code__


def apply(name: str) -> None:
    for edit in MUTANTS[name]:
        function, function.__code__ = faulty_code(edit)
