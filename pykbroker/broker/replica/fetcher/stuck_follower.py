"""The leader's check for damage that keeps a follower from catching up. Fetch itself does not read the batches."""

from weakref import WeakKeyDictionary

from pykbroker.broker.log.records.stored import check_at
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition
from pykbroker.broker.replica.partition import Partition

# The last fetch offset that was checked for each follower, because a throttled follower also repeats its fetch.
_CHECKED: WeakKeyDictionary[UnifiedLog, dict[int, int]] = WeakKeyDictionary()


def is_newly_stuck(partition: Partition, fetched: FetchedPartition, follower_id: int) -> bool:
    """Returns whether a fetch below the log end is the first repetition of the follower's previous one.

    Call it before the fetch is recorded. Raises KafkaError if the fetch begins at a damaged batch.
    """
    log, offset = partition.log, fetched.row.fetch_offset
    follower = None if partition.in_sync is None else partition.in_sync.followers.get(follower_id)
    is_repeated = follower is not None and follower.log_end_offset == offset
    own_segment = log.segments[log.segment_for(offset)].path(".log")
    if is_repeated or (fetched.regions and fetched.regions[0].file.path != own_segment):
        try:
            check_at(log, offset)
        except OSError as error:
            raise log.storage_error(error) from error
    if is_repeated and fetched.regions and _CHECKED.setdefault(log, {}).get(follower_id) != offset:
        _CHECKED[log][follower_id] = offset
        return True
    return False
