"""Replaces segments with their cleaned versions, so that a crash leaves either all old or all new ones.

The new files are renamed from .cleaned to .swap, which marks them complete. Then the old files become .deleted, and the
new ones get their final names. If this is interrupted, the next startup finishes it (`leftovers.tidy`), and so would
Kafka. (LocalLog.replaceSegments)
"""

from collections.abc import Sequence

from pykbroker.broker.log.cleaner.cleaned_segment import SUFFIXES, CleanedSegment
from pykbroker.broker.log.directory.leftovers import CLEANED, SWAP
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.held_files import waiting_for_held_files
from pykbroker.broker.log.segment import LogSegment, segment_path
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.isolation.unpatched import exists
from pykbroker.system.paths import native


@waiting_for_held_files()
def swap_in(log: UnifiedLog, cleaned: Sequence[CleanedSegment], old: Sequence[LogSegment]) -> list[str]:
    """Replaces the segments `old` with `cleaned`, both in offset order. Raises OSError.

    Returns the .deleted files, which may be removed once the log's directory is synced.
    """
    # Rename the last segment first. After a crash, recovery discards the .swap files at or after the first .cleaned
    # file, so it discards all of them unless every rename was done.
    for segment in reversed(cleaned):
        _rename(log.files, segment, CLEANED, SWAP)
    deleted = [path for segment in old for path in segment.mark_deleted()]
    for segment in cleaned:
        _rename(log.files, segment, SWAP, "")
    now_ms = log.clock.wall_ms()
    new = [
        LogSegment(log.files, log.directory, cleaned_segment.base_offset, log.config, now_ms, cleaned_segment.size)
        for cleaned_segment in cleaned
    ]
    log.replace_segments(new, old)
    return deleted


def _rename(files: Files, segment: CleanedSegment, before: str, after: str) -> None:
    for suffix in SUFFIXES:
        name = segment_path(segment.directory, segment.base_offset, suffix)
        # A .txnindex file exists only if it has entries.
        if suffix != ".txnindex" or exists(native(name + before)):
            files.rename(name + before, name + after)
