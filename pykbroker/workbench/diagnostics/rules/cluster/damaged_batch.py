"""A stored batch is damaged: one of this broker's readers has found that, or a follower has fetched it."""

import os
from collections.abc import Iterator

from pykbroker.broker.replica.partition import Partition
from pykbroker.events.damage import BatchDamaged, DamageFetched
from pykbroker.ids import TopicPartition
from pykbroker.system.terminal import for_shell
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_MAX_PARTITIONS = 100


class DamagedBatch(Rule):
    EVENTS = BatchDamaged, DamageFetched

    def __init__(self) -> None:
        # The first damage in each partition, and the state of the log in which it was found.
        self._known: dict[tuple[TopicPartition, type], tuple[BatchDamaged | DamageFetched, object]] = {}

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, BatchDamaged | DamageFetched)
        replica = view.broker.replicas.find(*event.partition)
        if replica is not None and len(self._known) < _MAX_PARTITIONS:
            self._known.setdefault((event.partition, type(event)), (event, _state(event, replica)))
        return ()

    def sweep(self, view: View) -> Findings:
        return list(self._findings(view))

    def _findings(self, view: View) -> Iterator[Finding]:
        for key, (event, state) in list(self._known.items()):
            replica = view.broker.replicas.find(*event.partition)
            if replica is None or _state(event, replica) != state:
                del self._known[key]
                continue
            node = view.broker.node_id
            text = _own(event, replica, node) if isinstance(event, BatchDamaged) else _fetched(event, node)
            yield Finding(key, text, "error", topic=event.partition.topic)


def _state(event: BatchDamaged | DamageFetched, replica: Partition) -> object:
    """Returns a value that changes when the damage no longer matters."""
    log = replica.log
    if isinstance(event, DamageFetched):
        return replica.topic_id, replica.image.leader == event.leader, log.log_end_offset == event.offset
    return replica.topic_id, log.directory, log.log_start_offset <= event.offset < log.log_end_offset


def _own(event: BatchDamaged, replica: Partition, node: int) -> str:
    directory = os.path.dirname(event.path)
    text = (
        f"Broker {node} has a damaged batch of {event.partition} at offset {event.offset}, in {event.path} at byte "
        f"{event.position}. It cannot be read or replicated. "
    )
    if others := [number for number in replica.image.isr if number != node]:
        return (
            f"{text}Broker {others[0]} is in sync. Stop broker {node}, move {directory} out of the data directory, and "
            "start the broker again. It then copies the partition."
        )
    return (
        f"{text}No other replica is in sync, so keep this one. Stop broker {node} and run "
        f"`pykbroker check-dir --repair {for_shell(os.path.dirname(directory))}`, which corrects a flipped bit, and "
        "says what to do about other damage."
    )


def _fetched(event: DamageFetched, node: int) -> str:
    return (
        f"Broker {node} cannot copy {event.partition} from offset {event.offset} on, because the leader, broker "
        f"{event.leader}, has a damaged batch there or soon after. `pykbroker why -b HOST:PORT` with its address "
        "names the file and the remedy. If that broker runs Apache Kafka, stop it and run `pykbroker check-dir` on its "
        "data."
    )
