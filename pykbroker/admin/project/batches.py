"""Reads a records file into batches, which are the same at each start and on each node. Raises ConfigError."""

from collections.abc import Generator, Iterable, Iterator, Sequence
from itertools import count
from typing import Final, NamedTuple

from pykbroker.admin.project.schemas import Schemas
from pykbroker.admin.project.state import Warn
from pykbroker.admin.records.sending import Batch, Target, encode_batches
from pykbroker.errors import KafkaError
from pykbroker.project.model import ProjectError, RecordsFile
from pykbroker.project.records import read_records, saved_head
from pykbroker.record.compression import CODEC_NAMES
from pykbroker.registry.errors import Code, RegistryError
from pykbroker.registry.transfer.frames import Rewriter
from pykbroker.registry.transfer.restore import restore
from pykbroker.schemas.base import PROTOBUF
from pykbroker.serde.batches import batch_of, size_of
from pykbroker.serde.partitioners import choose_partition
from pykbroker.serde.record import NewRecord
from pykbroker.serde.schema_records import Encoder
from pykbroker.text.near_names import most_similar

_CHUNK_BYTES: Final = 2**20


class Chunk(NamedTuple):
    records: list[NewRecord]
    batches: list[Batch]


def opened(partitions: int | None, file: RecordsFile, warn: Warn, schemas: Schemas) -> Iterator[NewRecord]:
    """Registers or looks up the schemas of the file. Returns an iterator that no longer needs the registry."""
    if (saved := saved_head(file)) is None:
        values = _encoder(file, file.schema, file.message, schemas) if file.schema else None
        keys = _encoder(file, file.key_schema, None, schemas) if file.key_schema else None
        return read_records(file, warn, values, keys)

    def named(warning: str) -> None:
        warn(f"{file.path}: {warning}")

    carried = () if file.no_schemas else saved.schemas
    rewriter = Rewriter(carried, restore(schemas.call, carried, named, file.topic))
    keeps_partitions = partitions is None or saved.fits(partitions)
    if saved.is_dump and not keeps_partitions:
        named(f"the dump needs {saved.partitions} partitions, so its records are partitioned again")

    def records() -> Iterator[NewRecord]:
        for record in map(rewriter.rewrite, read_records(file, warn)):
            yield record if keeps_partitions else record._replace(partition=None)
        if not file.no_schemas:
            rewriter.report(named)

    return records()


def _encoder(file: RecordsFile, subject: str, message: str | None, schemas: Schemas) -> Encoder:
    try:
        latest = schemas.latest(subject)
    except RegistryError as error:
        if error.code != Code.SUBJECT_NOT_FOUND:
            raise ProjectError(f"{file.path}: cannot use the subject {subject!r}: {error}") from None
        similar = most_similar(subject, schemas.call("GET", "/subjects"))
        advice = f"did you mean {similar!r}?" if similar else "add its file to the folder that `schemas` names"
        raise ProjectError(f"{file.path}: the project has no subject {subject!r}; {advice}") from None
    if message is not None and latest.schema.TYPE != PROTOBUF:
        raise ProjectError(f"{file.path}: `message` is for Protobuf, and {subject} is {latest.schema.TYPE}")
    return Encoder(subject, latest.id, latest.schema, message)


def chunks_of(
    records: Iterable[NewRecord], topic: Target, file: RecordsFile, totals: list[int], skipped: Sequence[int]
) -> Generator[Chunk, None, None]:
    """Counts each partition's records in `totals`, and leaves out the first `skipped` of them."""
    chunk: list[NewRecord] = []
    round_robin, size = count(), 0
    for record in records:
        try:
            number = choose_partition(topic.topic, len(totals), record, round_robin)
        except KafkaError as error:
            raise ProjectError(f"{file.path}: {error.message}") from None
        totals[number] += 1
        if totals[number] > skipped[number]:
            chunk.append(record._replace(partition=number))
        size += size_of(record)  # skipped records count too, so that the chunks always end at the same records
        if size >= _CHUNK_BYTES:
            yield _encode(chunk, topic, file)
            chunk, size = [], 0
    yield _encode(chunk, topic, file)


def _encode(records: list[NewRecord], topic: Target, file: RecordsFile) -> Chunk:
    batches = encode_batches(topic, records, count(), may_compress=True)
    for position, batch in enumerate(batches):
        if len(batch.data) > (limit := min(topic.max_message_bytes, topic.segment_bytes)):
            name = "max.message.bytes" if limit == topic.max_message_bytes else "segment.bytes"
            problem = f"the record is larger than {name} of {topic.topic} allows ({limit:,})"
            raise rejection(file, records[batch.indexes[0]], problem)
        if file.compression:
            data = batch_of([records[index] for index in batch.indexes], topic.now, CODEC_NAMES[file.compression])
            batches[position] = batch._replace(data=data) if len(data) <= limit else batch
    return Chunk(records, batches)


def rejection(file: RecordsFile, record: NewRecord, problem: str | None) -> ProjectError:
    return ProjectError(f"{file.path}: {record.explain(problem or 'the record is invalid')}")
