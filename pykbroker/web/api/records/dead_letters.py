"""Guesses the topic that a dead letter came from, by the conventions of common frameworks."""

import re

from pykbroker.serde.framing import Headers
from pykbroker.serde.record import name_bytes

MAX_SOURCES = 5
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


def source_candidates(topic: str, headers: Headers) -> list[str]:
    """Returns the topics that the headers name, then those that `topic` is named after. They may not exist."""
    values = (value for name, value in headers if name_bytes(name) in _SOURCE_HEADERS)
    names = [value.decode() for value in values if value and _TOPIC_NAME.fullmatch(value)]
    names += [match[1] for pattern in _TOPIC_PATTERNS if (match := re.fullmatch(pattern, topic, re.IGNORECASE))]
    return [name for name in dict.fromkeys(names) if name != topic][:MAX_SOURCES]
