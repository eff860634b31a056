"""The work of `pykbroker check-dir --repair` on a stopped node: corrects flipped bits, and cuts the metadata log."""

import os
from collections.abc import Iterator, Sequence

from pykbroker.broker.log.directory.log_dir import parse_partition_directory, remove_clean_shutdown
from pykbroker.broker.log.directory.saved_copies import NOTHING_LOST, CopyKind, save_copy
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.batches import BadBytes, ByteFile, scan
from pykbroker.broker.log.inspection.copy_content import bit_in
from pykbroker.broker.log.recovery import segment_offsets
from pykbroker.broker.log.segment import segment_path
from pykbroker.broker.raft.damage.flaws import Flaw, walk
from pykbroker.broker.raft.damage.lost_end import UNKNOWN, LostEnd
from pykbroker.broker.raft.damage.repair import cut, drop_redundant
from pykbroker.broker.raft.damage.survey import Survey
from pykbroker.broker.raft.opening import METADATA_PARTITION
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.system.paths import native


def repair_directories(paths: Sequence[str], files: Files) -> Iterator[str]:
    """Repairs what it can, and yields a sentence for each change. Raises OSError."""
    for folder in paths:
        for name in sorted(os.listdir(native(folder))):
            directory, partition = os.path.join(folder, name), parse_partition_directory(name)
            if partition == METADATA_PARTITION:
                yield from _repair_metadata(directory, paths, files)
            elif partition is not None and os.path.isdir(native(directory)):
                for base in segment_offsets(os.listdir(native(directory))):
                    path = segment_path(directory, base, ".log")
                    yield from _correct(path, base, list(_bits_of_segment(path, base)), files)


def _repair_metadata(directory: str, log_dirs: Sequence[str], files: Files) -> Iterator[str]:
    starts = {each.file_name: 0 for each in snapshot.find_snapshots(directory)}
    starts |= {f"{base:020}.log": base for base in segment_offsets(os.listdir(native(directory)))}
    for name, offset in starts.items():
        path = os.path.join(directory, name)
        flaws = (each for each in walk(path, files.read_bytes(path), offset) if isinstance(each, Flaw))
        yield from _correct(path, offset, [flaw.bit for flaw in flaws if flaw.bit is not None], files)
    survey = Survey(directory, files)
    if (loss := survey.loss(log_dirs)) is not None:
        if len(survey.voters()) > 1:
            LostEnd(directory, files).extend(UNKNOWN)
        copy = cut(survey, loss, files)
        for folder in log_dirs:  # the other files no longer match the metadata, so the next start has to recover them
            remove_clean_shutdown(files, folder)
        yield f"{loss}. Dropped the metadata from offset {max(loss.offset, survey.base)} on. The old log is in {copy}"
    elif survey.covered:  # a start does not read that part of the log
        yield drop_redundant(survey, files)


def _bits_of_segment(path: str, base_offset: int) -> Iterator[tuple[int, int]]:
    """Yields the flipped bits of a topic's segment. Offsets stay as they are, because compaction leaves gaps."""
    with ByteFile(path) as file:
        for bad in scan(file, base_offset):
            if isinstance(bad, BadBytes) and (bit := bit_in(file, bad)):
                yield bit


def _correct(path: str, offset: int, bits: list[tuple[int, int]], files: Files) -> Iterator[str]:
    if not bits:
        return
    directory, name = os.path.split(path)
    data, modified = bytearray(files.read_bytes(path)), os.stat(native(path)).st_mtime_ns
    reason = f"check-dir has corrected a bit of {name}. {NOTHING_LOST}"
    copy = save_copy(files, directory, offset, [(name, [bytes(data)])], reason, CopyKind.BACKUP)
    for position, mask in bits:
        data[position] ^= mask
    files.write_atomically(path, bytes(data))
    files.set_modified(path, modified)  # retention and compaction depend on it
    for position, _ in bits:
        yield f"{path}: corrected a flipped bit in byte {position}. The old file is in {copy}"
