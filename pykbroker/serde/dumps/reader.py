"""Recognizes a dump, and reads the records of one topic from it.

Each partition is ordered by offset. What a tool has decoded is encoded again, and what it has lost is rejected.
"""

import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import groupby, islice, tee
from operator import itemgetter
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.serde.damage import Damaged, truncation
from pykbroker.serde.dumps.envelopes import (
    REPLACED,
    REPLACEMENT,
    Envelope,
    base64_doubt,
    doubt_error,
    large_integers,
    unpack,
)
from pykbroker.serde.dumps.formats import (
    CONFLUENT,
    REDPANDA,
    Fields,
    format_of,
    handwritten_problem,
    is_progress_event,
    mismatch_of,
    tool_starting_with,
)
from pykbroker.serde.dumps.long_numbers import is_printed_double
from pykbroker.serde.dumps.objects import Truncated, objects_in
from pykbroker.serde.record import NewRecord, name_bytes, new_record
from pykbroker.serde.text import File, in_memory, raw_text
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.serde.schema_records import Encoder

_CONSOLE_CODE_PAGES = ("cp437", "cp850", "cp852", "cp1252")
_HEAD_BYTES = 1 << 20
# The first fields of each tool's envelope, without white space.
_STARTS = {
    "kcat -J": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"tstype":',
    "consume --json": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"timestamp":\d+,"key":',
    "Redpanda Console": rb'\[?\{"partitionID":\d+,"offset":\d+,"timestamp":',
    "Confluent's console": rb'\[?\{"topic":"[^"]+","partition":\d+,"offset":\d+,"timestamp":\d+,"timestampType":',
    "kafkactl": rb'\[?\{"Partition":\d+,"Offset":\d+,"(Headers|Key|Value)":',
}


class Dump(NamedTuple):
    """`partitions` is a minimum, because a dump does not show the empty ones.

    `records` can be iterated repeatedly and concurrently, also in a forked child, but cannot be pickled.
    `loss` says why records are missing, if the dump shows that."""

    topic: str
    partitions: int
    records: Iterable[NewRecord]
    loss: str


class Start(NamedTuple):
    """What the first object of a file is. If it is no record at all, `problem` may say why."""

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
            raise Damaged(f"{truncation(error.line)}, which is not valid JSON") from None
        return Start()
    if (tool := tool_starting_with(fields)) or not line:
        return Start(tool)
    problem = handwritten_problem(fields)
    return Start(problem=f"line {line} {problem}{_obstacle(fields)}") if problem else Start(is_handwritten=True)


def _first_object(lines: Iterator[str]) -> Fields:
    """Raises ValueError if the lines start with anything but an object."""
    return next(objects_in(lines), (0, Fields()))[1]


def _obstacle(fields: Fields) -> str:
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


