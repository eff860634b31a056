from collections.abc import Iterator
from threading import get_ident

import trio
import trio.testing

from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher, Steps
from pykbroker.broker.metadata.publisher_loop import TIME_SLICE_SECONDS, PublisherLoop
from pykbroker.clock import ManualClock
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from tests.broker.metadata.history import uuid


class Work:
    """A subscriber whose steps each take half a time slice."""

    def __init__(self, clock: ManualClock, steps: int) -> None:
        self.clock, self.steps = clock, steps
        self.done = 0

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Iterator[None]:
        for _ in range(self.steps):
            self.clock.advance(TIME_SLICE_SECONDS / 2)
            self.done += 1
            yield


def publish(publisher: MetadataPublisher, offset: int) -> None:
    delta = MetadataDelta(publisher.newest)
    delta.replay(TopicRecord(name=f"t{offset}", topic_id=uuid(offset)))
    publisher.publish(delta, delta.apply(offset, 1))


async def test_long_update_yields_to_other_tasks() -> None:
    clock, publisher = ManualClock(), MetadataPublisher("c")
    work = Work(clock, 20)
    publisher.subscribe(work)
    loop = PublisherLoop(publisher, clock)
    async with trio.open_nursery() as nursery:
        await nursery.start(loop.run)
        publish(publisher, 0)
        assert work.done == 2  # publish() itself runs one time slice
        publish(publisher, 1)
        assert work.done == 2  # the second image waits for the first
        longest, before = 0, work.done
        while not publisher.is_settled:
            await trio.lowlevel.checkpoint()
            longest, before = max(longest, work.done - before), work.done
        assert longest <= 4  # the loop may run two slices between two turns of this task
        assert work.done == 40
        await loop.settled()
        assert publisher.applied.offset == 1
        nursery.cancel_scope.cancel()


class Fsyncs:
    """A subscriber that yields work for a thread, and then continues."""

    def __init__(self) -> None:
        self.threads: list[int] = []

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        yield lambda: self.threads.append(get_ident())
        self.threads.append(get_ident())


async def test_blocking_work_runs_in_a_thread() -> None:
    publisher, work = MetadataPublisher("c"), Fsyncs()
    loop = PublisherLoop(publisher, ManualClock())
    publisher.subscribe(work)
    async with trio.open_nursery() as nursery:
        await nursery.start(loop.run)
        publish(publisher, 0)
        assert work.threads == []
        await loop.settled()
        worker, own = work.threads
        assert worker != own == get_ident()
        nursery.cancel_scope.cancel()


def test_blocking_work_runs_inline_without_a_loop() -> None:
    publisher, work = MetadataPublisher("c"), Fsyncs()
    publisher.subscribe(work)
    publish(publisher, 0)
    assert work.threads == [get_ident()] * 2


async def test_short_update_is_applied_synchronously() -> None:
    clock, publisher = ManualClock(), MetadataPublisher("c")
    publisher.subscribe(Work(clock, 1))
    loop = PublisherLoop(publisher, clock)
    async with trio.open_nursery() as nursery:
        await nursery.start(loop.run)
        publish(publisher, 0)
        assert publisher.applied.offset == 0
        await loop.settled()
        publish(publisher, 1)
        assert publisher.applied.offset == 1
        nursery.cancel_scope.cancel()


async def test_settled_waits_until_all_subscribers_have_finished() -> None:
    clock, publisher = ManualClock(), MetadataPublisher("c")
    work = Work(clock, 10)
    publisher.subscribe(work)
    loop = PublisherLoop(publisher, clock)
    async with trio.open_nursery() as nursery:
        await nursery.start(loop.run)
        publish(publisher, 0)
        await loop.settled()
        assert work.done == 10
        nursery.cancel_scope.cancel()


async def test_known_does_not_wait_for_later_images() -> None:
    clock, publisher = ManualClock(), MetadataPublisher("c")
    work = Work(clock, 10)
    publisher.subscribe(work)
    loop = PublisherLoop(publisher, clock)
    async with trio.open_nursery() as nursery:
        await nursery.start(loop.run)
        await loop.known()
        publish(publisher, 0)
        async with trio.open_nursery() as waiting:
            waiting.start_soon(loop.known)
            await trio.testing.wait_all_tasks_blocked()
            publish(publisher, 1)
        assert 10 <= work.done < 20
        nursery.cancel_scope.cancel()
