"""Compares two copies of a partition in different log directories. Kafka refuses to start with them.

An interrupted move leaves two copies. So does a directory that returns after a start without it, because that start
has created its partitions again.
"""

import os
from collections import deque

from pykbroker.broker.log.directory.saved_copies import paths_in
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError
from pykbroker.record.schemas_mark import LOSS_KEY

_MARK_BYTES = 128  # a batch's header, and its first record up to the end of that key


def continues(log: UnifiedLog, other: UnifiedLog) -> bool:
    """Returns whether `log` is the same log as `other`, with more records at its end."""
    if log.topic_id != other.topic_id:
        return False
    if _has_only_a_mark(other):
        return log.log_end_offset > 0 and not _has_only_a_mark(log)
    return log.log_end_offset > other.log_end_offset and _has_last_batch_of(log, other)


def makes_redundant(log: UnifiedLog, other: UnifiedLog) -> bool:
    """Returns whether `other` can be deleted without losing a record or a saved copy. Raises OSError."""
    own, others = ({os.path.basename(path) for path in paths_in(each.directory)} for each in (log, other))
    return others <= own and (_has_last_batch_of(log, other) or (_has_only_a_mark(other) and continues(log, other)))


def _has_only_a_mark(log: UnifiedLog) -> bool:
    """Returns whether this is a log of `_schemas` that was created again after a loss, and has got no schema."""
    first, is_schemas = log.segments[0], log.topic_partition.topic == "_schemas"
    return is_schemas and log.log_end_offset == 1 and LOSS_KEY in first.read(0, min(first.size, _MARK_BYTES))


def _has_last_batch_of(log: UnifiedLog, other: UnifiedLog) -> bool:
    """A batch includes its offset and leader epoch, so two logs that share it have had the same records up to there."""
    theirs = next((segment for segment in reversed(other.segments) if segment.size), None)
    if theirs is None:
        return True
    try:
        tail = deque(theirs.batches_from(other.log_end_offset), maxlen=1)
        if not tail or log.topic_id != other.topic_id:
            return False
        last = tail[0]
        ours = log.segments[log.segment_for(last.last_offset)]
        same = ours.find(last.last_offset)
        return same is not None and ours.read(same.position, same.size) == theirs.read(last.position, last.size)
    except KafkaError:
        return False  # a damaged copy proves nothing, so both are kept
