"""The arguments of KafkaBroker."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pykbroker.broker.config.errors import ConfigError, error_in
from pykbroker.broker.config.known_names import KAFKA_TIMING


class Options(NamedTuple):
    """The arguments of KafkaBroker. `settings` are strings, and `topics` maps names to partition counts or None.

    `project` is the absolute path of a project file, and `schemas` is a folder that replaces the project's.
    Without `project_records`, the project's topics start empty. `snapshot` is the absolute path of a snapshot.
    """

    settings: Mapping[str, str] = {}
    users: Mapping[str, str] = {}
    tls: bool = False
    version: str | None = None
    brokers: int = 1
    port: int = 0
    host: str = "127.0.0.1"
    topics: Mapping[str, int | None] = {}
    project: str | None = None
    schemas: str | None = None
    project_records: bool = True
    snapshot: str | None = None


def as_texts(settings: Mapping[str, object] | None) -> dict[str, str]:
    """Converts the values of settings to strings, as in a Kafka properties file."""
    return {name.strip(): _as_text(value) for name, value in (settings or {}).items()}


def with_timing(settings: Mapping[str, str], kafka_timing: object) -> dict[str, str]:
    """Adds the setting behind the argument `kafka_timing`. The broker validates its value."""
    return {KAFKA_TIMING: _as_text(kafka_timing), **settings} if kafka_timing else dict(settings)


def as_topics(topics: Iterable[str] | Mapping[str, int | None] | None) -> dict[str, int | None]:
    """Returns the partitions by topic name; None is the broker's default. Raises ConfigError."""
    expected = 'give names, such as ["orders"], or names with their partitions, such as {"orders": 3}'
    if topics is None:
        return {}
    if isinstance(topics, str) or not isinstance(topics, Iterable):
        raise ConfigError(f"topics={topics!r}: {expected}")
    entries = list(topics.items()) if isinstance(topics, Mapping) else [(name, None) for name in topics]
    for name, partitions in entries:
        if not isinstance(name, str):
            raise error_in("topics", f"{name!r} is not a name: {expected}")
        if partitions is not None and not (type(partitions) is int and 1 <= partitions < 2**31):
            raise error_in("topics", f"{name!r} cannot have {partitions!r} partitions: give 1 or more")
    return dict(entries)


def _as_text(value: object) -> str:
    if isinstance(value, (list, tuple)):
        return ",".join(map(_as_text, value))
    return str(value).lower() if isinstance(value, bool) else str(value)
