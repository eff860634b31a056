"""Publishes a follower's committed batches as metadata images (MetadataLoader, MetadataBatchLoader; KIP-868)."""

from typing import TYPE_CHECKING

from pykbroker.broker.metadata.delta import MetadataDelta, replacement_delta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.raft.replicated_log import ReplicatedLog

if TYPE_CHECKING:
    from pykbroker.broker.raft.metadata_log import LoadedBatch


class MetadataLoader:
    """Publishes each metadata transaction atomically, together with the unpublished records before it."""

    def __init__(self, log: ReplicatedLog, publisher: MetadataPublisher) -> None:
        self._log = log
        self._publisher = publisher
        # The replayed changes that are not published yet, because their metadata transaction is still open.
        self._delta: MetadataDelta | None = None

    @property
    def is_current(self) -> bool:
        """Returns whether the published image has reached the leader's last reported high watermark."""
        return self._publisher.newest.offset >= 0 and self._publisher.newest.offset + 1 >= self._log.committed_end

    @property
    def in_transaction(self) -> bool:
        """Whether the committed records end inside a metadata transaction."""
        return self._delta is not None

    def resume(self) -> None:
        """Continues after the published image, which the active controller has advanced without this loader."""
        self._log.applied, self._delta = self._publisher.newest.offset + 1, None

    def catch_up(self) -> bool:
        """Publishes newly committed records and returns whether there were any.

        Raises ReplayError, MalformedFrame, KafkaError or OSError, all of them fatal.
        """
        last: LoadedBatch | None = None
        before = self._publisher.newest
        for batch in self._log.committed():
            if batch.is_snapshot:
                self._replace(batch)
                continue
            if self._delta is None:
                self._delta = MetadataDelta(self._publisher.newest)
            for record in batch.records:
                self._delta.replay(record)
            last = batch
        if last is not None and self._delta is not None and not self._delta.in_transaction:
            delta, self._delta = self._delta, None
            self._publisher.publish(delta, delta.apply(last.last_offset, last.epoch))
        return self._publisher.newest is not before

    def _replace(self, snapshot: LoadedBatch) -> None:
        self._delta = None
        before = self._publisher.newest
        delta = MetadataDelta(MetadataImage.empty(before.cluster_id))
        for record in snapshot.records:
            delta.replay(record)
        image = delta.apply(snapshot.last_offset, snapshot.epoch)
        self._publisher.publish(replacement_delta(before, image), image)
