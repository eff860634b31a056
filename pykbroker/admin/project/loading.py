"""Writes the records of a project, each of them once.

A file is loaded only into a topic that has never had a record, so a partition's end offset counts the records that an
interrupted load has written. All nodes send the same batches as the same idempotent producer, so that a leader stores
only the first copy of each.

The note `begun` reaches the disk before the records, and the records before the note `ended`. That order cannot be kept
on a separate node's disk, and release 0.5.0 did not keep it. So a topic that ends too early is completed despite the
note. Deleting records never lowers an end offset, so deleted records are not loaded again.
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
from pykbroker.admin.project.ledger import BEGUN, ENDED, End, Ledger, ends_of, ensure_compacted, identity_of, target
from pykbroker.admin.project.schemas import with_schemas
from pykbroker.admin.project.state import StartRecords, Warn
from pykbroker.admin.records.flushing import flush_topic
from pykbroker.admin.records.loading import limits_of
from pykbroker.admin.records.sending import Batch, RecordRejected, Target, send
from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import PROJECT_TOPIC
from pykbroker.project.model import ProjectError, RecordsFile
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
        return await _restore_lost(cluster, ledger, name, identity, records, warn)
    ends = await ends_of(cluster, name)
    progress, plan = _progress(identity, ends), _plan(records, ends)
    if any(progress.written):
        await ledger.refresh()  # another node may have written those records just now
        if (loaded := ledger.get(identity, ENDED)) is not None:
            return None if loaded == records.digest else f"has changed since it was loaded into {name}"
        if (begun := ledger.get(identity, BEGUN)) is None:
            if any(end.producer_id == progress.producer_id for end in ends):
                return f"may be only partly loaded into {name}, because the note of which file was loaded is lost"
            return f"is not loaded, because {name} has had records already"
        if begun != plan or _has_foreign_records(ends, progress):
            return f"is only partly loaded, because it or the topic {name} has changed since an interrupted start"
    else:
        await ledger.add(identity, BEGUN, plan)
    if await _write_durably(cluster, name, records, warn, progress):  # a file without records may still get some
        await ledger.add(identity, ENDED, records.digest)
    return None


async def _restore_lost(
    cluster: Cluster, ledger: Ledger, name: str, identity: str, records: StartRecords, warn: Warn
) -> str | None:
    """Completes a load that has ended, if the topic has lost its last records since. Never prevents the start."""
    try:
        ends = await ends_of(cluster, name)
    except (KafkaError, BrokerUnavailable) as error:
        LOG.info("Cannot check whether %s still has all records of %s: %s", name, records.file.path, error)
        return None
    progress = _progress(identity, ends)
    if sum(progress.written) >= records.record_count:
        return None
    loss = f"{name} has lost records"
    if ledger.get(identity, BEGUN) != _plan(records, ends) or _has_foreign_records(ends, progress):
        return f"is only partly loaded, because {loss} and has changed since"
    LOG.warning("Completing the load of %s, because %s, as after a power failure", records.file.path, loss)
    try:
        await _write_durably(cluster, name, records, warn, progress)
    except (KafkaError, BrokerUnavailable, ProjectError) as error:
        return f"is only partly loaded, because {loss} that cannot be written again: {error}"
    return None


def _progress(identity: str, ends: list[End]) -> Progress:
    return Progress(producer_id_at(TailPosition(identity, 0, 0)), [end.offset for end in ends])


def _plan(records: StartRecords, ends: list[End]) -> str:
    return f"{records.digest} {len(ends)}"  # with other partitions, the offsets would count other records


def _has_foreign_records(ends: list[End], progress: Progress) -> bool:
    return any(end.producer_id not in (None, progress.producer_id) for end in ends)


async def _write_durably(cluster: Cluster, name: str, records: StartRecords, warn: Warn, progress: Progress) -> int:
    """Writes the missing records, and flushes the topic. Returns the number of the file's records."""
    totals = await write_file(cluster, name, records, warn, progress)
    if any(end.offset < total for end, total in zip(await ends_of(cluster, name), totals, strict=False)):
        raise BrokerUnavailable(f"not all records of {name} are committed")
    await cluster.brokers.call_all(flush_topic, name)
    return sum(totals)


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
