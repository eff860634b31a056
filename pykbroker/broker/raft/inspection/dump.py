"""Dumps any file of a data directory as rows. (DumpLogSegments, plus files that kafka-dump-log cannot read)"""

from collections.abc import Iterator

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.dump_batches import dump_batches
from pykbroker.broker.log.inspection.dump_files import dump_file
from pykbroker.broker.log.inspection.kinds import Kind, Recognised
from pykbroker.broker.log.inspection.output_line import DumpOptions, Row, damage
from pykbroker.broker.log.inspection.text_files import FlawedFile
from pykbroker.broker.raft.inspection.quorum_file import read_quorum_state


def dump(path: str, recognised: Recognised, options: DumpOptions) -> Iterator[Row]:
    """Raises OSError."""
    kind, base_offset, records = recognised
    if kind in (Kind.SEGMENT, Kind.METADATA_SNAPSHOT):
        is_snapshot = kind is Kind.METADATA_SNAPSHOT  # a snapshot's offsets start at 0, regardless of its name
        yield from dump_batches(path, 0 if is_snapshot else base_offset, records, options)
    elif kind is Kind.QUORUM_STATE:
        yield from _quorum_state(Files().read_bytes(path))
    else:
        yield from dump_file(kind, Files().read_bytes(path), base_offset, options)


def _quorum_state(data: bytes) -> Iterator[Row]:
    try:
        yield {"row": "file", **read_quorum_state(data)}
    except FlawedFile as error:
        yield damage(*error.flaw)
