"""A topic in a file: one JSON line about the topic, one for each record, and one that marks the end."""

import errno
import json
import os
import re
import shutil
import warnings
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from itertools import chain, tee
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, TextIO, TypeAlias

from pykbroker.workbench.serde import damage
from pykbroker.workbench.serde.dumps.origin import Encoded, Origin
from pykbroker.workbench.serde.json_bytes import bytes_from_json, bytes_text, bytes_to_json, headers_text
from pykbroker.workbench.serde.json_file import json_problem, up_to_text
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.record import NewRecord, Record, new_record
from pykbroker.workbench.serde.saved_schema import SavedSchema
from pykbroker.workbench.serde.text import File, decoded_lines, in_memory, raw_text

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_records import Encoder

# Returns the encoders that a project declares for a topic's values and keys. Raises ValueError.
Encoders: TypeAlias = Callable[[str], "tuple[Encoder | None, Encoder | None]"]

FORMAT = "pykbroker topic 1"
_END = {"end": True}
END_LINE = json.dumps(_END) + "\n"
_START = f'{{"format": "{FORMAT}"'
_OTHER_FORMAT = f"it starts neither with the format {FORMAT!r}, nor with a record as a JSON object"
_MAX_STEM = 50  # characters; the name of the temporary file must fit into 255 bytes


class SavedTopic(NamedTuple):
    name: str
    partitions: int
    settings: dict[str, str]
    records: Iterable[NewRecord]
    schemas: tuple[SavedSchema, ...] = ()
    is_dump: bool = False  # if so, `partitions` is only a minimum
    has_settings: bool = True  # false if the broker did not show them to `save`
    loss: str = ""  # why the file lacks some of its source's records
    is_handwritten: bool = False  # if so, it also counts as a dump
    encoded: Encoded = Encoded()
    origin: Origin = Origin()

    def fits(self, partitions: int) -> bool:
        """Returns whether the records can keep their partitions in a topic with that many."""
        return partitions >= self.partitions if self.is_dump else partitions == self.partitions


class NotSavedTopic(ValueError):
    """The file has another format."""


# Writing


@contextmanager
def replacing(path: str | os.PathLike[str]) -> Iterator[TextIO]:
    """Opens a temporary file that replaces `path` when the block succeeds, so a failure keeps the former file.

    A device or a pipe is written directly. Raises OSError."""
    if os.path.exists(path) and not os.path.isfile(path):
        with open(path, "w", encoding="utf-8", newline="\n") as file:
            yield file
        return
    target = Path(path).resolve()
    part = target.with_name(f"{target.name[:_MAX_STEM]}.{os.urandom(4).hex()}.part")
    try:
        with part.open("x", encoding="utf-8", newline="\n") as file:
            if target.exists():
                if not os.access(target, os.W_OK):
                    raise OSError(errno.EACCES, os.strerror(errno.EACCES))
                shutil.copymode(target, part)
            yield file
            file.flush()
            os.fsync(file.fileno())  # some file systems report a full disk only now
        part.replace(target)
    except OSError as error:
        raise OSError(error.errno, error.strerror, os.fspath(path)) from None
    finally:
        if os.path.exists(part):
            part.unlink()


def head_line(name: str, partitions: int, settings: dict[str, str] | None, schemas: Iterable[SavedSchema] = ()) -> str:
    """Returns the first line. Its field `has_end` says that the file must end with END_LINE.

    Older files have neither that field nor END_LINE. The schemas are in this line, because earlier releases
    reject unknown fields in all others. `settings` is None if they are unknown.
    """
    head = {"format": FORMAT, "topic": name, "partitions": partitions, "settings": settings or {}, "has_end": True}
    if settings is None:
        head["has_settings"] = False
    listed = [schema.to_json() for schema in schemas]
    return json_line(head | {"schemas": listed} if listed else head)


def record_line(record: NewRecord | Record) -> str:
    partition, timestamp = record.partition, record.timestamp
    return (
        f'{{"value": {bytes_text(record.value)}, "key": {bytes_text(record.key)}, '
        f'"headers": {headers_text(record.headers)}, "partition": {"null" if partition is None else partition}, '
        f'"timestamp": {"null" if timestamp is None else timestamp}}}\n'
    ).replace("\x7f", r"\u007f")


def json_line(fields: dict[str, Any]) -> str:
    """Returns the fields as a line of JSON. Bytes become text, or {"base64": ...} if they are not UTF-8."""
    # The DEL character is escaped, because it would make the file look binary.
    return _encode(fields).replace("\x7f", r"\u007f") + "\n"


_encode = json.JSONEncoder(ensure_ascii=False, default=bytes_to_json).encode
_decode, _raw_decode = json.JSONDecoder().decode, json.JSONDecoder().raw_decode


# Reading


