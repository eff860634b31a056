"""Writes the records of a project, each of them once.

A file is loaded only into a topic that has never had a record, so a partition's end offset counts the records that an
interrupted load has written. All nodes send the same batches as the same idempotent producer, so that a leader stores
only the first copy of each.
"""

import logging
from collections.abc import Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import NamedTuple

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import BrokerUnavailable
from pykbroker.admin.project.batches import Chunk, Destination, chunks_of, opened, rejection
from pykbroker.admin.project.ledger import BEGUN, ENDED, Ledger, ends_of, ensure_compacted, identity_of, target
from pykbroker.admin.project.schemas import with_schemas
from pykbroker.admin.project.state import StartRecords, Warn
from pykbroker.admin.records.loading import limits_of
from pykbroker.admin.records.sending import Batch, RecordRejected, Target, send
from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import PROJECT_TOPIC
from pykbroker.project.model import RecordsFile
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.registry.claims import as_producer, producer_id_at
from pykbroker.registry.store import TailPosition
from pykbroker.serde.record import NewRecord
from pykbroker.text import words

LOG = logging.getLogger("pykbroker.project")


class Progress(NamedTuple):
    """`written` has the number of the file's records that each partition has already."""

    producer_id: int
    written: list[int]


async def load_once(cluster: Cluster, files: Mapping[str, StartRecords], warn: Warn) -> None:
    """Loads or completes each topic's file, or warns why it does not."""
    await ensure_compacted(cluster, PROJECT_TOPIC, warn)
    ledger = Ledger(cluster)
    await ledger.refresh()
    for name, records in files.items():
        if problem := await _load(cluster, ledger, name, records, warn):
            warn(f"{records.file.path} {problem}. To load it, delete the topic and start again")


async def _load(cluster: Cluster, ledger: Ledger, name: str, records: StartRecords, warn: Warn) -> str | None:
    identity = await identity_of(cluster, name)
    if ledger.get(identity, ENDED) == records.digest:
        return None
    ends = await ends_of(cluster, name)
    progress = Progress(producer_id_at(TailPosition(identity, 0, 0)), [end.offset for end in ends])
    plan = f"{records.digest} {len(ends)}"  # with other partitions, the offsets would count other records
    if any(progress.written):
        await ledger.refresh()  # another node may have written those records just now
        if (loaded := ledger.get(identity, ENDED)) is not None:
            return None if loaded == records.digest else f"has changed since it was loaded into {name}"
        if (begun := ledger.get(identity, BEGUN)) is None:
            return f"is not loaded, because {name} has had records already"
        if begun != plan or any(end.producer_id not in (None, progress.producer_id) for end in ends):
            return f"is only partly loaded, because it or the topic {name} has changed since an interrupted start"
    else:
        await ledger.add(identity, BEGUN, plan)
    totals = await write_file(cluster, name, records, warn, progress)
    if any(end.offset < total for end, total in zip(await ends_of(cluster, name), totals, strict=False)):
        raise BrokerUnavailable(f"not all records of {name} are committed")
    if any(totals):  # a file without records may still get some
        await ledger.add(identity, ENDED, records.digest)
    return None


async def write_file(
    cluster: Cluster, name: str, records: StartRecords, warn: Warn, progress: Progress | None = None
) -> list[int]:
    """Streams a file into a topic. Returns the number of its records for each partition."""
    topic, file = await target(cluster, name), records.file
    totals = [0] * len(topic.leaders)
    written = list(totals) if progress is None else progress.written
    destination = Destination(len(totals), *await limits_of(cluster, name))
    content = await with_schemas(cluster, partial(opened, file, records.saved, destination, warn))
    with closing(chunks_of(content, topic, file, totals, written)) as chunks:
        sequences = list(written)
        while (chunk := await trio.to_thread.run_sync(next, chunks, None)) is not None:
            for batch in chunk.batches:
                data = batch.data
                if progress is not None:
                    data = as_producer(data, progress.producer_id, sequences[batch.partition])
                    sequences[batch.partition] += len(batch.indexes)
                await _send(cluster, topic, batch._replace(data=data), chunk, file)
    LOG.info("%s has the %s of %s", name, words.count(sum(totals), "record"), file.path)
    return totals


async def write_kept(cluster: Cluster, name: str, records: Sequence[NewRecord], file: RecordsFile) -> None:
    """Writes records from memory. They are few, so they are encoded on the event loop."""
    topic = await target(cluster, name)
    for chunk in chunks_of(records, topic, file, [0] * len(topic.leaders), [0] * len(topic.leaders)):
        for batch in chunk.batches:
            await _send(cluster, topic, batch, chunk, file)


async def _send(cluster: Cluster, topic: Target, batch: Batch, chunk: Chunk, file: RecordsFile) -> None:
    try:
        await send(cluster, topic, batch)
    except RecordRejected as error:
        raise rejection(file, chunk.records[error.index], error.message) from None
    except KafkaError as error:
        # This error means that another node is ahead. The end offsets are checked after the last batch.
        if error.code != ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
            raise
