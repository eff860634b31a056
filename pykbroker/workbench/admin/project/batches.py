"""Encodes the records of a file as batches, which are the same at each start and on each node. Raises ConfigError."""

from collections.abc import Generator, Iterable, Iterator, Sequence
from itertools import count
from typing import Final, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.record.compression import CODEC_NAMES
from pykbroker.workbench.admin.records.sending import Batch, Target, encode_batches
from pykbroker.workbench.project.model import ProjectError, RecordsFile
from pykbroker.workbench.serde.batches import batch_of, size_of
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.partitioners import choose_partition, chosen
from pykbroker.workbench.serde.record import NewRecord, new_record

_CHUNK_BYTES: Final = 2**20


class Chunk(NamedTuple):
    records: list[NewRecord]
    batches: list[Batch]


def placed(records: Iterable[NewRecord], file: RecordsFile, partitions: int) -> Iterator[tuple[int, NewRecord]]:
    """Yields each record after its partition."""
    round_robin, partitioner = count(), chosen(None, WriteRules(file.partitioner, window=file.types.window))
    for record in records:
        try:
            yield choose_partition(file.topic, partitions, record, round_robin, partitioner), record
        except KafkaError as error:
            raise ProjectError(f"{file.origin}: {error.message}") from None


def chunks_of(
    records: Iterable[NewRecord],
    topic: Target,
    file: RecordsFile,
    totals: list[int],
    skipped: Sequence[int],
    *,
    is_saved: bool,
) -> Generator[Chunk]:
    """Counts each partition's records in `totals`, and leaves out the first `skipped` of them.

    With `is_saved`, a record that is too large is compressed without the option, as `load` does.
    """
    chunk: list[NewRecord] = []
    size = 0
    for number, record in placed(records, file, len(totals)):
        totals[number] += 1
        if totals[number] > skipped[number]:
            chunk.append(new_record((record.value, record.key, record.headers, number, record.timestamp, record.line)))
        size += size_of(record)  # skipped records count too, so that the chunks always end at the same records
        if size >= _CHUNK_BYTES:
            yield _encode(chunk, topic, file, is_saved)
            chunk, size = [], 0
    yield _encode(chunk, topic, file, is_saved)


def _encode(records: list[NewRecord], topic: Target, file: RecordsFile, is_saved: bool) -> Chunk:
    batches = encode_batches(topic, records, count(), may_compress=is_saved or bool(file.compression))
    for position, batch in enumerate(batches):
        if len(batch.data) > (limit := min(topic.max_message_bytes, topic.segment_bytes)):
            name = "max.message.bytes" if limit == topic.max_message_bytes else "segment.bytes"
            problem = f"the record is larger than {name} of {topic.topic} allows ({limit:,})"
            advice = "" if is_saved or file.compression else ". Raise that config, or set `compression`"
            raise rejection(file, records[batch.indexes[0]], problem + advice)
        if file.compression:
            data = batch_of([records[index] for index in batch.indexes], topic.now, CODEC_NAMES[file.compression])
            batches[position] = batch._replace(data=data) if len(data) <= limit else batch
    return Chunk(records, batches)


def rejection(file: RecordsFile, record: NewRecord, problem: str | None) -> ProjectError:
    if problem and "without key" in problem:
        advice = "Give each record a key, for example with `key` or `key_separator` below the topic"
        problem = f"{problem}. {advice}, or set the topic's `cleanup.policy` to `delete`"
    return ProjectError(f"{file.origin}: {record.explain(problem or 'the record is invalid')}")