def is_start(head: bytes, options: ReadOptions | None = None) -> bool:
    """Returns whether a file that starts with `head` is a saved topic, even a damaged or converted one."""
    try:
        first = "".join(up_to_text(raw_text(in_memory(head), options).lines))
    except ValueError:
        return False  # the reader of the file's own format reports what is wrong
    return re.match(r'\s*\{.*"format":\s*"pykbroker topic', first) is not None


def check_syntax(file: File) -> None:
    """Reads a saved topic to its end. Raises Damaged, and ValueError for other problems."""
    deque(stream_file(file, None, lambda _: None, is_handwritten=False)[1], maxlen=0)


def read(
    path: Path,
    target: str | None = None,
    warn: Callable[[str], object] = warnings.warn,
    options: ReadOptions | None = None,
    *,
    encoders: Encoders | None = None,
    is_handwritten: bool | None = None,
) -> SavedTopic:
    """Works like stream_file(), but returns the topic with all its records. Raises OSError, ValueError."""
    try:
        with path.open("rb") as file:
            topic, records = stream_file(
                file,
                target,
                lambda text: warn(f"{path}: {text}"),
                options,
                encoders=encoders,
                is_handwritten=is_handwritten,
            )
            return topic._replace(records=list(records))
    except NotSavedTopic as error:
        problem = f"not a saved topic, a dump or records ({error})"
        raise ValueError(f"{path}: {problem}; fill() reads JSON lines and CSV") from None
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None


def stream_file(
    file: File,
    target: str | None,
    warn: Callable[[str], object],
    options: ReadOptions | None = None,
    *,
    may_be_partial: bool = False,
    encoders: Encoders | None = None,
    is_handwritten: bool | None = None,
) -> tuple[SavedTopic, Iterator[NewRecord]]:
    """Works like stream(), but also reads a dump, or records written by hand. `target` is the topic to load into.

    These two are read to their end, so their topic has `records`, which can be iterated repeatedly. A dump that says
    that it lacks records is rejected, unless `may_be_partial` says that the caller reports the topic's `loss`.
    Of `options`, only the encoding applies. With it, a dump's text is loaded even if it may be garbled.
    `encoders` is called only if a record needs it. If `is_handwritten` is None, the file's first object decides."""
    encoders = encoders or (lambda _: (None, None))
    head, front_end = file.peek(1), options.front_end if options else COMMAND
    options = options if options and options.encoding else None  # without one, the file is Unicode
    lines, encoding, has_mark = raw_text(file, options)
    if cause := damage.substitute(head):
        raise NotSavedTopic(cause)
    first = up_to_text(lines)
    lines = chain(first, lines)
    start = "".join(first)[: len(_START)]
    if not is_handwritten and FORMAT not in start and not _START.startswith(start):
        from pykbroker.workbench.serde.dumps import reader, recognition

        lines, probe = tee(lines)
        found = recognition.start_of(probe)
        del probe  # otherwise tee() would keep all lines
        if found.tool:
            settling = None if options else front_end.setting("encoding", encoding.removesuffix("-sig"))
            is_converted = has_mark or encoding != "utf-8"
            dump = reader.read(lines, target, warn, encoders, is_converted=is_converted, settling=settling)
            if dump.loss and not may_be_partial:
                raise ValueError(f"the dump is incomplete: {dump.loss}")
            topic = SavedTopic(dump.topic, dump.partitions, {}, dump.records, is_dump=True, loss=dump.loss)
            return topic._replace(encoded=dump.encoded, origin=dump.origin), iter(dump.records)
        if problem := recognition.csv_problem(head, front_end.loader):
            raise ValueError(problem)
        # A saved topic whose fields were sorted names its format later in the line.
        if found.problem and FORMAT[:-1] not in "".join(first):
            raise NotSavedTopic(found.problem)
        if found.is_handwritten and is_handwritten is False:
            raise NotSavedTopic(f"records that are written by hand need {front_end.setting('input', 'records')}")
        is_handwritten = found.is_handwritten
    if is_handwritten:
        topic = _handwritten(decoded_lines(lines, encoding, options), target, encoders)
        return topic, iter(topic.records)
    return stream(decoded_lines(lines, encoding, options))


def _handwritten(lines: Iterator[str], target: str | None, encoders: Encoders) -> SavedTopic:
    from pykbroker.workbench.serde.dumps import handwritten

    if not target:
        raise ValueError("the records do not name their topic: give a topic after the file")
    records, partitions = handwritten.read(lines, lambda: encoders(target))
    return SavedTopic(target, partitions, {}, records, is_dump=True, is_handwritten=True)


