"""The endpoint that writes the records of a file.

A saved topic is never encoded again, whichever schema is selected.
"""

import io
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.errors import KafkaError
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.records.appending import send_all
from pykbroker.workbench.admin.records.decoded import OwnSchemas
from pykbroker.workbench.admin.records.destination import OwnTopic, in_waiting_thread
from pykbroker.workbench.admin.records.search import NoSuchTopic
from pykbroker.workbench.admin.records.sending import Batch, Target
from pykbroker.workbench.admin.records.types import rules_of
from pykbroker.workbench.loading.content import Content, Rows, SavedRecords
from pykbroker.workbench.loading.limits import RecordRejected
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.serde import input_file, saved_topic
from pykbroker.workbench.serde.csv_layout.summary import TableSummary
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.dumps.recognition import likely_tool, tool_of
from pykbroker.workbench.serde.encoders import Choice, encoders_for_records, encoders_for_rows
from pykbroker.workbench.serde.options import PAGE, ReadOptions
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic
from pykbroker.workbench.serde.temporary.spool import RecordSpool, Spool, SpoolReader, pieces
from pykbroker.workbench.serde.text import PEEK_BYTES, File, in_memory
from pykbroker.workbench.web.api.endpoint import endpoint, with_warnings
from pykbroker.workbench.web.api.records.producing import existing_target
from pykbroker.workbench.web.messages import MAX_SAVED_TOPIC_BYTES, UPLOAD_PATH, Response

_RECORDS = "records"  # the format of records that were written by hand
_MAX_FILE_BYTES, _MAX_RECORDS = 10_000_000, 200_000
_MAX_SAVED_RECORDS = 3_000_000  # the page's largest download has fewer, even if they are empty
_MAX_RECORD_BYTES = 200_000_000  # total size of all records, which can exceed the file's: CSV rows repeat column names
_PIECE_BYTES = 8 << 20  # the memory of the records that are encoded together


class Produced(NamedTuple):
    """`warnings` has the notices about a saved topic or a dump. `table` is null unless the file is CSV."""

    records: int
    warnings: list[str]
    table: TableSummary | None


class UploadProgress(NamedTuple):
    """Counts of records. `written` is null until the whole file has been checked."""

    read: int
    written: int | None


@dataclass
class _Progress:
    read: int = 0
    written: int | None = None

    def counting(self, records: Iterator[NewRecord]) -> Iterator[NewRecord]:
        for record in records:
            self.read += 1
            yield record


class _Running:
    """The uploads that are running, each with its topic and its file's name."""

    def __init__(self, _: Cluster) -> None:
        self.uploads: dict[object, tuple[str, str, _Progress]] = {}

    @contextmanager
    def upload(self, topic: str, name: str) -> Iterator[_Progress]:
        key, progress = object(), _Progress()
        self.uploads[key] = topic, name, progress
        try:
            yield progress
        finally:
            del self.uploads[key]


@endpoint("GET", "/api/records/upload_progress")
async def upload_progress(cluster: Cluster, topic: str, name: str) -> UploadProgress:
    """Returns how far the latest running upload of the file `name` to the topic is."""
    running = reversed(cluster.part(_Running).uploads.values())
    progress = next((upload[2] for upload in running if upload[:2] == (topic, name)), _Progress())
    return UploadProgress(progress.read, progress.written)


class _Upload(NamedTuple):
    """A file, its first bytes, and how its records are made. `key` names a field or column."""

    name: str
    content: bytes | Spool
    head: bytes
    input: str | None
    key: str | None
    options: ReadOptions
    values: Choice
    keys: Choice
    load_dump: bool
    max_records: int


class _Topic(OwnTopic):
    """The page neither creates a topic nor changes its retention. It writes in pieces, which limits the memory."""

    progress: _Progress

    async def _look(self) -> None:
        await super()._look()
        if self._target is None:
            raise NoSuchTopic(self.name)

    def may_lift_retention(self) -> bool:
        return False

    def _rejection(self, error: RecordRejected) -> Exception:
        return ValueError(str(error))

    def write(self, records: Iterable[NewRecord]) -> int:
        for piece in pieces(records, _PIECE_BYTES):
            self.progress.written = super().write(piece)
        return self.progress.written or 0

    async def _send(self, target: Target, records: list[NewRecord], batches: list[Batch]) -> int:
        progress, report = self.progress, partial(setattr, self.progress, "written")
        try:
            return await send_all(self._cluster, target, records, batches, report, progress.written or 0)
        except (KafkaError, BrokerUnavailable) as error:
            written = progress.written or 0
            raise LookupError(f"Stopped after {written:,} of {progress.read:,} records: {error}") from error


