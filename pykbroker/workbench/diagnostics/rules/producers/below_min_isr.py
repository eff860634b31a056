"""A partition rejects acks=all, because its ISR is smaller than min.insync.replicas."""

from typing import TYPE_CHECKING

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.events.produced import BatchRejected
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

if TYPE_CHECKING:
    from pykbroker.broker.replica.partition import Partition

_TIME_TO_RESTART = 10.0  # seconds


class BelowMinIsr(Rule):
    """Tracks only one partition per topic."""

    EVENTS = (BatchRejected,)

    def __init__(self) -> None:
        self._rejecting: Recent[str, int] = Recent(100)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, BatchRejected)
        if event.code == ErrorCode.NOT_ENOUGH_REPLICAS:
            self._rejecting[event.partition.topic] = event.partition.partition
        return ()

    def sweep(self, view: View) -> Findings:
        if view.broker.replicas.old_min_isr is not None:
            self._add_coordinator_topics(view)
        for topic, number in list(self._rejecting.items()):
            partition = view.broker.replicas.find(topic, number)
            if partition is not None and partition.is_under_min_isr:
                yield Finding(topic, _text(partition, view), "error", topic=topic, after=_TIME_TO_RESTART)
            else:
                del self._rejecting[topic]
                yield Over(topic, is_cured=partition is not None and partition.is_leader)

    def _add_coordinator_topics(self, view: View) -> None:
        """Tracks the internal topics that can never take a write. A coordinator's rejected batch causes no event."""
        for name in (GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC):
            partition = view.broker.replicas.find(name, 0)
            if partition is not None and partition.is_under_min_isr and partition.has_too_few_replicas:
                self._rejecting[name] = 0


def _text(partition: Partition, view: View) -> str:
    replicas, brokers = partition.image.replicas, view.broker.image.brokers
    needed = partition.log.config.min_insync_replicas
    missing = [replica for replica in replicas if replica not in partition.isr]
    down = [
        replica for replica in missing if (registration := brokers.get(replica)) is None or not registration.is_active
    ]
    named = f"broker{'s' if len(down or missing) > 1 else ''} {words.names(map(str, down or missing))}"
    advice = f"Start {named}." if down else f"Look in the log of {named} for why replication lags."
    if partition.has_too_few_replicas:
        advice = f"Kafka {view.broker.config.release} needs that many: add replicas, or lower the setting."
    return (
        f"Partition {words.name(str(partition.topic_partition))} refuses records with acks=all: it has "
        f"{len(partition.isr)} of {len(replicas)} replicas in sync (min.insync.replicas={needed}). {advice}"
    )
