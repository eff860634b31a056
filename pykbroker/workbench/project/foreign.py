"""Recognizes a pykbroker.toml that is not a project file, because users had that name before it got its meaning."""

import os
import re
from functools import lru_cache

from pykbroker.text.files import decode_unchecked
from pykbroker.text.near_names import closest
from pykbroker.workbench.project import document
from pykbroker.workbench.project.keys import PROJECT_KEYS

_FIRST_WORD = r"(?m)^[^\w#\n]*([\w-]+)"


def why_foreign(path: str) -> str | None:
    """Returns why the search ignores `path`, or None if it may be a project file. An empty file is one."""
    if os.path.isdir(path):
        return "it is a folder"
    if not os.path.isfile(path):  # such as a broken link, or a pipe that can be read only once
        return None
    try:
        with open(path, "rb") as file:
            return _why_foreign(file.read(document.MAX_FILE_BYTES))
    except OSError:  # it may have settings that protect the broker, so the reader reports it
        return None


@lru_cache(maxsize=8)  # every test searches again
def _why_foreign(content: bytes) -> str | None:
    text = re.sub(r"\r\n?", "\n", decode_unchecked(content))
    try:
        if not (names := list(document.parse(text))):
            return None
    except (document.Mistake, RecursionError):  # a project file with a syntax error must still be reported
        names = re.findall(_FIRST_WORD, text)
    if not PROJECT_KEYS.keys().isdisjoint(names):
        return None
    reason = f"it has none of the keys of a project file ({', '.join(PROJECT_KEYS)})"
    typos = (f". Did you mean {key} instead of {name:.40}?" for name in names for key in closest(name, PROJECT_KEYS))
    return reason + next(typos, "")
