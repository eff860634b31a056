"""The facts from the metadata log that a node's logs are checked against."""

from collections.abc import Mapping
from typing import NamedTuple

from pykbroker.ids import Uuid


class TopicFacts(NamedTuple):
    """A topic as the metadata log describes it. `replicas` maps each partition to its broker ids."""

    topic_id: Uuid
    is_compacted: bool
    replicas: Mapping[int, tuple[int, ...]]


class ClusterFacts(NamedTuple):
    """The cluster's topics and this node's last broker registration.

    If the node never registered, it has no directory ids and its broker epoch is -1.
    """

    topics: Mapping[str, TopicFacts]
    directory_ids: tuple[Uuid, ...]
    broker_epoch: int
    # The topics that the metadata log has created and deleted.
    deleted_ids: frozenset[Uuid] = frozenset()
