"""Reads the records of one topic from a dump.

Each partition is ordered by offset. What a tool has decoded is encoded again, and what it has lost is rejected.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.text import words
from pykbroker.workbench.serde.dumps.envelopes import (
    REPLACED,
    REPLACEMENT,
    Envelope,
    base64_doubt,
    doubt_error,
    large_integers,
    unpack,
)
from pykbroker.workbench.serde.dumps.formats import (
    CONFLUENT,
    Fields,
    format_of,
    is_progress_event,
)
from pykbroker.workbench.serde.dumps.long_numbers import is_printed_double
from pykbroker.workbench.serde.dumps.objects import objects_in
from pykbroker.workbench.serde.dumps.origin import Encoded, Origin
from pykbroker.workbench.serde.dumps.recognition import obstacle
from pykbroker.workbench.serde.record import NewRecord, name_bytes, new_record

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_records import Encoder

_CONSOLE_CODE_PAGES = ("cp437", "cp850", "cp852", "cp1252")


class Dump(NamedTuple):
    """`partitions` is a minimum, because a dump does not show the empty ones.

    `records` can be iterated repeatedly and concurrently, also in a forked child, but cannot be pickled.
    `loss` says why records are missing, if the dump shows that."""

    topic: str
    partitions: int
    records: Iterable[NewRecord]
    loss: str
    encoded: Encoded
    origin: Origin


def read(
    lines: Iterator[str],
    topic: str | None,
    warn: Callable[[str], object],
    encoders: Callable[[str], tuple[Encoder | None, Encoder | None]],
    *,
    is_converted: bool,
    settling: str | None,
) -> Dump:
    """Reads the whole dump, because only its end shows its topics, partitions and order. Raises ValueError.

    `topic` is the target, and also chooses among several topics. `is_converted` says that the text no longer has the
    tool's encoding. `settling` is the setting that accepts text which may be garbled, or None if the user has set it.
    The records of a large dump are kept in temporary files."""
    from pykbroker.workbench.serde.dumps.decoded import Declared
    from pykbroker.workbench.serde.dumps.ordering import OrderedRecords

    names: set[str] = set()
    errors: dict[str, str] = {}  # only those of the chosen topic count
    last_event: Fields = {}
    declared = Declared(lambda: encoders(topic or min(names)), settling)  # without a target, there is one name
    rounding, origins = _Rounding(), defaultdict[str, _Origins](_Origins)

    def envelopes() -> Iterator[tuple[str, tuple[int, NewRecord]]]:
        nonlocal last_event
        for line, fields in objects_in(lines):
            if is_progress_event(fields):
                last_event = fields
                continue
            form, name = format_of(fields), fields.get("topic", "")
            if form is None or not isinstance(name, str):
                cause = f"its fields are {list(fields)!r:.200}{obstacle(fields)}"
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
                    origins[name].note(fields)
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
    encoded = Encoded(tuple(declared.ids), declared.former_key_id, tuple(sorted(declared.plain_roles)))
    return Dump(name or topic or "", records.partitions, records, _loss(last_event), encoded, origins[name].common())


class _Origins:
    """Collects what `consume --json` has printed about the source. Joined dumps may have several sources."""

    def __init__(self) -> None:
        self._last: tuple[object, object] | None = None
        self._clusters: set[str | None] = set()
        self._guids: set[tuple[int, str]] = set()

    def note(self, fields: Fields) -> None:
        """Raises ValueError."""
        if (own := (fields.get("cluster_id"), fields.get("schema_guids"))) == self._last:
            return
        cluster, guids = self._last = own
        if not isinstance(guids, dict | None) or not all(map(str.isdecimal, guids or ())):
            raise ValueError("schema_guids must have a GUID for each schema id")
        self._clusters.add(cluster if isinstance(cluster, str) else None)
        self._guids.update((int(number), str(guid)) for number, guid in (guids or {}).items())

    def common(self) -> Origin:
        cluster, *others = self._clusters
        return Origin(None if others else cluster, tuple(sorted(self._guids)))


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
        advice = "name one of them as the target topic, and repeat the load for each"
        raise ValueError(f"the dump has several topics, {words.names(names)}: {advice}")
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
