"""Reads a topic's records file: a saved topic or a dump as `load` does, and any other file as `produce` does."""

import io
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.workbench.project.keys import PRODUCE_KEYS
from pykbroker.workbench.project.model import ProjectError, RecordsFile
from pykbroker.workbench.project.read_options import read_options
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.data_types import NO_RULES, NO_TYPES, TopicTypes, WriteRules
from pykbroker.workbench.serde.dumps.recognition import tool_of
from pykbroker.workbench.serde.input_file import InputFormat, InputReader, separator_of, with_common_fields
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic
from pykbroker.workbench.serde.text import PEEK_BYTES, File

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_records import Encoder

Warn = Callable[[str], object]
_MAX_PARSED_BYTES = 8 * 2**20  # of a file; its records need up to five times as much memory
_ENCODING_KEYS = ("schema", "key_schema", "message", "key_message")


class Declarations(NamedTuple):
    """A topic's `rules` and `types`, which encode decoded values."""

    rules: WriteRules = NO_RULES
    types: TopicTypes = NO_TYPES


class SavedRecords:
    """The records of a saved topic or a dump, which can be iterated repeatedly. Iterating raises ProjectError.

    `parsed` spares a dump without decoded values a second parse. It is not pickled, so another process reads the file.
    """

    def __init__(self, file: RecordsFile, declared: Declarations, parsed: Iterable[NewRecord] | None = None) -> None:
        self.file, self.declared, self._parsed = file, declared, parsed

    def __reduce__(self) -> tuple[type, tuple[RecordsFile, Declarations]]:
        return SavedRecords, (self.file, self.declared)

    def encoded(self, saved: SavedTopic, encoders: saved_topic.Encoders) -> SavedTopic:
        """Returns the dump `saved` with its records, which have the schema ids of `encoders`."""
        if self._parsed is not None:
            return saved._replace(records=self._parsed)
        with _opened(self.file) as stream:
            return _stream(self.file, stream, lambda _: None, encoders)[0]

    def for_several_passes(self) -> Iterable[NewRecord]:
        """Returns the records of a small file as a list. A large file is parsed again at each pass."""
        with _opened(self.file):
            is_small = self.file.path.stat().st_size <= _MAX_PARSED_BYTES
        return list(self) if is_small else self

    def __iter__(self) -> Iterator[NewRecord]:
        with _opened(self.file) as stream:
            yield from _stream(self.file, stream, lambda _: None, None)[1]


def read_saved(
    file: RecordsFile, warn: Warn, declared: Declarations, encoders: saved_topic.Encoders
) -> SavedTopic | None:
    """Returns the topic if `load` reads the file, or None if `produce` does. Raises ProjectError."""
    if not _has_whole_records(file):
        return None
    used: list[Encoder | None] = []

    def noting(topic: str) -> tuple[Encoder | None, Encoder | None]:
        used.extend(chosen := encoders(topic))
        return chosen

    with _opened(file) as stream:
        saved, _ = _stream(file, stream, lambda warning: warn(f"{file.path}: {warning}"), noting)
    parsed = saved.records if saved.is_dump and not any(used) else None  # another registry may give other ids
    return saved._replace(records=SavedRecords(file, declared, parsed))


def _stream(
    file: RecordsFile, stream: File, warn: Warn, encoders: saved_topic.Encoders | None
) -> tuple[SavedTopic, Iterator[NewRecord]]:
    encoders, is_handwritten = None if file.no_schemas else encoders, file.input == "records"
    return saved_topic.stream_file(
        stream, file.topic, warn, read_options(file), encoders=encoders, is_handwritten=is_handwritten
    )


def read_records(
    file: RecordsFile, warn: Warn, values: Encoder | None = None, keys: Encoder | None = None
) -> Iterator[NewRecord]:
    """Yields the records of a file that `produce` reads. Errors and warnings start with its path. Raises ProjectError.

    `values` has the latest schema of `file.schema`, and `keys` has that of `file.key_schema`, each with its message.
    Without these options, they have `file.types`."""
    with _opened(file) as stream:
        reader = InputReader(_format(file), read_options(file), values, keys)
        key = None if file.fixed_key is None else reader.encode_key(file.fixed_key.encode())
        headers = [(name, value.encode()) for name, _, value in (entry.partition("=") for entry in file.header)]
        is_empty = True
        for record in with_common_fields(reader.records(stream), key, headers or None, file.partition):
            is_empty = False
            yield record
        if is_empty:
            warn(f"{file.path}: it has no records")


def _has_whole_records(file: RecordsFile) -> bool:
    """Returns whether `load` reads the file. That includes a damaged saved topic, so that it is not stored as lines."""
    if file.input not in (None, "records"):
        return False
    plain = RecordsFile(file.path, file.topic, encoding=file.encoding, input=file.input)
    given = [name for name in PRODUCE_KEYS if getattr(file, name) != getattr(plain, name)]
    with _opened(file) as stream:
        if not saved_topic.is_start(stream.peek(1)):
            if not file.input and tool_of(stream) is None:
                return False
            given = [name for name in given if name not in _ENCODING_KEYS]
        if given:
            kind = "it has whole records" if file.input else "it is a saved topic or a dump, which has whole records"
            raise ValueError(
                f'{kind}, so `{given[0]}` does not apply: leave that out, or set `input = "json"` to store each object '
                "as a value"
            )
    return True


def _format(file: RecordsFile) -> InputFormat:
    separator = separator_of(file.key_separator) if file.key_separator else None
    return InputFormat(str(file.path), file.input, file.key, separator, file.tombstones)


@contextmanager
def naming(file: RecordsFile) -> Iterator[None]:
    """Turns a ValueError into a ProjectError."""
    try:
        yield
    except ValueError as error:
        raise ProjectError(f"{file.origin}: {error}") from None


@contextmanager
def _opened(file: RecordsFile) -> Iterator[File]:
    try:
        with io.BufferedReader(io.FileIO(file.path), PEEK_BYTES) as stream:
            yield stream
    except OSError as error:
        raise ProjectError(f"{file.path}: cannot read it: {error.strerror}") from None
    except ValueError as error:
        raise ProjectError(f"{file.path}: {error}") from None
