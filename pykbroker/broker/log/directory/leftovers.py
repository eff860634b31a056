"""Cleans up files that this broker or Kafka left in an interrupted deletion, compaction or checkpoint (LogLoader)."""

import os
from collections.abc import Iterable

from pykbroker.broker.log.files import Files, LogFile
from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.segment import LogSegment
from pykbroker.isolation.kit import get_logger
from pykbroker.system.paths import native

logger = get_logger(__name__)
DIGITS = 20
SWAP = ".swap"
CLEANED = ".cleaned"
DELETED = ".deleted"
TEMPORARY = ".tmp"
LEFTOVER_SUFFIXES = (SWAP, CLEANED, DELETED, TEMPORARY)
# The suffix of metadata snapshots that are being deleted. The `raft` package removes these files, so this module must
# leave them.
RAFT_DELETED = ".checkpoint.deleted"
INDEXES = (".index", ".timeindex", ".txnindex")


def base_offset_of(name: str) -> int | None:
    """Returns the offset that a file name begins with, or None."""
    digits = name[:DIGITS]
    return int(digits) if len(digits) == DIGITS and digits.isdigit() else None


def last_cleaned(directory: str) -> int:
    """Returns the base offset of the last segment that an interrupted cleaning rewrote, or -1. Raises OSError."""
    names = (name for name in os.listdir(native(directory)) if name.endswith((CLEANED, SWAP)))
    return max((base_offset_of(name) or 0 for name in names), default=-1)


def tidy(files: Files, directory: str, config: LogConfig) -> list[str]:
    """Removes leftover files and orphaned indexes, and finishes an interrupted swap. Returns the remaining names.

    A .swap segment is complete and gets its final name, because the segments that it replaces may already be .deleted.
    But if a .cleaned file has the same or a lower base offset, the original segments still exist, and the .swap segment
    is removed. Raises OSError.
    """
    names = sorted(os.listdir(native(directory)))
    if any(name.endswith(LEFTOVER_SUFFIXES) and not name.endswith(RAFT_DELETED) for name in names):
        _remove_leftovers(files, directory, config, names)
        names = sorted(os.listdir(native(directory)))
    return _without_orphaned_indexes(files, directory, names)


def _remove_leftovers(files: Files, directory: str, config: LogConfig, names: list[str]) -> None:
    cleaned = [name for name in names if name.endswith(CLEANED)]
    begun = min((base_offset_of(name) or 0 for name in cleaned), default=None)
    swapped = [name for name in names if name.endswith(SWAP)]
    invalid = [name for name in swapped if begun is not None and (base_offset_of(name) or 0) >= begun]
    deleted = [name for name in names if name.endswith(DELETED) and not name.endswith(RAFT_DELETED)]
    temporary = [name for name in names if name.endswith(TEMPORARY)]
    harmless = [name for name in (*deleted, *temporary) if files.is_free(f"{directory}/{name}")]
    # The .cleaned files go last, because the invalid .swap files would look complete without them.
    _unlink(files, directory, [*harmless, *invalid, *cleaned])
    valid = sorted(set(swapped) - set(invalid))
    if valid:
        _finish_swap(files, directory, valid, config)


def _finish_swap(files: Files, directory: str, swapped: list[str], config: LogConfig) -> None:
    spans = [_span(files, directory, name, config) for name in swapped if name.endswith(".log" + SWAP)]
    if spans:
        first, end = min(span[0] for span in spans), max(span[1] for span in spans)
        replaced = [
            name
            for name in sorted(os.listdir(native(directory)))
            if not name.endswith(SWAP) and _is_within(name, first, end)
        ]
        _unlink(files, directory, replaced)
    for name in swapped:
        logger.warning("Finishing the interrupted replacement of %s/%s", directory, name.removesuffix(SWAP))
        files.rename(f"{directory}/{name}", f"{directory}/{name.removesuffix(SWAP)}")


def _span(files: Files, directory: str, name: str, config: LogConfig) -> tuple[int, int]:
    """Returns the base offset and the end offset (exclusive) of a .swap segment."""
    base_offset = base_offset_of(name) or 0
    path = f"{directory}/{name}"
    segment = LogSegment(files, directory, base_offset, config, 0, os.stat(native(path)).st_size)
    segment.use_file(LogFile(files, path))
    end = base_offset + 1  # an empty segment also replaces the indexes that have its name
    for batch in segment.batches(0):
        end = batch.last_offset + 1
    return base_offset, end


def _is_within(name: str, first: int, end: int) -> bool:
    offset = base_offset_of(name)
    return offset is not None and first <= offset < end


def _without_orphaned_indexes(files: Files, directory: str, names: list[str]) -> list[str]:
    known = set(names)
    orphans = [name for name in names if name.endswith(INDEXES) and f"{name[:DIGITS]}.log" not in known]
    _unlink(files, directory, orphans)
    return [name for name in names if name not in orphans]


def _unlink(files: Files, directory: str, names: Iterable[str]) -> None:
    for name in names:
        logger.info("Removing %s/%s, left by an interrupted operation", directory, name)
        files.unlink(f"{directory}/{name}")
