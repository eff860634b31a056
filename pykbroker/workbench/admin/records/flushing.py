"""The broker call that flushes topics whose records must survive a power failure. It skips temporary data."""

from pykbroker.broker.log.flush_loop import flush_all
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call

_TIMEOUT = 300.0  # seconds; a segment has up to a gigabyte to flush


@broker_call(timeout=_TIMEOUT)
async def flush_topics(local: LocalBroker, names: list[str]) -> None:
    """Flushes this broker's replicas of the topics. Raises KafkaError."""
    broker = local.broker
    if broker.dynamic_config.has_persistent_data:
        topics = filter(None, map(broker.image.topics.get, names))
        replicas = (broker.replicas.find(topic.name, number) for topic in topics for number in topic.partitions)
        await flush_all([replica.log for replica in replicas if replica is not None])
