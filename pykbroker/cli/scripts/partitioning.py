"""Chooses partitions as the Java producer does. Kafka: BuiltInPartitioner, RoundRobinPartitioner."""

import random
from collections.abc import Callable

from pykbroker.cli.client.screen import remark
from pykbroker.workbench.client import Client
from pykbroker.workbench.serde.record import NewRecord

_ROUND_ROBIN = "org.apache.kafka.clients.producer.RoundRobinPartitioner"
_BATCH_BYTES = 16384
_RECORD_OVERHEAD = 7  # the bytes of a small record besides its key, value and headers


class JavaPartitioner:
    """Keeps records without a key on one partition for batch.size bytes, however many batches that takes."""

    def __init__(self, client: Client, next_available: Callable[[int], int]) -> None:
        """`next_available` returns the first partition with a leader after the given one, and wraps around."""
        name = client.settings.get("partitioner.class", "").strip()
        if name not in ("", _ROUND_ROBIN):
            remark(f"Warning: partitioner.class={name} is ignored. The only supported class is {_ROUND_ROBIN}")
        rotates = name == _ROUND_ROBIN
        self._ignores_keys = rotates or client.settings.get("partitioner.ignore.keys", "").strip().lower() == "true"
        self._sticky_bytes = 0 if rotates else client.number("batch.size", _BATCH_BYTES)
        self._next_available = next_available
        self._partition = next_available(-1 if rotates else random.Random().randrange(2**31))
        self._bytes = 0

    def partition(self, record: NewRecord) -> int | None:
        """Returns the record's partition, or None if the hash of its key decides."""
        if record.key is not None and not self._ignores_keys:
            return None
        chosen = self._partition
        self._bytes += _RECORD_OVERHEAD + len(record.key or b"") + len(record.value or b"")
        for name, value in record.headers or ():
            self._bytes += len(name) + len(value or b"")
        if self._bytes >= self._sticky_bytes:
            self._partition, self._bytes = self._next_available(chosen), 0
        return chosen
