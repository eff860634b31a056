"""Repairs a damaged metadata log before it is opened. What a repair removes is set aside first."""

import os
from collections.abc import Iterable, Sequence

from pykbroker.broker.log.directory.saved_copies import NOTHING_LOST, CopyKind, save_copy
from pykbroker.broker.log.files import Files, sync_path
from pykbroker.broker.log.leader_epochs import FILE_NAME as LEADER_EPOCHS
from pykbroker.broker.log.recovery import segment_offsets
from pykbroker.broker.raft.damage.flaws import Flaw
from pykbroker.broker.raft.damage.lost_end import UNKNOWN, LostEnd
from pykbroker.broker.raft.damage.survey import Survey
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.replicated_log import MetadataLost
from pykbroker.isolation.kit import get_logger
from pykbroker.system.paths import native
from pykbroker.system.terminal import for_shell

LOG = get_logger("pykbroker.raft")
_OF_SEGMENT = (".log", ".index", ".timeindex", ".txnindex")


def prepare(
    directory: str, files: Files, log_dirs: Sequence[str], *, voter_id: int | None, has_other_voters: bool
) -> None:
    """Leaves a log that recovery can open without losing a committed record for good. An observer has no `voter_id`.

    Raises MetadataLost, without changing a file, if no other node can heal the log. Raises QuorumStateError, OSError.
    """
    state = None if voter_id is None else quorum_state.read(directory)
    for skips_covered in (True, False):
        survey = Survey(directory, files, skips_covered=skips_covered)
        loss = survey.loss(log_dirs, is_synced=voter_id is not None)
        wrong_epoch = survey.epoch_flaw(state.leader_epoch if state is not None else None)
        if not survey.is_partial or not (loss or wrong_epoch or survey.flaws or survey.covered or survey.is_restored()):
            break
    voters = survey.voters()
    if voter_id is not None and (not has_other_voters or voters == {voter_id}):
        if loss is not None:
            raise MetadataLost(_refusal(survey, loss, log_dirs, has_peers=bool(voters - {voter_id})))
        if (lost := LostEnd(directory, files)).position > (0, 0):
            raise MetadataLost(lost.advice())
        if survey.wrong_epoch is not None:  # the records are whole, and this node compares its epochs with no other
            LOG.warning("%s. Other nodes may be unable to fetch the log", survey.wrong_epoch)
    elif found := [flaw for flaw in (loss, wrong_epoch) if flaw is not None]:
        if voter_id is not None:
            # The end is known only if the log continues soundly after the damage.
            is_known = wrong_epoch is None and survey.flaws and survey.end >= survey.synced_end(is_clean=True)
            is_known = is_known and all(flaw.next_offset is not None for flaw in survey.flaws)
            LostEnd(directory, files).extend((survey.epoch, survey.end) if is_known else UNKNOWN)
        first = min(found, key=lambda flaw: flaw.offset)
        LOG.error("%s. The log is saved in %s, and is fetched again from the leader", first, cut(survey, first, files))
        survey = Survey(directory, files)
    if survey.is_restored():
        LOG.warning(
            "%s has files of a later run, as if a backup was unpacked over it. The directory may mix old and new data. "
            "To get exactly the backup, unpack it into an empty directory",
            directory,
        )
    if survey.covered or survey.bad_snapshots:
        LOG.warning("%s", drop_redundant(survey, files))
    # Recovery writes a producer snapshot at the log's end, which the next survey takes as proof of a sync.
    for base in segment_offsets(os.listdir(native(directory))):
        sync_path(files, survey.path_of(base))
    files.fsync_directory(directory)


def _refusal(survey: Survey, loss: Flaw, log_dirs: Sequence[str], *, has_peers: bool) -> str:
    causes = "; ".join(map(str, [*survey.bad_snapshots, loss]))
    if has_peers:
        return (
            f"{causes}. Nothing was changed. Add the other controllers to this node's quorum settings, so that it can "
            "fetch the metadata log from them"
        )
    folders = " ".join(map(for_shell, dict.fromkeys([os.path.dirname(survey.directory), *log_dirs])))
    return (
        f"{causes}. This node is the only controller, so it does not start, and has changed nothing. Restore "
        f"{survey.directory} from a current backup, or run `pykbroker check-dir --repair {folders}`. That corrects a "
        f"flipped bit without loss. For other damage it drops the metadata from offset {max(loss.offset, survey.base)} "
        "on, and the next start renames the partitions of the dropped topics to *-stray. If you have unpacked a backup "
        "over this directory, unpack it into an empty one instead"
    )


def cut(survey: Survey, flaw: Flaw, files: Files) -> str:
    """Sets the log aside, truncates it at `flaw`, and returns the copy's path. Raises OSError."""
    copy = _save(survey, flaw, files, f"{flaw}.", CopyKind.LOSS)
    end = max(flaw.offset, survey.base)
    kept = [base for base in survey.segments if survey.path_of(base) <= flaw.path] if end > survey.base else []
    _remove(survey, files, _files_of(survey, reversed(survey.segments[len(kept) :])))
    if kept:
        files.write_atomically(flaw.path, files.read_bytes(flaw.path)[: flaw.position])
    else:
        files.write_atomically(survey.path_of(end), b"")
    # These files prove the loss, so they are removed last. Recovery rebuilds the epochs.
    proofs = [name for name in survey.names if name.endswith(".snapshot") or name == LEADER_EPOCHS]
    _remove(survey, files, [*proofs, *(os.path.basename(bad.path) for bad in survey.bad_snapshots)])
    return copy


def drop_redundant(survey: Survey, files: Files) -> str:
    """Removes damaged snapshots whose records the log has, and damaged batches whose records a snapshot has.

    Returns a sentence that reports this. Raises OSError.
    """
    flaw = [*survey.bad_snapshots, *survey.covered][0]
    copy = _save(survey, flaw, files, f"{flaw}. {NOTHING_LOST}", CopyKind.BACKUP)
    _remove(survey, files, [os.path.basename(bad.path) for bad in survey.bad_snapshots])
    if survey.covered:
        if survey.base not in survey.segments:
            segment, position = survey.base_at or (None, 0)
            rest = b"" if segment is None else files.read_bytes(survey.path_of(segment))[position:]
            files.write_atomically(survey.path_of(survey.base), rest)
        _remove(survey, files, _files_of(survey, (base for base in survey.segments if base < survey.base)))
    return f"{flaw}. No metadata is lost. The damaged files are saved in {copy}"


def _save(survey: Survey, flaw: Flaw, files: Files, reason: str, kind: CopyKind) -> str:
    names = [name for name in survey.names if name.endswith((".log", ".checkpoint"))]
    members = ((name, [files.read_bytes(os.path.join(survey.directory, name))]) for name in names)
    return save_copy(files, survey.directory, flaw.offset, members, reason, kind)


def _files_of(survey: Survey, segments: Iterable[int]) -> list[str]:
    return [name for base in segments for suffix in _OF_SEGMENT if (name := f"{base:020}{suffix}") in survey.names]


def _remove(survey: Survey, files: Files, names: Iterable[str]) -> None:
    for path in (os.path.join(survey.directory, name) for name in names):
        if os.path.exists(native(path)):
            files.unlink(path)
    files.fsync_directory(survey.directory)
