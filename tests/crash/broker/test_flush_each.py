"""With flush.messages=1, no consumer reads a record before it is on disk."""

import threading

import pytest
import trio

from pykbroker.broker.log.flushing import FlushJob
from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.topics import ensure_topic
from tests.crash.broker.running import FLUSH_EACH, running
from tests.support.waiting import run_tasks_until

ORDERS = TopicPartition("orders", 0)


@pytest.mark.slow
async def test_a_flush_does_not_publish_a_record_that_arrived_while_it_ran(disk, monkeypatch):
    permits, flush, acknowledged = threading.Semaphore(0), FlushJob.__call__, []

    def flush_when_permitted(job):
        assert permits.acquire(timeout=60)
        flush(job)

    async def produce():
        acknowledged.append(await client.produce(ORDERS, b"order"))

    async with running(disk, FLUSH_EACH) as client:
        await ensure_topic(client.cluster, ORDERS.topic, 1, 1, {})
        log = client.broker.replicas.partition(ORDERS).log
        monkeypatch.setattr(FlushJob, "__call__", flush_when_permitted)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(produce)
            await run_tasks_until(lambda: log.running_flush)
            nursery.start_soon(produce)
            await run_tasks_until(lambda: log.log_end_offset == 2)
            permits.release()
            await run_tasks_until(lambda: acknowledged)
            readable = await client.end(ORDERS)
            permits.release(10)
        assert (readable, await client.end(ORDERS)) == (1, 2)
