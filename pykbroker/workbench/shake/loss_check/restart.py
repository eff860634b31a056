"""Decides where a group would begin to read a partition after a restart of its service."""

from enum import Enum, auto

from pykbroker.ids import TopicPartition
from pykbroker.workbench.shake.loss_check.proof import deliveries_to_service
from pykbroker.workbench.shake.observation.evidence import Evidence


class Restart(Enum):
    REPEATS = auto()  # It would read its uncommitted records again.
    AT_END = auto()
    UNKNOWN = auto()


def restart_of(run: Evidence, group: str, partition: TopicPartition) -> Restart:
    """Without a committed offset, a consumer chooses its position as it did before its first delivery.

    The broker cannot see auto.offset.reset, only which end of the partition the consumer has looked up and begun at.
    """
    if partition in run.offsets.get(group, {}):
        return Restart.REPEATS
    history, deliveries = run.history, deliveries_to_service(run.history)
    first = next(each for each in deliveries if each.partition == partition and group in each.groups)
    # A lookup after the first fetch only measures the lag.
    starts = (each.tick for each in history.starts if (each.group, each.partition) == (group, partition))
    began = max((tick for tick in starts if tick < first.tick), default=first.tick)
    lookups = [each for each in history.lookups if each.partition == partition and each.tick < began]
    # Some clients fetch on a connection of their own. Only then does the client id decide, which the test may share.
    own = [each for each in lookups if each.connection == first.connection] or [
        each for each in lookups if history.client_ids[each.connection] == history.client_ids[first.connection]
    ]
    ends = {each.is_end for each in own if each.offset == first.start}
    if True not in ends:
        return Restart.REPEATS
    return Restart.UNKNOWN if False in ends else Restart.AT_END
