"""Reads a topic's records file: a saved topic or a dump as `load` does, and any other file as `produce` does."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from pykbroker.project.keys import PRODUCE_KEYS
from pykbroker.project.model import ProjectError, RecordsFile
from pykbroker.serde import saved_topic
from pykbroker.serde.dumps.reader import tool_of
from pykbroker.serde.input_file import InputFormat, InputReader, separator_of, with_common_fields
from pykbroker.serde.json_file import up_to_text
from pykbroker.serde.options import ReadOptions
from pykbroker.serde.record import NewRecord
from pykbroker.serde.saved_topic import SavedTopic
from pykbroker.serde.text import File, raw_text

if TYPE_CHECKING:
    from pykbroker.serde.schema_records import Encoder

_SAVED_START = r'\s*\{.*"format":\s*"pykbroker topic'

Warn = Callable[[str], object]


def saved_head(file: RecordsFile) -> SavedTopic | None:
    """Returns the topic without its records if `load` reads the file, or None if `produce` does.

    Raises ProjectError."""
    with _opened(file) as stream:
        saved = _saved(file, stream, lambda _: None)  # read_records() reports the warnings
        return saved[0] if saved else None


def read_records(
    file: RecordsFile, warn: Warn, values: "Encoder | None" = None, keys: "Encoder | None" = None
) -> Iterator[NewRecord]:
    """Yields the records of the file. Errors and warnings start with its path. Raises ProjectError.

    `values` has the latest schema of `file.schema` with `file.message`, and `keys` has that of `file.key_schema`.
    The records of a saved topic keep the schema ids that they have in the file."""

    def report(warning: str) -> None:
        warn(f"{file.path}: {warning}")

    with _opened(file) as stream:
        if saved := _saved(file, stream, report):
            for record in saved[1]:
                yield record._replace(timestamp=None) if file.now else record
            return
    with _opened(file) as stream:
        options = read_options(file, report)
        reader = InputReader(_format(file), options, values, keys)
        key = None if file.fixed_key is None else reader.encode_key(file.fixed_key.encode())
        headers = [(name, value.encode()) for name, _, value in (entry.partition("=") for entry in file.header)]
        is_empty = True
        for record in with_common_fields(reader.records(stream), key, headers or None, file.partition):
            is_empty = False
            yield record
        if is_empty:
            report("it has no records")


def _saved(file: RecordsFile, stream: File, warn: Warn) -> tuple[SavedTopic, Iterator[NewRecord]] | None:
    if file.input or not _is_for_load(file):
        return None
    plain = RecordsFile(file.path, file.topic)
    if given := [name for name in PRODUCE_KEYS if getattr(file, name) != getattr(plain, name)]:
        raise ValueError(
            f"it is a saved topic or a dump, which has whole records, so `{given[0]}` does not apply: "
            'leave that out, or set `input = "jsonl"` to store each line as a value'
        )
    return saved_topic.stream_file(stream, file.topic, warn)


def _is_for_load(file: RecordsFile) -> bool:
    """A damaged saved topic counts too, so that its lines do not become values."""
    with file.path.open("rb") as stream:
        if re.match(_SAVED_START, "".join(up_to_text(raw_text(stream).lines))):
            return True
    with file.path.open("rb") as stream:
        return tool_of(stream) is not None


def read_options(file: RecordsFile, warn: Warn) -> ReadOptions:
    """Raises ValueError if an option is invalid."""
    options = _ProjectOptions(
        warn,
        file.delimiter,
        file.header_row,
        file.encoding,
        no_header=file.no_header,
        column_names=file.columns[0] if len(file.columns) == 1 else file.columns or None,
        decimal=file.decimal,
        date_order=file.date_order,
        first_year=file.first_year,
        time_zone=file.time_zone,
        clock_change=file.clock_change,
        month_language=file.month_language,
        nulls=file.null,
        units=file.unit,
        columns=file.column,
        is_command=True,
    )
    if not (file.schema or file.key_schema):
        options.reject_cell_options()
    return options


class _ProjectOptions(ReadOptions):
    """Names the options in messages as pykbroker.toml spells them."""

    def name(self, option: str) -> str:
        return f"`{_key_of(option)}`"

    def setting(self, option: str, value: str | int) -> str:
        return f"`{_key_of(option)} = {json.dumps(value, ensure_ascii=False)}`"


def _key_of(option: str) -> str:
    return "columns" if option == "column_names" else option.removesuffix("s")


def _format(file: RecordsFile) -> InputFormat:
    separator = separator_of(file.key_separator) if file.key_separator else None
    return InputFormat(str(file.path), file.input, file.key, separator, file.tombstones)


@contextmanager
def _opened(file: RecordsFile) -> Iterator[File]:
    try:
        with file.path.open("rb") as stream:
            yield stream
    except OSError as error:
        raise ProjectError(f"{file.path}: cannot read it: {error.strerror}") from None
    except ValueError as error:
        raise ProjectError(f"{file.path}: {error}") from None
