"""Records in a connection's history where its consumer starts, and which records it is sent."""

from collections.abc import Container
from itertools import chain, islice

from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition, TopicKey
from pykbroker.broker.replica.fetch.idle.requested import RequestedPartitions
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.events.history import MAX_ENTRIES, ConnectionHistory, PartitionRead


def note_starts(
    history: ConnectionHistory, replicas: ReplicaManager, partitions: RequestedPartitions, denied: Container[TopicKey]
) -> None:
    """Records the partitions that the connection fetches for the first time, unless the fetch is going to fail."""
    history.max_fetched = len(partitions)
    history.has_gaps |= len(partitions) > MAX_ENTRIES
    for entry in islice(chain(partitions.to_read(), partitions.idle_entries()), MAX_ENTRIES):
        name = entry.topic if isinstance(entry.topic, str) else replicas.name_of(entry.topic)
        if name is None or (name, entry.partition) in history.reads or entry.topic in denied:
            continue
        partition = replicas.find(name, entry.partition)
        if (
            partition is not None
            and partition.log.log_start_offset <= entry.fetch_offset <= partition.log.log_end_offset
        ):
            _start(history, partition, entry.fetch_offset)


def _start(history: ConnectionHistory, partition: Partition, offset: int) -> PartitionRead | None:
    log = partition.log
    now = history.fetched_at or 0.0
    read = PartitionRead(partition.topic_id, offset, log.log_start_offset, log.high_watermark, log.compactions, now)
    read.leader_epoch = partition.leader_epoch
    return read if history.put(history.reads, partition.topic_partition, read) else None


def note_sent(history: ConnectionHistory, fetched: list[FetchedPartition], max_bytes: int) -> None:
    """Records the results that have records. This is a hot path for a consumer that follows many partitions."""
    find, is_read_committed = history.reads.get, history.is_read_committed
    for sent in fetched:
        if (size := sent.size) and (partition := sent.partition) is not None:
            row, read = sent.row, find(partition.topic_partition)
            offset = row.fetch_offset
            if read is None or read.latest is None or read.latest[2] != offset:
                read = _continue(history, partition, sent, read)
                if read is None:
                    continue
            read.latest = offset, size, sent.last_stable_offset if is_read_committed else sent.high_watermark
            max_bytes -= size
            if size >= row.max_bytes or max_bytes <= 0:
                file, position, length = sent.regions[-1]
                read.cut = offset, file.path, position + length


def _continue(
    history: ConnectionHistory, partition: Partition, sent: FetchedPartition, read: PartitionRead | None
) -> PartitionRead | None:
    """Notes a start or a seek, if the fetch is one. Returns the partition's entry, or None if there is no room."""
    offset = sent.row.fetch_offset
    if read is None or read.topic_id != partition.topic_id:
        history.has_gaps |= read is not None and read.latest is not None  # the topic was created again
        return _start(history, partition, offset)
    if (latest := read.latest) is None:
        follows = offset == read.first
    else:
        follows = latest[0] < offset <= latest[2]
        if follows and read.cut is not None and read.cut[0] == latest[0]:
            file, position, _ = sent.regions[0]
            follows = position <= (read.cut[2] if file.path == read.cut[1] else 0)
    if not follows:
        history.on_seek(read, offset, partition.leader_epoch)
    return read
