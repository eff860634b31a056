"""Delivers each new image to the broker's components, in order (MetadataPublisher, BrokerMetadataPublisher)."""

from collections import deque
from collections.abc import Callable, Iterator
from typing import Protocol, TypeAlias

from pykbroker import verify
from pykbroker.broker.metadata.delta import MetadataDelta, full_delta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import Pending
from pykbroker.isolation.kit import get_logger

logger = get_logger(__name__)
# An iterator that performs a subscriber's update one step at a time. Each step yields None, or a slow function that
# must be run, usually in a thread, before the next step.
Steps: TypeAlias = Iterator[Callable[[], None] | None]


class Subscriber(Protocol):
    """A broker component that receives metadata updates."""

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps | None:
        """Applies an update. `delta.base` is the previous image and `image` is the new one.

        Slow work is returned as an iterator of steps. Other tasks run between steps, but the next subscriber is
        notified only after the last step. An exception is logged and does not affect other subscribers.
        """


class MetadataPublisher:
    """Holds the broker's current image and notifies the subscribers in the order in which they subscribed.

    The subscribers, which `broker.py` adds, are the dynamic config, the replicas and the coordinators. `image` changes
    before the first subscriber is notified, and stays the same until the last one has finished.

    The callback `drive` is called when update steps are queued. By default it runs all steps immediately. PublisherLoop
    replaces it, so that other tasks can run between steps. `applied` is the newest image that all subscribers have
    applied. `work` is the slow function, if any, that the last step yielded. It must run before the next step.
    """

    __slots__ = (
        "_image",
        "_is_closed",
        "_is_stepping",
        "_next_image",
        "_steps",
        "_subscribers",
        "_waiting",
        "applied",
        "drive",
        "newest",
        "work",
    )

    def __init__(self, cluster_id: str) -> None:
        # The last published image. Subscribers may not have received it yet.
        self.newest = MetadataImage.empty(cluster_id)
        self.applied = self.newest
        self.drive: Callable[[], None] = self.settle
        self._image = self.newest
        self._subscribers: list[Subscriber] = []
        self._waiting: deque[Steps] = deque()
        self._steps: Steps | None = None
        self.work: Callable[[], None] | None = None
        self._is_stepping = False
        self._is_closed = False
        self._next_image: Pending[None] = Pending()

    @property
    def image(self) -> MetadataImage:
        """The image that is being delivered to the subscribers, or was delivered last (MetadataCache)."""
        return self._image

    def subscribe(self, subscriber: Subscriber) -> None:
        """Adds a subscriber. After any queued updates, it receives the whole current image as its first delta."""
        self._add(self._join(subscriber))

    def publish(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Queues `image` for the subscribers. `delta` must lead from the previously published image to `image`."""
        self.newest = image
        published, self._next_image = self._next_image, Pending()
        published.complete(None)
        if self._is_closed:
            self._image = image
            return
        self._add(self._deliver(delta, image))

    async def wait_for_offset(self, offset: int) -> None:
        """Waits until the newest image includes the record at `offset`. Subscribers may not have applied it yet."""
        while self.newest.offset < offset:
            await self._next_image.wait()

    def close(self) -> None:
        """Stops all notifications, because a broker that is shutting down must not become a leader or follower."""
        self._is_closed = True
        self._image = self.newest
        self._waiting.clear()
        self._steps = None

    # Delivery

    @property
    def is_settled(self) -> bool:
        """Whether all subscribers have applied the newest image."""
        return self._steps is None and not self._waiting

    def settle(self) -> None:
        """Runs all queued update steps, and the slow functions that they yield, in the calling thread."""
        while self.step():
            if self.work is not None:
                self.work()

    def step(self) -> bool:
        """Runs one step. Returns False if there was none."""
        self.work = None
        if self._steps is None:
            if not self._waiting:
                return False
            self._steps = self._waiting.popleft()
        steps = self._steps
        self._is_stepping = True
        try:
            self.work = next(steps)
        except StopIteration:
            if self._steps is steps:
                self._steps = None
        finally:
            self._is_stepping = False
        return True

    def _add(self, steps: Steps) -> None:
        """Queues the steps. Safe to call from a subscriber that is being notified."""
        self._waiting.append(steps)
        if not self._is_stepping:
            self.drive()

    def _deliver(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        self._image = image
        for subscriber in tuple(self._subscribers):
            yield from _notify(subscriber, delta, image)
        self.applied = image

    def _join(self, subscriber: Subscriber) -> Steps:
        self._subscribers.append(subscriber)
        if self._image.offset >= 0:
            yield from _notify(subscriber, full_delta(self._image), self._image)


def _notify(subscriber: Subscriber, delta: MetadataDelta, image: MetadataImage) -> Steps:
    """Notifies one subscriber. Logs an exception and continues, like Kafka's metadataPublishingFaultHandler."""
    try:
        steps = subscriber.on_metadata_update(delta, image)
        if steps is not None:
            yield from steps
    except Exception:  # Any exception here is a bug in the broker, so log it with its traceback.
        verify.report_unexpected(logger, "%r could not apply the metadata up to offset %d", subscriber, image.offset)
    yield None
