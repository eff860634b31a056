"""Decodes Kafka's own properties and JAAS files. Unlike all other files they may be Latin-1, as on Kafka."""

import os
from collections.abc import Callable
from functools import cache

from pykbroker.broker.config.sources.environment import SETTINGS_REPORTED_VARIABLE
from pykbroker.isolation.kit import get_logger
from pykbroker.text import files

LOG = get_logger("pykbroker.config")


def log_once(warning: str) -> None:
    """Logs a warning, unless this process or its supervisor has done so. A start reads a file several times."""
    if SETTINGS_REPORTED_VARIABLE not in os.environ:
        _log(warning)


@cache
def _log(warning: str) -> None:
    LOG.warning("%s", warning)


def decode(data: bytes, path: str, warn: Callable[[str], object] = log_once) -> str:
    """Works like files.decode(), but reads a line that is not UTF-8 as Latin-1. Raises ValueError."""
    if files.encoding_of(data) != "utf-8":
        return files.decode(data)
    text = files.decode_unchecked(data)
    files.reject_other_content(text, "utf-8")
    if not files.UNDECODED.search(text):
        return text
    lines, numbers = files.lines_of(text), []
    for index, line in enumerate(lines):
        if files.UNDECODED.search(line):
            lines[index] = line.encode(errors="surrogateescape").decode("latin-1")
            if not line.lstrip().startswith(("#", "!", "//")):
                numbers.append(index + 1)
    if numbers:
        warn(f"{path}: line {numbers[0]} is read as Latin-1, as on Kafka. If that is wrong, save the file as UTF-8")
    return "".join(lines)


def read(path: str, warn: Callable[[str], object] = log_once) -> str:
    """Reads and decodes a file. Raises ValueError with a reason that does not name the path."""
    return decode(files.read_bytes(path), path, warn)
