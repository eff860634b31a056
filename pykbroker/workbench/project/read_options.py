"""Checks the options with which a records file is read. It imports no reader, so that a start stays fast."""

from pykbroker.workbench.project.model import RecordsFile
from pykbroker.workbench.serde.options import PROJECT, ReadOptions


def read_options(file: RecordsFile) -> ReadOptions:
    """Raises ValueError if an option is invalid."""
    return ReadOptions.of(file, PROJECT, has_types=any(file.types))