@endpoint("POST", UPLOAD_PATH, int | Produced, public=True)
async def produce_file(
    cluster: Cluster,
    topic: str,
    name: str,
    content: bytes | Spool,
    key: str = "",
    delimiter: str | None = None,
    header_row: int | None = None,
    encoding: str | None = None,
    details: bool = False,
    schema: str | int | None = None,
    key_schema: str | int | None = None,
    message: str | None = None,
    key_message: str | None = None,
    decimal: str | list[str] | None = None,
    date_order: str | None = None,
    first_year: int | None = None,
    time_zone: str | None = None,
    units: list[str] | None = None,
    columns: list[str] | None = None,
    nulls: list[str] | None = None,
    clock_change: str | None = None,
    month_language: str | None = None,
    no_header: bool = False,
    column_names: str | list[str] | None = None,
    load_dump: bool = False,
    now: bool = False,
    no_schemas: bool = False,
    keep_ids: bool = False,
    by_key: bool = False,
    raw: bool = False,
    key_raw: bool = False,
    partitioner: str | None = None,
    input: str | None = None,  # noqa: A002 (the option's name in all front ends)
    timestamp_field: str | None = None,
    last_row: int | None = None,
) -> Response:
    """Writes the records of a file, and returns their number. At most 10 MB and 200,000 records.

    A saved topic is limited only by the size of the request.

    `name` is the file's name, which helps to tell lines of text, JSON, CSV and a saved topic apart. `input` sets the
    format instead: lines, jsonl, json, csv, tsv, binary for the whole file as one record, or records for JSON lines
    with `value` and any of `key`, `headers`, `timestamp` and `partition`.
    `key` names a field or column. Nothing is written of a file that has
    two plausible readings, or a record that the topic would reject. With `load_dump`, the records in a dump that
    `pykbroker load` reads are restored. Otherwise a dump needs `input`. `now`, `no_schemas`, `keep_ids` and `by_key`
    are that command's options, for a dump or a saved topic. `partitioner` hashes the keys of any file (default: the
    project's). Without `now`, nothing is written if the topic would soon delete old records.
    `timestamp_field` names the field or column with each record's timestamp. The options for times below apply to it.

    `delimiter` and `header_row` (a line number from 1) are detected if they are null. A code page needs `encoding`.
    `last_row` reads all CSV rows up to that line, and no others.
    Warnings about a load are listed in the response header Pykbroker-Warnings, as JSON.
    With `details`, the body has them too, and for CSV the names that were taken and the number of skipped rows.
    With `no_header`, the first CSV row is a record too, and `column_names` or the schema's fields name the columns.

    `schema`, `key_schema`, `message`, `key_message`, `raw` and `key_raw` are as in /api/records/produce. The project's
    schemas for the topic are the default, unless `raw` or `key_raw` is true. A saved topic is not encoded again.
    With a schema, these options choose among the readings of a cell: `decimal` is . or , and `date_order` is
    dmy, mdy or ymd. `first_year` is the earliest year that two digits can mean. `time_zone` is for times without an
    offset. `units` has entries such as seconds or COLUMN=seconds. `columns` has entries COLUMN=FIELD, or COLUMN= to
    leave a column out. `decimal` may also be a list with entries COLUMN=MARK. `nulls` lists the words that mean no
    value. `clock_change` is earlier or later, for times that daylight saving repeats or skips. `month_language` is
    croatian, czech or polish.
    """
    head = await in_thread(lambda: _opened(content).read(PEEK_BYTES))
    is_saved = not input and saved_topic.is_start(head)
    max_bytes, max_records = (
        (MAX_SAVED_TOPIC_BYTES, _MAX_SAVED_RECORDS) if is_saved else (_MAX_FILE_BYTES, _MAX_RECORDS)
    )
    if (content.size if isinstance(content, Spool) else len(content)) > max_bytes:
        raise ValueError(f"{name} has more than {max_bytes // 10**6} MB: use pykbroker {_command_for(head)}")
    warnings: list[str] = []
    # This runs in a thread, because ReadOptions may load a text encoding or a time zone.
    options = await in_thread(
        lambda: ReadOptions(
            delimiter,
            header_row,
            encoding,
            last_row=last_row,
            no_header=no_header,
            column_names=column_names,
            decimal=decimal,
            date_order=date_order,
            first_year=first_year,
            time_zone=time_zone,
            units=units,
            columns=columns,
            nulls=nulls,
            clock_change=clock_change,
            month_language=month_language,
            timestamp_field=timestamp_field,
            front_end=PAGE,
        )
    )
    await existing_target(cluster, topic)
    values, keys = Choice(schema, message, is_raw=raw), Choice(key_schema, key_message, is_raw=key_raw)
    key_name = key if key.strip() else None
    upload = _Upload(name, content, head, input, key_name, options, values, keys, load_dump, max_records)
    choices, rules = LoadOptions(now, no_schemas, keep_ids, by_key, partitioner), rules_of(cluster, topic)
    with cluster.part(_Running).upload(topic, name) as progress, closing(RecordSpool()) as spool:
        read = partial(_read, upload, OwnSchemas(cluster, topic), rules, choices, warnings.append, progress, spool)
        checked, table = await in_waiting_thread(read)
        own = _Topic(cluster, topic, may_compress=isinstance(checked, SavedRecords), partitioner=partitioner)
        own.progress = progress
        written = await own.fill(checked, warnings.append)
    return with_warnings(Produced(written, warnings, table) if details else written, warnings)


