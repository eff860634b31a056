"""Recognizes a dump, and reads the records of one topic from it.

Each partition is ordered by offset. Decoded records are rejected. kafka-ui's export files do not show whether they were
decoded, so they are loaded as text, with a warning. Damage by jq or PowerShell gets a warning too.
"""

import heapq
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import NamedTuple

from pykbroker.serde.dumps.envelopes import Envelope, Fields, is_progress_event, missing_fields, shape_of
from pykbroker.serde.dumps.objects import Truncated, objects_in
from pykbroker.serde.record import NewRecord, name_bytes
from pykbroker.serde.text import File, in_memory, raw_text
from pykbroker.text import words

_REPLACEMENT = "\ufffd".encode()
_HEAD_BYTES = 1 << 20
# The first fields of each tool's envelope, without white space.
_STARTS = {
    "kcat -J": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"tstype":',
    "consume --json": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"timestamp":\d+,"key":',
}


class Dump(NamedTuple):
    """`partitions` is a minimum, because a dump does not show the empty ones."""

    topic: str
    partitions: int
    records: list[NewRecord]


def tool_of(file: File) -> str | None:
    """Returns the tool that wrote the file, or None if it is no dump. Raises OSError."""
    try:
        return _first_tool(raw_text(file).lines)
    except ValueError:
        return None  # the reader of the file's own format reports what is wrong


def tool_in(lines: Iterator[str]) -> tuple[str | None, str]:
    """Works like tool_of(), for the lines of raw_text(). Also returns missing_fields() of the first object."""
    try:
        _, fields = next(objects_in(lines), (0, Fields()))
    except ValueError:
        return None, ""
    return _tool(fields), missing_fields(fields)


def _first_tool(lines: Iterator[str]) -> str | None:
    """Returns the tool that printed the first object, if any. Raises ValueError if the lines do not start with one."""
    _, fields = next(objects_in(lines), (0, Fields()))
    return _tool(fields)


def _tool(fields: Fields) -> str | None:
    if shape := shape_of(fields):
        return shape.tool
    return "kafka-ui" if is_progress_event(fields) else None


def likely_tool(head: bytes) -> str | None:
    """Works like tool_of() for the first bytes of a file. It guesses if they end inside the first record."""
    try:
        return _first_tool(raw_text(in_memory(head[:_HEAD_BYTES])).lines)
    except Truncated:
        start = b"".join(head[:1000].split())
        return next((tool for tool, pattern in _STARTS.items() if re.match(pattern, start)), None)
    except ValueError:
        return None


def envelope_warning(head: bytes, loader: str) -> str | None:
    """Returns the warning for storing a file's rows as values, if `head` is the start of a dump."""
    if tool := likely_tool(head):
        return f"it is a dump of {tool}, whose envelopes are stored as values. To restore its records, use {loader}"
    return None


def read(lines: Iterator[str], topic: str | None, warn: Callable[[str], object], *, is_converted: bool) -> Dump:
    """Reads the whole dump, because only its end shows its topics, partitions and order. Raises ValueError.

    `topic` is the target, and also chooses among several topics. `is_converted` says that the text no longer has the
    tool's encoding."""
    topics: dict[str, list[Envelope]] = defaultdict(list)
    errors: dict[str, str] = {}  # only those of the chosen topic count
    for line, fields in _without_events(objects_in(lines), warn):
        shape, name = shape_of(fields), fields.get("topic", "")
        if shape is None or not isinstance(name, str):
            cause = f"its fields are {list(fields)!r:.200}{missing_fields(fields)}"
            raise ValueError(f"line {line} is not a record of a dump: {cause}")
        envelopes = topics[name]
        try:
            offset, record, doubt = shape.unpack(fields)
            envelopes.append(Envelope(offset, record._replace(line=line), doubt))
        except ValueError as error:
            errors.setdefault(name, f"line {line}: {error}")
    name = _chosen(sorted(topics), topic, warn)
    if name in errors:
        raise ValueError(errors[name])
    partitions: dict[int, list[Envelope]] = defaultdict(list)
    for envelope in sorted(topics[name], key=lambda envelope: envelope.offset):
        partitions[envelope.record.partition or 0].append(envelope)
    _report((doubt for run in partitions.values() for doubt in _doubts(run, is_converted=is_converted)), warn)
    merged = heapq.merge(*partitions.values(), key=lambda envelope: envelope.record.timestamp or 0)
    return Dump(name or topic or "", max(partitions) + 1, [envelope.record for envelope in merged])


def _without_events(
    objects: Iterator[tuple[int, Fields]], warn: Callable[[str], object]
) -> Iterator[tuple[int, Fields]]:
    last = None
    for line, fields in objects:
        if is_progress_event(fields):
            last = fields
        else:
            yield line, fields
    if last and last["type"] != "DONE":
        warn("kafka-ui's response does not end with the event DONE, so records may be missing")
    elif last and last.get("cursor"):
        warn("kafka-ui's response has a cursor for a further page, so records may be missing")


def _chosen(names: list[str], topic: str | None, warn: Callable[[str], object]) -> str:
    """Returns the name in the dump whose records are loaded. It is empty for records without a topic."""
    if not names:
        raise ValueError("the dump has no records")
    if names == [""] and not topic:
        raise ValueError("the dump does not name its topic: give a topic after the file")
    if len(names) == 1:
        return names[0]
    if "" in names:
        raise ValueError("only some records of the dump name their topic: load each tool's dump separately")
    if topic is None or topic not in names:
        raise ValueError(f"the dump has several topics, {words.names(names)}: load each into the topic of its name")
    warn(f"only {words.name(topic)} is loaded, not {words.names([name for name in names if name != topic])}")
    return topic


def _doubts(partition: list[Envelope], *, is_converted: bool) -> Iterator[tuple[str, NewRecord]]:
    """Yields each reason why a record may differ from the original."""
    for _, record, doubt in partition:
        headers = (part for name, value in record.headers or () for part in (name_bytes(name), value))
        data = b" ".join(filter(None, (record.key, record.value, *headers)))
        if doubt:
            yield doubt, record
        if _REPLACEMENT in data:
            yield "data may be damaged: it has U+FFFD, with which jq, kafka-ui and editors replace binary bytes", record
        elif is_converted and not data.isascii():
            yield "data that is not ASCII may be damaged, because PowerShell or an editor converted the dump", record
    for previous, envelope in pairwise(partition):
        if previous.offset == envelope.offset:
            yield "an offset occurs again in its partition, and is loaded again", envelope.record


def _report(doubts: Iterator[tuple[str, NewRecord]], warn: Callable[[str], object]) -> None:
    counts: Counter[str] = Counter()
    lines: dict[str, int | None] = {}
    for doubt, record in doubts:
        counts[doubt] += 1
        lines.setdefault(doubt, record.line)
    for doubt, count in counts.items():
        warn(f"{doubt} ({words.count(count, 'record')}, see line {lines[doubt]})")
