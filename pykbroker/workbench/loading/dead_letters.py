"""Guesses the topic and partition that a dead letter came from, by the conventions of common frameworks.

It knows the headers of Connect, Streams, Spring and Quarkus, and names such as orders.DLT, orders-dlq and
dead-letter-orders. A record goes back to the partition in its headers, or else to that of the newest record with its
key.
"""

import re

from pykbroker.workbench.serde.framing import Headers
from pykbroker.workbench.serde.record import name_bytes

MAX_SOURCES = 5
# The header with the partition has the same name, with "partition" instead of "topic".
_SOURCE_HEADERS = {
    b"__connect.errors.topic",  # Kafka Connect
    b"__streams.errors.topic",  # Kafka Streams
    b"__dlq.errors.topic",  # share groups
    b"kafka_dlt-original-topic",  # Spring for Apache Kafka
    b"kafka_original-topic",  # its retry topics
    b"x-original-topic",  # Spring Cloud Stream
    b"dead-letter-topic",  # Quarkus
    b"original_topic",  # this name and the next are common in applications' own handlers
    b"source_topic",
}
_MARK = "(?:dl[qt]|dead[._-]?letters?(?:[._-](?:topic|queue))?)"
_TOPIC_PATTERNS = (f"(.+)[._-]{_MARK}", f"{_MARK}[._-](.+)")
_TOPIC_NAME = re.compile(rb"[\w.-]{1,249}")
_PARTITION_TEXT = re.compile(rb"[0-9]{1,10}")
_INT_BYTES = 4


def source_candidates(topic: str, headers: Headers) -> list[str]:
    """Returns the topics that the headers name, then those that `topic` is named after. They may not exist."""
    values = (value for name, value in headers if name_bytes(name) in _SOURCE_HEADERS)
    names = [value.decode() for value in values if value and _TOPIC_NAME.fullmatch(value)]
    names += [match[1] for pattern in _TOPIC_PATTERNS if (match := re.fullmatch(pattern, topic, re.IGNORECASE))]
    return [name for name in dict.fromkeys(names) if name != topic][:MAX_SOURCES]


def source_partition(source: str, headers: Headers) -> int | None:
    """Returns the partition of the topic `source` that the headers name, or None."""
    values: dict[bytes, list[bytes | None]] = {}
    for name, value in headers:
        values.setdefault(name_bytes(name), []).append(value)
    for name in sorted(_SOURCE_HEADERS & values.keys()):
        # Spring appends its headers again at each failure, so they are paired by position.
        pairs = zip(values[name], values.get(name.replace(b"topic", b"partition"), ()), strict=False)
        if number := dict(pairs).get(source.encode()):
            if _PARTITION_TEXT.fullmatch(number):
                return int(number)
            if len(number) == _INT_BYTES:  # Spring writes a Java int
                return int.from_bytes(number)
    return None
