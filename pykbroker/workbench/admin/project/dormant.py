"""Lets a kit create a declared topic's logs and records at their first use. replica/dormant_topics.py wakes them."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_hidden
from pykbroker.broker.replica.dormant_topics import DormantTopics, FirstRecords, Written, due_ms
from pykbroker.broker.replica.partition import Partition
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.project.state import StartRecords
from pykbroker.workbench.admin.records.sending import MAX_BATCH_BYTES, Target


def declare(kit: LocalCluster, names: Iterable[str]) -> DormantTopics:
    """Makes the topics dormant, except those that the brokers use themselves. Call it before they are created."""
    existing = kit.nodes.any().broker.image.topics
    dormant = DormantTopics(
        name for name in names if not (is_hidden(name) or name == SCHEMAS_TOPIC or name in existing)
    )
    for node in kit.nodes.serving():
        node.broker.replicas.leave_dormant(dormant)
    return dormant


def write_later(kit: LocalCluster, dormant: DormantTopics, name: str, records: StartRecords) -> bool:
    """Has the kept records written when the topic wakes.

    Returns False if the topic might reject one. The caller then writes them, so that the start reports the error.
    """
    broker, config = kit.nodes.any().broker, dormant.config_of(name)
    if records.kept is None or config is None or (topic := broker.image.topics.get(name)) is None:
        return False
    summary, now = records.summary, broker.clock.wall_ms()
    # An earlier release has its own rules for codecs.
    is_in_doubt = broker.replicas.old_min_isr is not None and records.file.compression is not None
    if is_in_doubt or not summary.is_accepted(config, len(topic.partitions), now):
        return False
    target = Target(name, [0] * len(topic.partitions), config.max_message_bytes, now, config.segment_bytes)
    is_one_batch = summary.size <= min(MAX_BATCH_BYTES, config.max_message_bytes, config.segment_bytes)
    due = due_ms(config, min(summary.oldest, now), max(summary.newest, now), summary.size, is_one_batch=is_one_batch)
    on_written = partial(_note_arrivals, kit, kit.nodes.arrivals.reserve(summary.records))
    dormant.set_records(name, FirstRecords(partial(_batches, records, target), now, due, on_written))
    return True


def _batches(records: StartRecords, topic: Target) -> Iterator[tuple[int, bytes]]:
    from pykbroker.workbench.admin.project.batches import chunks_of

    count = len(topic.leaders)
    for chunk in chunks_of(
        records.kept or (), topic, records.file, [0] * count, [0] * count, is_saved=records.saved is not None
    ):
        yield from ((batch.partition, batch.data) for batch in chunk.batches)


def _note_arrivals(kit: LocalCluster, first_number: int, partition: Partition, batches: Sequence[Written]) -> None:
    for batch in batches:
        kit.nodes.arrivals.add_reserved(partition, batch.end, first_number + batch.position)
