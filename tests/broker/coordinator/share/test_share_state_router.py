"""Tests routing of share state requests to the coordinator of each share partition."""

from typing import Any

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.broker.coordinator.share.share_state_queue import ShareStateQueue
from pykbroker.broker.coordinator.share.share_state_router import ShareStateRouter
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages import delete_share_group_state as deleting
from pykbroker.protocol.messages import initialize_share_group_state as initializing
from pykbroker.protocol.messages import read_share_group_state as reading
from pykbroker.protocol.messages import read_share_group_state_summary as summing
from pykbroker.protocol.messages import write_share_group_state as writing
from tests.broker.coordinator.share.plays import OTHER, TOPIC

KINDS = {
    "initialize_state": (initializing, "InitializeShareGroupState", "InitializeState"),
    "read_state": (reading, "ReadShareGroupState", "ReadState"),
    "write_state": (writing, "WriteShareGroupState", "WriteState"),
    "delete_state": (deleting, "DeleteShareGroupState", "DeleteState"),
    "read_summary": (summing, "ReadShareGroupStateSummary", "ReadStateSummary"),
}


class LocalCoordinator:
    """The local coordinator, which owns the state partitions `owned`. Partition n maps to state partition n."""

    def __init__(self, *owned: int) -> None:
        self.owned = owned
        self.asked: list[list[tuple[Any, int]]] = []

    def partition_for(self, key: SharePartitionKey) -> int:
        return key.partition

    def __getattr__(self, name: str) -> Any:
        module, _, result = KINDS[name]

        async def method(request: Any) -> Any:
            self.asked.append([(topic.topic_id, row.partition) for topic in request.topics for row in topic.partitions])
            return response_of(request, module, result, lambda row: 0 if row in self.owned else E.NOT_COORDINATOR)

        return method


def response_of(request: Any, module: Any, result: str, code: Any) -> Any:
    made = getattr(module, f"{result}Result")
    return response_class(request.API_KEY)(
        results=[
            made(
                topic_id=topic.topic_id,
                partitions=[module.PartitionResult(row.partition, code(row.partition)) for row in topic.partitions],
            )
            for topic in request.topics
        ]
    )


class RouterHarness:
    def __init__(self, local: LocalCoordinator, **leaders: int) -> None:
        self.local = local
        self.queue = ShareStateQueue()
        self.leaders = {int(name[1:]): leader for name, leader in leaders.items()}
        self.router = ShareStateRouter(local, self.leaders.get, lambda: self.queue)
        self.answers: list[dict[tuple[Any, int], int]] = []

    async def ask(self, name: str, *rows: tuple[Any, int]) -> None:
        module, api, data = KINDS[name]
        topics: dict[Any, list[Any]] = {}
        for topic_id, partition in rows:
            topics.setdefault(topic_id, []).append(module.PartitionData(partition))
        request = getattr(module, f"{api}Request")(
            group_id="g",
            topics=[getattr(module, f"{data}Data")(topic_id=key, partitions=each) for key, each in topics.items()],
        )
        response = await getattr(self.router, name)(request)
        assert len({result.topic_id for result in response.results}) == len(response.results)
        self.answers.append(
            {
                (result.topic_id, row.partition): row.error_code
                for result in response.results
                for row in result.partitions
            }
        )


@pytest.mark.parametrize("name", KINDS)
async def test_each_partition_is_routed_to_its_coordinator(name: str) -> None:
    harness = RouterHarness(LocalCoordinator(0), p1=2, p2=3)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.ask, name, (TOPIC, 0), (TOPIC, 1), (OTHER, 1), (TOPIC, 2))
        await wait_all_tasks_blocked()
        requests = {request.broker_id: request for request in harness.queue.next_requests()}
        assert harness.local.asked == [[(TOPIC, 0)]]
        module, _, result = KINDS[name]
        for broker_id, request in requests.items():
            code = E.FENCED_STATE_EPOCH if broker_id == 3 else E.NONE
            request.on_response(response_of(request.message, module, result, lambda _, code=code: code))
    assert harness.answers == [{(TOPIC, 0): 0, (TOPIC, 1): 0, (OTHER, 1): 0, (TOPIC, 2): E.FENCED_STATE_EPOCH}]


async def test_local_partitions_share_one_call() -> None:
    harness = RouterHarness(LocalCoordinator(0, 1))
    await harness.ask("write_state", (TOPIC, 0), (OTHER, 1))
    assert harness.local.asked == [[(TOPIC, 0), (OTHER, 1)]]
    assert harness.answers == [{(TOPIC, 0): 0, (OTHER, 1): 0}]


async def test_unreachable_coordinator_yields_not_coordinator() -> None:
    """NOT_COORDINATOR is retriable, so the persister retries with the coordinator at that time."""
    harness = RouterHarness(LocalCoordinator(0), p1=2)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.ask, "read_state", (TOPIC, 0), (TOPIC, 1))
        await wait_all_tasks_blocked()
        (request,) = harness.queue.next_requests()
        request.on_failure(KafkaError(E.NETWORK_EXCEPTION))
    assert harness.answers == [{(TOPIC, 0): 0, (TOPIC, 1): E.NOT_COORDINATOR}]
