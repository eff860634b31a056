"""Reads the snapshots that a report names."""

import os
import re
import shlex
from pathlib import Path

from pykbroker.testing import KafkaBroker


def named_files(report: str) -> list[Path]:
    """Returns the file of each printed command, as a shell reads it."""
    commands = dict.fromkeys(re.findall(r"To open it: pykbroker --snapshot (.*)", report))
    return [Path(os.path.expanduser(file)) for [file] in map(shlex.split, commands)]


def orders_in(file: Path) -> list[bytes | None]:
    with KafkaBroker(snapshot=file) as kafka:
        return [record.value for record in kafka.records("orders")]
