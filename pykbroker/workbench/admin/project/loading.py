"""Writes the records of a project, each of them once.

A file is loaded only into a topic that has never had a record, so a partition's end offset counts the records that an
interrupted load has written. All nodes send the same batches as the same idempotent producer, so that a leader stores
only the first copy of each.

The note `begun` reaches the disk before the records, and the records before the note `ended`. That order cannot be kept
on a separate node's disk, and release 0.5.0 did not keep it. So a topic that ends too early is completed despite the
note. Deleting records never lowers an end offset, so deleted records are not loaded again.
"""

from collections.abc import Container, Iterator, Mapping, Sized
from contextlib import closing
from functools import partial
from typing import Final, NamedTuple

import trio

from pykbroker.broker.metadata.topic_names import PROJECT_TOPIC
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.project.batches import Chunk, chunks_of, rejection
from pykbroker.workbench.admin.project.ledger import (
    BEGUN,
    ENDED,
    End,
    Ledger,
    end_offsets,
    ends_of,
    ensure_compacted,
    identity_of,
    producer_id_for,
    target,
)
from pykbroker.workbench.admin.project.state import Loaded, StartRecords, Warn
from pykbroker.workbench.admin.records.flushing import flush_topics
from pykbroker.workbench.admin.records.sending import Batch, RecordRejected, Target, send
from pykbroker.workbench.project.model import ProjectError, RecordsFile
from pykbroker.workbench.registry.claims import as_producer
from pykbroker.workbench.serde.record import NewRecord

LOG = get_logger("pykbroker.project")
_QUICK_BYTES: Final = 256 * 1024  # kept records up to this size are encoded on the event loop


class Progress(NamedTuple):
    """`written` has the number of the file's records that each partition has already."""

    producer_id: int
    written: list[int]


class _Load(NamedTuple):
    """A file that must be written. `plan` is its note `begun`, or None if the ledger has that already."""

    topic: str
    identity: str
    progress: Progress
    plan: str | None


async def load_once(
    cluster: Cluster, files: Mapping[str, StartRecords], warn: Warn, as_rehearsed: Container[str] = ()
) -> None:
    """Loads or completes each topic's file, or warns why it does not.

    The topics in `as_rehearsed` have the partitions and the schema ids that the check of their files has assumed.
    """
    await ensure_compacted(cluster, PROJECT_TOPIC, warn)
    ledger, loads = Ledger(cluster), []
    await ledger.refresh()
    for name, records in files.items():
        await trio.lowlevel.checkpoint()
        if isinstance(outcome := await _examine(cluster, ledger, name, records, warn), _Load):
            loads.append(outcome)
        elif outcome:
            warn(f"{records.file.origin} {outcome}. To load it, delete the topic and start again")
    if timed := {load.topic: files[load.topic] for load in loads if load.plan and files[load.topic].extent}:
        from pykbroker.workbench.admin.project.lifting import lift_existing

        await lift_existing(cluster, timed, warn)
    # Each step is done for all files together, because it waits for the disk.
    await ledger.add(BEGUN, {load.identity: load.plan for load in loads if load.plan})
    written: list[_Load] = []
    try:
        for load in loads:
            name = load.topic
            # A file without records may still get some.
            if await _write_committed(cluster, name, files[name], warn, load.progress, name in as_rehearsed):
                written.append(load)
    except ProjectError:
        await _end(cluster, ledger, written, files)
        raise
    await _end(cluster, ledger, written, files)


async def _end(cluster: Cluster, ledger: Ledger, loads: list[_Load], files: Mapping[str, StartRecords]) -> None:
    if loads:
        await cluster.brokers.call_all(flush_topics, [load.topic for load in loads])
        await ledger.add(ENDED, {load.identity: files[load.topic].digest for load in loads})


async def _examine(
    cluster: Cluster, ledger: Ledger, name: str, records: StartRecords, warn: Warn
) -> _Load | str | None:
    """Returns the load that is due, or the reason why the file cannot be loaded, or None if it is loaded."""
    identity = await identity_of(cluster, name)
    if ledger.get(identity, ENDED) == records.digest:
        return await _restore_lost(cluster, ledger, name, identity, records, warn)
    if not any(offsets := await end_offsets(cluster, name)):
        return _Load(name, identity, _progress(identity, offsets), _plan(records, offsets))
    ends = await ends_of(cluster, name)
    progress = _progress(identity, [end.offset for end in ends])
    await ledger.refresh()  # another node may have written those records just now
    if loaded := ledger.loaded(identity):
        is_loaded = loaded.digest == records.digest or await _adopt(cluster, ledger, identity, records, loaded)
        return None if is_loaded else f"has changed since it was loaded into {name}"
    if (begun := ledger.get(identity, BEGUN)) is None:
        if any(end.producer_id == progress.producer_id for end in ends):
            return f"may be only partly loaded into {name}, because the note of which file was loaded is lost"
        return f"is not loaded, because {name} has had records already"
    if begun != _plan(records, ends) or _has_foreign_records(ends, progress):
        return f"is only partly loaded, because it or the topic {name} has changed since an interrupted start"
    return _Load(name, identity, progress, None)


