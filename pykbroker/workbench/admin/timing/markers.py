"""Waits for the markers of ended transactions. In a cluster, they are written after the producer has its response."""

import trio

from pykbroker.broker.metadata.topic_names import TRANSACTION_STATE_TOPIC
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call

MARKER_TIMEOUT = 10.0  # in seconds; a marker takes milliseconds unless a fault holds it up
_POLL_INTERVAL = 0.002


async def wait_for_markers(cluster: Cluster, topics: list[str]) -> str:
    """Waits until the topics show the transactions that have ended by now. Returns what is missing after a timeout."""
    reported = await cluster.brokers.call_all(wait_for_own_markers, topics)
    late = sorted({name for names in reported.values() for name in names})
    return f"an ended transaction has no marker in {words.names(late)} yet" if late else ""


async def require_markers(cluster: Cluster, topics: list[str]) -> None:
    """Works like wait_for_markers(), but raises BrokerUnavailable after a timeout."""
    if missing := await wait_for_markers(cluster, topics):
        raise BrokerUnavailable(f"{missing}: lift the fault that delays it, and try again")


@broker_call(timeout=MARKER_TIMEOUT + 5.0)
async def wait_for_own_markers(local: LocalBroker, topics: list[str]) -> list[str]:
    """Returns the partitions that still lack a marker of this coordinator, except those that accept no write."""
    broker = local.broker
    if broker.image.topics.partition(TRANSACTION_STATE_TOPIC, 0) is None:
        return []

    def accepts_marker(partition: TopicPartition) -> bool:
        state = broker.image.topics.partition(*partition)
        if state is None or state.leader < 0:
            return False
        min_isr = broker.dynamic_config.topic_config(partition.topic).min_insync_replicas
        return len(state.isr) >= min(min_isr, len(state.replicas))

    markers = broker.transactions.markers
    # Later transactions are left out, so that a busy producer cannot prolong the wait.
    ended = markers.transactions()

    def unmarked() -> list[str]:
        partitions = (partition for transaction in ended for partition in markers.unmarked(transaction))
        return [str(each) for each in partitions if each.topic in topics and accepts_marker(each)]

    with trio.move_on_after(MARKER_TIMEOUT):
        # This polls, because the coordinator does not signal that it has written a marker.
        while (late := unmarked()) and local.is_serving:  # noqa: ASYNC110
            await trio.sleep(_POLL_INTERVAL)
    return late if local.is_serving else []
