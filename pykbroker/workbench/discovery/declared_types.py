"""The files by which the commands find the types and the rules for writers that a running broker's project declares.

A file applies only to the cluster with its id and one of its ports, so a project's types never reach another cluster.
"""

from collections.abc import Iterable
from contextlib import AbstractContextManager
from typing import Any, NamedTuple

from pykbroker.workbench.discovery.running import publish, read_published

TYPES, RULES = ".types", ".rules"


class PublishedTypes(NamedTuple):
    """`topics` has the JSON of each topic's TopicTypes, or of its WriteRules."""

    cluster_id: str
    ports: list[int]
    topics: dict[str, Any]


def published_types(
    cluster_id: str, addresses: Iterable[str], topics: dict[str, Any], kind: str = TYPES
) -> AbstractContextManager[object]:
    """Publishes the types or rules for the duration of a block. Raises OSError."""
    ports = [int(address.rpartition(":")[2]) for address in addresses]
    return publish(PublishedTypes(cluster_id, ports, topics)._asdict, kind)


def running_types(kind: str = TYPES) -> list[PublishedTypes]:
    """Returns the types or rules of all running brokers. Raises OSError."""
    return read_published(lambda _, fields: PublishedTypes(**fields), kind)
