from collections.abc import Iterator
from threading import get_ident

import trio
import trio.testing

from pykbroker.clock import ManualClock
from pykbroker.metadata.delta import MetadataDelta
from pykbroker.metadata.image import MetadataImage
from pykbroker.metadata.publisher import MetadataPublisher, Steps
from pykbroker.metadata.publisher_loop import TIME_SLICE_SECONDS, PublisherLoop
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from tests.metadata.history import uuid


class Work:
    """Steps of half a piece each."""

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


async def test_long_work_gives_way_to_others() -> None:
    clock, publisher = ManualClock(), MetadataPublisher("c")
    work = Work(clock, 20)
    publisher.subscribe(work)
    loop = PublisherLoop(publisher, clock)
    async with trio.open_nursery() as nursery:
        await nursery.start(loop.run)
        publish(publisher, 0)
        assert work.done == 2  # a piece, for whoever has published it
        publish(publisher, 1)
        assert work.done == 2  # no second one: it waits behind the first
        longest, before = 0, work.done
        while not publisher.is_settled:
            await trio.lowlevel.checkpoint()
            longest, before = max(longest, work.done - before), work.done
        assert longest <= 4  # a turn of ours may fall between two of the loop
        assert work.done == 40
        await loop.settled()
        assert publisher.applied.offset == 1
        nursery.cancel_scope.cancel()


class Fsyncs:
    """Has work for a thread, then goes on."""

    def __init__(self) -> None:
        self.threads: list[int] = []

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        yield lambda: self.threads.append(get_ident())
        self.threads.append(get_ident())


async def test_what_waits_for_the_disk_is_done_by_a_thread() -> None:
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


def test_without_a_loop_it_is_done_at_once() -> None:
    publisher, work = MetadataPublisher("c"), Fsyncs()
    publisher.subscribe(work)
    publish(publisher, 0)
    assert work.threads == [get_ident()] * 2


async def test_short_work_is_done_at_once() -> None:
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


async def test_who_waits_for_all_to_know_waits_for_the_end() -> None:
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


async def test_who_waits_for_one_image_does_not_wait_for_the_next() -> None:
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
