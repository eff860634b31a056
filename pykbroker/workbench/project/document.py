"""Parses a TOML file as editors save it, and says how to fix the usual syntax errors."""

import json
import re
import tomllib
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import Any, NamedTuple

from pykbroker.text.files import decode

MAX_FILE_BYTES = 10_000_000
BACKSLASH_ADVICE = "a backslash in double quotes starts an escape: write / in a path, or use 'single quotes'"
_MAX_SHOWN = 300

Place = tuple[str, ...]  # the keys that lead to a value
Table = dict[str, Any]


class Float(NamedTuple):
    """A number with a point, as it is written. As a float, the release 3.10 would become 3.1."""

    text: str


class Mistake(Exception):
    def __init__(self, place: Place, problem: str) -> None:
        super().__init__(f"{spelled(place)}: {problem}" if place else problem)


def spelled(place: Place) -> str:
    """Returns a dotted key in TOML, such as topics."shop.orders".partitions."""
    names = (name[:_MAX_SHOWN] for name in place)
    return ".".join(
        name if re.fullmatch(r"[A-Za-z0-9_-]+", name) else json.dumps(name, ensure_ascii=False) for name in names
    )


def flattened(table: Table, prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yields the values with their dotted names, because TOML reads `retention.ms = 1` as a table `retention`."""
    for name, value in table.items():
        if isinstance(value, dict) and value:
            yield from flattened(value, f"{prefix}{name}.")
        else:
            yield prefix + name, value


def with_slashes(path: str, place: Place) -> str:
    r"""Returns a path that means the same on all platforms. Raises Mistake for one such as "data\new.csv"."""
    if re.search(r"[\0-\x1f]", path):
        raise Mistake(place, BACKSLASH_ADVICE)
    return path.replace("\\", "/")


def read_text(path: Path) -> str:
    """Returns the text with LF line ends. Raises Mistake."""
    try:
        with path.open("rb") as file:
            content = file.read(MAX_FILE_BYTES + 1)
        if len(content) > MAX_FILE_BYTES:
            raise ValueError(f"a project file may have {MAX_FILE_BYTES // 10**6} MB at most")
        text = decode(content, has_comments=True)
    except OSError as error:
        raise Mistake((), f"cannot read it: {error.strerror}") from None
    except ValueError as error:
        raise Mistake((), str(error)) from None
    return re.sub(r"\r\n?", "\n", text)


@lru_cache(maxsize=1)  # the search for a project file, its reader and a later comparison parse the same text
def parse(text: str) -> Table:
    """Returns a table that the caller must not change.

    Raises Mistake. Its message shows no value of the line, which could be a password.
    """
    try:
        return tomllib.loads(text + "\n", parse_float=lambda number: Float(number.replace("_", "")))
    except ValueError as error:
        match = re.fullmatch(r"(.*) \(at line (\d+), column (\d+)\)", str(error), re.DOTALL)
        if match is None:
            raise Mistake((), f"invalid TOML: {error}") from None
        line = text.split("\n")[int(match[2]) - 1]
        key = re.match(r"""\s*(["']?[\w.-]{1,200}["']?)\s*=""", line)
        where = f"line {match[2]}, column {match[3]}" + (f" ({key[1]})" if key else "")
        advice = _advice(line, int(match[3]) - 1, match[1])
        raise Mistake((), f"{where}: invalid TOML: {match[1]}" + (f"; {advice}" if advice else "")) from None


def _advice(line: str, position: int, reason: str) -> str | None:
    before, character = line[:position], line[position : position + 1]
    if re.search("[“”„‘’«»]", character or line):
        return 'replace the curly quotes with straight ones (")'
    if not (character.isascii() or character.isprintable()):
        return f"remove the invisible character U+{ord(character):04X}"
    if "\\" in before:
        return BACKSLASH_ADVICE
    if line.lstrip().startswith("```"):
        return "remove the Markdown fence"
    if line.startswith(("//", ";"), position):
        return "a comment starts with #"
    if reason.startswith(("Cannot", "Duplicate")):
        names = re.findall(r"(?:^|[{,])\s*([\w-]+(?:\.[\w-]+)+)\s*=", before)
        return "give each key and table once" + (f', and write "{names[-1]}" in quotes' if names else "")
    if before.count("{") > before.count("}") and character in ("", "#", "}"):
        return "write { ... } on one line without a last comma, or use a table such as [topics.orders.config]"
    if reason.startswith("Expected '='"):
        return "write KEY = VALUE"
    if "=" in before:
        return 'write text in quotes, as in "compact", numbers as plain digits, and true or false in lower case'
    return None
