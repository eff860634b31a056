"""The broker call that flushes a topic whose records must survive a power failure. It skips temporary data."""

from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.log.flush_loop import flush_appended

_TIMEOUT = 300.0  # seconds; a segment has up to a gigabyte to flush


@broker_call(timeout=_TIMEOUT)
async def flush_topic(local: LocalBroker, topic: str) -> None:
    """Flushes this broker's replicas of the topic. Raises KafkaError."""
    broker = local.broker
    if (image := broker.image.topics.get(topic)) is None or not broker.dynamic_config.has_persistent_data:
        return
    for number in image.partitions:
        if (replica := broker.replicas.find(topic, number)) is not None:
            await flush_appended(replica.log)
