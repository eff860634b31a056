"""Notifies a coordinator of leadership changes in its topic (BrokerMetadataPublisher.updateCoordinator)."""

from collections.abc import Iterable
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Protocol

from pykbroker.broker.metadata.local_changes import local_changes
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import Steps


class Coordinator(Protocol):
    """A receiver of leadership changes, e.g. GroupCoordinatorService.

    `shard_module` names the module with the coordinator's shard class. It is imported in a thread before the first
    election.
    """

    shard_module: str

    def on_elected(self, partition: int, leader_epoch: int) -> None: ...
    def on_resigned(self, partition: int, leader_epoch: int | None) -> None: ...
    def on_topics_deleted(self, topics: Iterable[tuple[str, Uuid]]) -> Iterable[None]: ...


class Elections:
    """Subscribes to metadata updates. Runs after the ReplicaManager, so that a newly elected coordinator can append."""

    def __init__(self, topic: str, coordinator: Coordinator, node_id: int) -> None:
        self._topic = topic
        self._coordinator = coordinator
        self._node_id = node_id
        self._is_imported = False

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        if delta.deleted_topics:
            yield from self._coordinator.on_topics_deleted((t.name, t.id) for t in delta.deleted_topics.values())
        if not self._concerns(delta, image):
            return
        changes = local_changes(delta, delta.base, image, self._node_id)
        for key in changes.deleted:
            if key.topic == self._topic:
                self._coordinator.on_resigned(key.partition, None)
        for key, partition in changes.followers.items():
            if key.topic == self._topic:
                self._coordinator.on_resigned(key.partition, partition.leader_epoch)
        for key in changes.elected:
            if key.topic == self._topic:
                if not self._is_imported:
                    yield partial(_import, self._coordinator.shard_module)
                    self._is_imported = True
                self._coordinator.on_elected(key.partition, changes.leaders[key].leader_epoch)
                yield None

    def _concerns(self, delta: MetadataDelta, image: MetadataImage) -> bool:
        """Returns whether `delta` changes or deletes the coordinator's topic."""
        if any(topic.name == self._topic for topic in delta.deleted_topics.values()):
            return True
        topic = image.topics.get(self._topic)
        return topic is not None and topic.id in delta.changed_topics


def _import(module: str) -> None:
    import_module(module)
