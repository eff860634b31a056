"""Recognizes a dump, or records that are written by hand, by the start of a file."""

import re
from collections import deque
from collections.abc import Iterator
from itertools import islice, tee
from typing import NamedTuple

from pykbroker.workbench.serde.damage import Damaged, truncated_json
from pykbroker.workbench.serde.dumps.formats import (
    CONFLUENT,
    REDPANDA,
    Fields,
    handwritten_problem,
    mismatch_of,
    tool_starting_with,
)
from pykbroker.workbench.serde.dumps.objects import Truncated, objects_in
from pykbroker.workbench.serde.text import File, in_memory, raw_text

_HEAD_BYTES = 1 << 20
# The first fields of each tool's envelope, without white space.
_STARTS = {
    "kcat -J": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"tstype":',
    "consume --json": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"timestamp":\d+,"key":',
    "Redpanda Console": rb'\[?\{"partitionID":\d+,"offset":\d+,"timestamp":',
    "Confluent's console": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"timestamp":\d+,"timestampType":',
    "kafkactl": rb'\[?\{"Partition":\d+,"Offset":\d+,"(Headers|Key|Value)":',
}


class Start(NamedTuple):
    """The format of a file's first JSON object. If that object is not a record, `problem` may give the reason."""

    tool: str | None = None
    is_handwritten: bool = False
    problem: str = ""


def tool_of(file: File) -> str | None:
    """Returns the tool that wrote the file, or None if it is no dump. Raises OSError."""
    try:
        return tool_starting_with(_first_object(raw_text(file).lines))
    except ValueError:
        return None  # the reader of the file's own format reports what is wrong


def start_of(lines: Iterator[str]) -> Start:
    """Works like tool_of(), for the lines of raw_text(). Raises Damaged if the lines end inside the first object."""
    lines, start = tee(lines)
    try:
        line, fields = next(objects_in(lines), (0, Fields()))
    except ValueError as error:
        text = "".join(islice(start, 100)).lstrip()
        if not isinstance(error, Truncated):
            return Start(problem=str(error) if text.startswith("{") else "")
        if likely_tool(text.encode(errors="replace")):
            raise
        if error.is_sound:
            raise Damaged(truncated_json(error.line)) from None
        return Start()
    if (tool := tool_starting_with(fields)) or not line:
        return Start(tool)
    problem = handwritten_problem(fields)
    return Start(problem=f"line {line} {problem}{obstacle(fields)}") if problem else Start(is_handwritten=True)


def _first_object(lines: Iterator[str]) -> Fields:
    """Raises ValueError if the lines start with anything but an object."""
    return next(objects_in(lines), (0, Fields()))[1]


def obstacle(fields: Fields) -> str:
    mismatch = mismatch_of(fields)
    return f". {mismatch}" if mismatch else ""


def likely_tool(head: bytes) -> str | None:
    """Works like tool_of() for the first bytes of a file. It guesses if they end inside the first record."""
    return _probe(head)[0]


def check_syntax(file: File) -> None:
    """Reads a dump to its end. Raises Damaged, and ValueError for other problems."""
    deque(objects_in(raw_text(file).lines), maxlen=0)


def envelope_problem(head: bytes, loader: str) -> str | None:
    """Returns why a file's rows are no values, if `head` is the start of a dump or nearly so."""
    tool, fields = _probe(head)
    if tool:
        return f"it is a dump of {tool}, whose records you can restore with {loader}"
    if (mismatch := mismatch_of(fields)) and mismatch.is_close:
        return f"it resembles a dump. {mismatch}. To restore its records, correct that and use {loader}"
    return None


def csv_problem(head: bytes, loader: str) -> str | None:
    """Returns why a file's rows are no values, if `head` starts with the header of a console's CSV export."""
    names = set(re.split(r'[,;\t"\ufeff]+', re.split("[\r\n]", head[:1000].decode(errors="replace"))[0]))
    for form in (REDPANDA, CONFLUENT):
        if names >= {*form.required, "value"}:
            problem = f"it looks like a CSV export of {form.tool}, which lacks the exact records"
            return f"{problem}. Export them as JSON, and restore that with {loader}"
    return None


def _probe(head: bytes) -> tuple[str | None, Fields]:
    """Returns the likely tool, and the first object if `head` has all of it."""
    try:
        fields = _first_object(raw_text(in_memory(head[:_HEAD_BYTES])).lines)
    except Truncated:
        start = b"".join(head[:1000].split())
        return next((tool for tool, pattern in _STARTS.items() if re.match(pattern, start)), None), {}
    except ValueError:
        return None, {}
    return tool_starting_with(fields), fields