def read(
    lines: Iterator[str],
    topic: str | None,
    warn: Callable[[str], object],
    encoders: Callable[[str], "tuple[Encoder | None, Encoder | None]"],
    *,
    is_converted: bool,
    settling: str | None,
) -> Dump:
    """Reads the whole dump, because only its end shows its topics, partitions and order. Raises ValueError.

    `topic` is the target, and also chooses among several topics. `is_converted` says that the text no longer has the
    tool's encoding. `settling` is the setting that accepts text which may be garbled, or None if the user has set it.
    The records of a large dump are kept in temporary files."""
    from pykbroker.serde.dumps.decoded import Declared
    from pykbroker.serde.dumps.ordering import OrderedRecords

    names: set[str] = set()
    errors: dict[str, str] = {}  # only those of the chosen topic count
    last_event: Fields = {}
    declared = Declared(lambda: encoders(topic or min(names)), settling)  # without a target, there is one name
    rounding = _Rounding()

    def envelopes() -> Iterator[tuple[str, tuple[int, NewRecord]]]:
        nonlocal last_event
        for line, fields in objects_in(lines):
            if is_progress_event(fields):
                last_event = fields
                continue
            form, name = format_of(fields), fields.get("topic", "")
            if form is None or not isinstance(name, str):
                cause = f"its fields are {list(fields)!r:.200}{_obstacle(fields)}"
                raise ValueError(f"line {line} is not a record of a dump: {cause}")
            names.add(name)
            if not (topic or name):
                break  # _chosen() rejects that
            if name not in errors and (name == topic or len(names) == 1):  # no other topic can be chosen
                try:
                    envelope = unpack(form, fields)
                    if settling and (doubt := base64_doubt(form, fields) or _garbling(envelope, is_converted)):
                        raise doubt_error(doubt, settling)
                    if form is CONFLUENT:
                        rounding.note(name, line, envelope)
                    record = declared.record(form, envelope) if envelope.value or envelope.key else envelope.record
                    yield name, (envelope.offset, new_record((*record[:5], line)))
                except ValueError as error:
                    errors[name] = f"line {line}: {error}"

    try:
        # There are two groups at most: the first topic of the dump, and then the target.
        topics = {name: OrderedRecords(map(itemgetter(1), own)) for name, own in groupby(envelopes(), itemgetter(0))}
    except MemoryError:
        raise ValueError("a line or record of the dump does not fit in memory: write one record per line") from None
    name = _chosen(sorted(names), topic, warn)
    if name in errors:
        raise ValueError(errors[name])
    if settling and (doubt := rounding.doubts.get(name)) and not rounding.is_disproved:
        raise doubt_error(doubt, settling)
    records = topics[name]
    return Dump(name or topic or "", records.partitions, records, _loss(last_event))


class _Rounding:
    """Collects the signs that Confluent's console has rounded integers. One that is no double disproves them."""

    def __init__(self) -> None:
        self.doubts: dict[str, str] = {}  # by topic
        self.is_disproved = False

    def note(self, topic: str, line: int, envelope: Envelope) -> None:
        for text in () if self.is_disproved else large_integers(envelope):
            self.is_disproved |= not is_printed_double(text)
            self.doubts.setdefault(topic, f"line {line}: the export may have rounded the number {text:.40}")


def _loss(last_event: Fields) -> str:
    if last_event and last_event["type"] != "DONE":
        return "kafka-ui's response does not end with the event DONE. Request the messages again"
    if last_event.get("cursor"):
        return "kafka-ui's response has a cursor for a further page. Request all pages, and join them in one file"
    return ""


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


def _garbling(envelope: Envelope, is_converted: bool) -> str | None:
    """Returns the problem if the record's data may be garbled."""
    if envelope.doubt:
        return envelope.doubt
    (value, key, headers, _, _, _), is_exact = envelope.record, envelope.is_exact
    parts = [key, value]
    for name, text in headers or ():
        parts += name_bytes(name), text
    data = b" ".join(filter(None, parts))
    if not data.isascii():
        # Binary data can have these bytes by chance, but a tool that replaces bytes leaves only UTF-8.
        if not is_exact and REPLACEMENT in data and _is_utf8(data):
            return REPLACED
        if is_converted and _is_garbled(data, is_exact=is_exact):
            return "the data may be garbled as by the > of Windows PowerShell, which cmd.exe does not do"
    return None


def _is_utf8(data: bytes) -> bool:
    return data.decode(errors="replace").encode() == data


def _is_garbled(data: bytes, *, is_exact: bool) -> bool:
    """Returns whether the text looks like binary data or UTF-8 that was read in a console's code page."""
    if not _is_utf8(data):
        return False
    text = data.decode()
    # Some Russian words are valid UTF-8 in their code page, but only garbled ones have this character.
    for code_page in ("cp866",) * ("\u2568" in text) + _CONSOLE_CODE_PAGES:
        with suppress(UnicodeEncodeError):
            if _is_utf8(text.encode(code_page)):
                return True
    return not is_exact and b"\0" in data