def stream(lines: Iterable[str]) -> tuple[SavedTopic, Iterator[NewRecord]]:
    """Returns the topic without records, and an iterator that reads the records. Both steps raise ValueError."""
    numbered = ((number, line) for number, line in enumerate(lines, 1) if not line.isspace())
    number, line = next(numbered, (0, ""))
    if not line:
        raise _incomplete("it is empty")
    head = _json(line)
    match head:
        case {"format": kind, "topic": str(name), "partitions": int(count), "settings": dict(own)} if kind == FORMAT:
            if not 0 < count < 2**31:
                raise ValueError(f"a topic cannot have {count} partitions")
            settings = {key: value if isinstance(value, str) else json.dumps(value) for key, value in own.items()}
            if not isinstance(listed := head.get("schemas", []), list):
                raise ValueError(f"the schemas in line {number} are not a list")
            schemas = tuple(map(SavedSchema.from_json, listed))
            topic = SavedTopic(name, count, settings, [], schemas, has_settings=head.get("has_settings") is not False)
            return topic, _records(numbered, count, has_end="has_end" in head)
        case None if not line.endswith("\n") and _START.startswith(line[: len(_START)]):
            raise _truncated(line, number)
        case {"format": str(kind)} if kind != FORMAT and kind.startswith(FORMAT[:-1]):
            raise ValueError(f"it has the format {kind!r:.40}, but this release reads {FORMAT!r}: upgrade pykbroker")
        case _ if line.startswith(_START):
            cause = _syntax_problem(line) or "it needs topic, partitions and settings"
            raise damage.Damaged(f"line {number} is not a valid description of the topic: {cause}")
    raise NotSavedTopic(_OTHER_FORMAT)


def _records(lines: Iterator[tuple[int, str]], partitions: int, *, has_end: bool) -> Iterator[NewRecord]:
    for number, line in lines:
        fields = _json(line)
        if fields == _END:
            has_end = False  # Reading continues after the end line, because records may have been appended by hand.
        elif fields is None and not line.endswith("\n"):
            raise _truncated(line, number)
        elif fields is None and (cause := _syntax_problem(line)):
            raise damage.Damaged(f"line {number} is not a valid record: {cause}")
        else:
            record = _record(fields, number)
            if not 0 <= (record.partition or 0) < partitions:
                last = partitions - 1
                raise ValueError(
                    f"line {number} has a record in partition {record.partition}, but the last partition is {last}"
                )
            yield record
    if has_end:
        raise _incomplete(f"its last line, {END_LINE.strip()}, is missing")


def _incomplete(sign: str) -> ValueError:
    return damage.Damaged(f"the file is incomplete: {sign}. Save the topic again")


def _truncated(line: str, number: int) -> ValueError:
    remedy = "Save the topic again"
    if damage.ends_with_zeros(line):
        return damage.Damaged(damage.zeros_from(number, remedy))
    return damage.Damaged(f"{damage.truncation(number)}. {remedy}")


def _syntax_problem(line: str) -> str | None:
    try:
        _decode(line)
    except json.JSONDecodeError as error:
        return damage.substitute(line.encode(errors="replace")) or json_problem(error)
    except (ValueError, RecursionError):
        return "its JSON is too large to parse"
    return None


def _json(line: str) -> Any:
    """Parses a line as JSON. Returns None if it is not JSON."""
    try:
        value, end = _raw_decode(text := line.strip(" \t\r\n"))  # decode() skips white space more slowly
    except (ValueError, RecursionError):
        return None
    return value if end == len(text) else None


def _record(fields: Any, line: int) -> NewRecord:
    try:
        return _new_record(line, **fields)
    except (TypeError, ValueError):
        is_head = isinstance(fields, dict) and fields.get("format") == FORMAT
        cause = ", but the start of another saved topic. Load each file separately" if is_head else ""
        raise ValueError(f"line {line} is not a valid record{cause}") from None


def _new_record(
    line: int, /, value: Any = None, key: Any = None, headers: Any = None, partition: Any = None, timestamp: Any = None
) -> NewRecord:
    pairs = [(_name(name), _bytes(text)) for name, text in headers] if headers else []
    return new_record((_bytes(value), _bytes(key), pairs, _number(partition), _number(timestamp), line))


def _number(value: Any) -> int | None:
    if value is None or (isinstance(value, int) and abs(value) < 2**63):
        return value
    raise ValueError(value)


def _name(text: Any) -> str | bytes:
    if isinstance(text, str) and text.isascii():
        return text
    data = bytes_from_json(text)  # also rejects half a surrogate pair
    return text if isinstance(text, str) else data


def _bytes(text: Any) -> bytes | None:
    if isinstance(text, str):
        return text.encode()
    return None if text is None else bytes_from_json(text)


def accepted_settings(
    settings: dict[str, str],
    rejection: Callable[[dict[str, str]], str | None],
    warn: Callable[[str], None],
    target: str = "the broker",
) -> dict[str, str]:
    """Returns the settings that the target broker accepts, and warns of each of the others.

    A topic of another Kafka release or vendor can have settings that the target does not know or allow.
    `rejection` returns the broker's reason for rejecting a topic with the given settings, or None."""
    if not settings or rejection(settings) is None:
        return settings
    accepted: dict[str, str] = {}
    for name, value in settings.items():
        if (reason := rejection(accepted | {name: value})) is None:
            accepted[name] = value
        else:
            warn(f"Left out the config {name}={value}, which {target} rejects: {reason}")
    return accepted
