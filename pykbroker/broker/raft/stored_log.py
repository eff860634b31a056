"""Reads a few facts from the files of a metadata log. Opening the log instead would recover it, and so change files."""

import os
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pykbroker.broker.raft import control
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records
from pykbroker.system.paths import native


class Summary(NamedTuple):
    """`has_voters` is true if the log names its voters, as that of a dynamic quorum does."""

    end_offset: int
    has_voters: bool


def summarize(directory: str) -> Summary:
    """Raises OSError."""
    end_offset, has_voters = 0, False
    for each in snapshot.find_snapshots(directory):
        end_offset = max(end_offset, each.end_offset)
        with suppress(KafkaError, MalformedFrame):  # the node reports damage when it opens the log
            has_voters |= snapshot.read_quorum(os.path.join(directory, each.file_name)).voters is not None
    for segment in Path(native(directory)).glob("*.log"):
        data = segment.read_bytes()
        with suppress(KafkaError, MalformedFrame):  # a crash may leave a damaged tail, which recovery truncates
            for header, position in iterate_batches(data):
                end_offset = max(end_offset, header.next_offset)
                if header.is_control:
                    kinds = (control.control_type(record.key) for record in iterate_records(data, position))
                    has_voters |= control.KRAFT_VOTERS in kinds
    return Summary(end_offset, has_voters)
