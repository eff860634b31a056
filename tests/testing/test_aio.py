"""The async API (`KafkaBroker.aio`), on asyncio and on Trio."""

import asyncio
import inspect

import pytest
import trio

from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.testing import KafkaBroker
from pykbroker.testing.kafka_broker import AsyncKafkaBroker
from tests.support.raw_client import RawClient


def public(face: type) -> set[str]:
    return {name for name in dir(face) if not name.startswith("_")}


def test_aio_has_every_method_of_kafka_broker() -> None:
    assert public(KafkaBroker) - {"aio"} == public(AsyncKafkaBroker)
    for name in public(AsyncKafkaBroker):
        waiting, face = getattr(KafkaBroker, name), getattr(AsyncKafkaBroker, name)
        assert inspect.iscoroutinefunction(face) or isinstance(waiting, property), name
        assert face.__doc__ == waiting.__doc__


@pytest.mark.parametrize("run", [trio.run, lambda work: asyncio.run(work())], ids=["trio", "asyncio"])
def test_waiting_does_not_block_the_event_loop(run) -> None:
    async def use() -> None:
        async with KafkaBroker().aio as kafka:
            topic = await kafka.create_topic()
            if trio.lowlevel.in_trio_run():
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(kafka.produce, topic, "sent")
                    [record] = await kafka.wait_for_records(topic)
            else:
                [record], _ = await asyncio.gather(kafka.wait_for_records(topic), kafka.produce(topic, "sent"))
            assert record.text == "sent"
            with pytest.raises(TimeoutError, match="has 1 of 2 records"):
                await kafka.wait_for_records(topic, 2, timeout=0.01)

    run(use)


@pytest.mark.real_clock("the wait must reach the kit's thread before it is cancelled")
def test_a_cancelled_wait_does_not_delay_closing_the_broker() -> None:
    async def use() -> None:
        async with KafkaBroker().aio as kafka:
            with trio.move_on_after(0.01) as scope:
                await kafka.wait_for_records("none", timeout=1000)
            assert scope.cancelled_caught

    trio.run(use)


@pytest.mark.parametrize("run", [trio.run, lambda work: asyncio.run(work())], ids=["trio", "asyncio"])
def test_a_blocking_wait_in_an_event_loop_is_rejected(run) -> None:
    async def use() -> None:
        kafka.wait_for_records("none")

    with (
        KafkaBroker() as kafka,
        pytest.raises(RuntimeError, match=r"await the same method of \.aio, as in `await kafka"),
    ):
        run(use)


async def test_the_properties_of_the_broker_and_of_a_fault_need_no_await() -> None:
    broker = KafkaBroker()
    async with broker.aio as kafka:
        assert (kafka.bootstrap_servers, kafka.listeners) == (broker.bootstrap_servers, broker.listeners)
        async with await kafka.fail("ListGroups", "COORDINATOR_NOT_AVAILABLE") as fault:
            assert fault.aio.fired == 0
            with RawClient(kafka.bootstrap_servers) as client:
                client.ask(ListGroupsRequest(), 0)
            assert fault.aio.fired == 1
