"""Checks the options with which a records file is read. It imports no reader, so that a start stays fast."""

from pykbroker.project.model import RecordsFile
from pykbroker.serde.options import PROJECT, ReadOptions


def read_options(file: RecordsFile) -> ReadOptions:
    """Raises ValueError if an option is invalid."""
    return ReadOptions.of(file, PROJECT, has_types=any(file.types))