def _read(
    upload: _Upload,
    schemas: OwnSchemas,
    rules: WriteRules,
    choices: LoadOptions,
    warn: Callable[[str], object],
    progress: _Progress,
    spool: RecordSpool,
) -> tuple[Content, TableSummary | None]:
    name, content, options = upload.name, upload.content, upload.options
    if upload.input not in (None, _RECORDS, *input_file.FORMATS):
        formats = ", ".join((*input_file.FORMATS, _RECORDS))
        raise ValueError(f"`input` must be one of {formats}, not {upload.input!r:.40}")
    with _naming(name):
        kind = _kind_of_whole_records(upload)
    if kind is None:
        encoders = encoders_for_rows(schemas, rules, upload.values, upload.keys, options, has_keys=bool(upload.key))
    with _naming(name):
        if kind is None:
            reader = input_file.InputReader(input_file.InputFormat(name, upload.input, upload.key), options, *encoders)
            saved, stream = None, reader.records(in_memory(_opened(content).read()))  # it seeks
        else:
            saved, stream = _whole_records(upload, kind, schemas, rules, choices, warn)
        stream = _within_limits(progress.counting(stream), upload.max_records, "load" if saved else "produce")
        records: Iterable[NewRecord] = spool
        if saved and not saved.is_dump:  # other files are small
            deque(spool.passing(stream), maxlen=0)
        else:
            records = list(stream)
    if not progress.read:
        raise ValueError(f"{name} holds no records{'' if upload.head.strip() else ': it is empty'}")
    if saved:
        return SavedRecords(saved._replace(records=records), choices, rules, PAGE, warn), None
    return Rows(records, rules, PAGE, has_event_time=bool(options.timestamp_field)), reader.table


def _opened(content: bytes | Spool) -> File:
    return io.BufferedReader(SpoolReader(content), PEEK_BYTES) if isinstance(content, Spool) else in_memory(content)


@contextmanager
def _naming(name: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None


def _kind_of_whole_records(upload: _Upload) -> str | None:
    """Returns what to call a file that `load` reads, or None if `produce` reads it."""
    if upload.input:
        return "a file of records" if upload.input == _RECORDS else None
    if upload.load_dump and tool_of(_opened(upload.content)) is not None:
        return "a dump"
    decoding = upload.options if upload.options.encoding else None  # a saved topic is Unicode
    return "a saved topic" if saved_topic.is_start(upload.head, decoding) else None


def _whole_records(
    upload: _Upload,
    kind: str,
    schemas: OwnSchemas,
    rules: WriteRules,
    choices: LoadOptions,
    warn: Callable[[str], object],
) -> tuple[SavedTopic, Iterator[NewRecord]]:
    if upload.key:
        raise ValueError(f"{kind} has its own keys: name no field for the key")
    if upload.options.timestamp_field:
        raise ValueError("its records have their own timestamps: leave out `timestamp_field`")
    is_handwritten, parts = upload.input == _RECORDS, (upload.values, upload.keys)
    # The dialog preselects any schema of the topic, which says nothing about a dump.
    values, keys = parts if is_handwritten else (Choice(message=part.message, is_raw=part.is_raw) for part in parts)
    return saved_topic.stream_file(
        _opened(upload.content),
        schemas.topic,
        warn,
        upload.options,
        encoders=None if choices.no_schemas else lambda _: encoders_for_records(schemas, rules, PAGE, values, keys),
        is_handwritten=is_handwritten,
    )


def _command_for(head: bytes) -> str:
    return "load" if saved_topic.is_start(head) or likely_tool(head) else "produce"


def _within_limits(records: Iterator[NewRecord], max_records: int, command: str) -> Iterator[NewRecord]:
    size = 0
    for number, record in enumerate(records, 1):
        size += len(record.value or b"") + len(record.key or b"")
        if number > max_records:
            raise ValueError(f"it has more than {max_records:,} records: use pykbroker {command}")
        if size > _MAX_RECORD_BYTES:
            raise ValueError(f"its records have more than 200 MB: use pykbroker {command}")
        yield record