async def _adopt(cluster: Cluster, ledger: Ledger, identity: str, records: StartRecords, loaded: Loaded) -> bool:
    """Notes a changed file as loaded if it gives the same records. Returns whether it did. Never prevents the start."""
    from pykbroker.workbench.admin.project.same_records import has_same_records

    try:
        if is_same := await has_same_records(cluster, identity, records, loaded):
            await ledger.add(ENDED, {identity: records.digest})
    except (KafkaError, BrokerUnavailable) as error:
        LOG.info("Cannot check whether %s still gives the loaded records: %s", records.file.origin, error)
        return False
    return is_same


async def _restore_lost(
    cluster: Cluster, ledger: Ledger, name: str, identity: str, records: StartRecords, warn: Warn
) -> str | None:
    """Completes a load that has ended, if the topic has lost its last records since. Never prevents the start."""
    try:
        if sum(await end_offsets(cluster, name)) >= records.summary.records:
            return None
        ends = await ends_of(cluster, name)
    except (KafkaError, BrokerUnavailable) as error:
        LOG.info("Cannot check whether %s still has all records of %s: %s", name, records.file.origin, error)
        return None
    progress = _progress(identity, [end.offset for end in ends])
    loss = f"{name} has lost records"
    if (
        not (loaded := ledger.loaded(identity))
        or loaded.partitions != len(ends)
        or _has_foreign_records(ends, progress)
    ):
        return f"is only partly loaded, because {loss} and has changed since"
    LOG.warning("Completing the load of %s, because %s, as after a power failure", records.file.origin, loss)
    try:
        await _write_committed(cluster, name, records, warn, progress, is_as_rehearsed=False)
        await cluster.brokers.call_all(flush_topics, [name])
    except (KafkaError, BrokerUnavailable, ProjectError) as error:
        return f"is only partly loaded, because {loss} that cannot be written again: {error}"
    return None


def _progress(identity: str, offsets: list[int]) -> Progress:
    return Progress(producer_id_for(identity), offsets)


def _plan(records: StartRecords, ends: Sized) -> str:
    return f"{records.digest} {len(ends)}"  # with other partitions, the offsets would count other records


def _has_foreign_records(ends: list[End], progress: Progress) -> bool:
    return any(end.producer_id not in (None, progress.producer_id) for end in ends)


async def _write_committed(
    cluster: Cluster, name: str, records: StartRecords, warn: Warn, progress: Progress, is_as_rehearsed: bool
) -> int:
    """Writes the missing records. Returns the number of the file's records."""
    totals = await write_file(cluster, name, records, warn, progress, is_as_rehearsed=is_as_rehearsed)
    if any(end < total for end, total in zip(await end_offsets(cluster, name), totals, strict=False)):
        raise BrokerUnavailable(f"not all records of {name} are committed")
    return sum(totals)


async def write_file(
    cluster: Cluster,
    name: str,
    records: StartRecords,
    warn: Warn,
    progress: Progress | None = None,
    *,
    is_as_rehearsed: bool = False,
) -> list[int]:
    """Streams a file into a topic, or the records that its check has kept. Returns their number for each partition."""
    if not records.final_configs:
        return await _write_file(cluster, name, records, warn, progress, is_as_rehearsed)
    from pykbroker.workbench.admin.records.loading import keeping_timestamps

    async with keeping_timestamps(cluster, name, records.final_configs):
        return await _write_file(cluster, name, records, warn, progress, is_as_rehearsed)


async def _write_file(
    cluster: Cluster, name: str, records: StartRecords, warn: Warn, progress: Progress | None, is_as_rehearsed: bool
) -> list[int]:
    await trio.lowlevel.checkpoint()  # nothing else waits if the leaders are local and the records are kept
    topic, file = await target(cluster, name), records.file
    totals = [0] * len(topic.leaders)
    written = list(totals) if progress is None else progress.written
    content = records.kept if is_as_rehearsed else None
    is_quick = content is not None and records.summary.size <= _QUICK_BYTES
    if content is None:
        content = await _read_again(cluster, name, records, len(totals), warn)
    with closing(chunks_of(content, topic, file, totals, written, is_saved=records.saved is not None)) as chunks:
        sequences = list(written)
        while chunk := next(chunks, None) if is_quick else await trio.to_thread.run_sync(next, chunks, None):
            for batch in chunk.batches:
                data = batch.data
                if progress is not None:
                    data = as_producer(data, progress.producer_id, sequences[batch.partition])
                    sequences[batch.partition] += len(batch.indexes)
                await _send(cluster, topic, batch._replace(data=data, is_declared=True), chunk, file)
    LOG.info("%s has the %s of %s", name, words.count(sum(totals), "record"), file.origin)
    return totals


async def _read_again(
    cluster: Cluster, name: str, records: StartRecords, partitions: int, warn: Warn
) -> Iterator[NewRecord]:
    """Returns the file's records, with the schema ids of the cluster's registry."""
    from pykbroker.workbench.admin.project.opening import Destination, opened
    from pykbroker.workbench.admin.project.schemas import with_schemas
    from pykbroker.workbench.admin.records.loading import limits_of

    destination = Destination(partitions, *await limits_of(cluster, name))
    return await with_schemas(cluster, partial(opened, records.file, records.saved, destination, warn))


async def _send(cluster: Cluster, topic: Target, batch: Batch, chunk: Chunk, file: RecordsFile) -> None:
    try:
        await send(cluster, topic, batch)
    except RecordRejected as error:
        raise rejection(file, chunk.records[error.index], error.message) from None
    except KafkaError as error:
        # This error means that another node is ahead. The end offsets are checked after the last batch.
        if error.code != ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
            raise
