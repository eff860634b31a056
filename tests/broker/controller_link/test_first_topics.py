"""Tests creation of the topics listed in create.topics when a broker starts."""

import logging
from types import SimpleNamespace

import pytest
import trio.testing

from pykbroker.broker.config.parse import load
from pykbroker.broker.controller_link.first_topics import create_first_topics
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse


class Controller:
    def __init__(self, **errors: ErrorCode) -> None:
        self.asked: list[CreateTopicsRequest] = []
        self.errors = errors

    async def forward(self, ctx: RequestContext, request: CreateTopicsRequest) -> CreateTopicsResponse:
        self.asked.append(request)
        if "everything" in self.errors:
            raise KafkaError(self.errors["everything"])
        rows = [CreatableTopicResult(name=t.name, error_code=self.errors.get(t.name, 0)) for t in request.topics]
        return CreateTopicsResponse(topics=rows)


async def create(text: str, controller: Controller, roles: str = "broker,controller", brokers: int = 1) -> None:
    config = load(None, {"KAFKA_CREATE_TOPICS": text}, [f"process.roles={roles}", "controller.quorum.voters=9@h:1"]
                  if roles == "broker" else [])  # fmt: skip
    image = SimpleNamespace(topics={"there": ()}, brokers=dict.fromkeys(range(brokers)))
    await create_first_topics(SimpleNamespace(config=config, image=image, controller=controller))


def requested_topics(controller: Controller) -> list[tuple[str, int, int, dict[str, str]]]:
    (request,) = controller.asked
    return [
        (topic.name, topic.num_partitions, topic.replication_factor, {c.name: c.value for c in topic.configs})
        for topic in request.topics
    ]


@trio.testing.trio_test
async def test_single_broker_lowers_the_replication_factor_to_1() -> None:
    controller = Controller()
    await create("orders:3:3,there:1:1,log:1:1:compact,plain", controller)
    assert requested_topics(controller) == [
        ("orders", 3, 1, {}),
        ("log", 1, 1, {"cleanup.policy": "compact"}),
        ("plain", -1, -1, {}),
    ]


@trio.testing.trio_test
async def test_broker_in_a_cluster_keeps_the_requested_replication_factor() -> None:
    controller = Controller()
    await create("orders:3:3", controller, roles="broker")
    assert requested_topics(controller) == [("orders", 3, 3, {})]


@trio.testing.trio_test
async def test_existing_topics_are_not_requested() -> None:
    controller = Controller()
    await create("there:9:1", controller)
    assert not controller.asked


async def lines(
    caplog: pytest.LogCaptureFixture, text: str, controller: Controller, roles: str = "broker,controller"
) -> list[str]:
    with caplog.at_level(logging.INFO, "pykbroker.controller_link.first_topics"):
        await create(text, controller, roles)
    return [record.getMessage() for record in caplog.records]


def test_invalid_entries_and_failed_topics_are_logged(caplog: pytest.LogCaptureFixture) -> None:
    controller = Controller(b=ErrorCode.INVALID_REPLICATION_FACTOR, c=ErrorCode.TOPIC_ALREADY_EXISTS)
    assert trio.run(lines, caplog, "a:1:1,b:1:1,c:1:1,d:e", controller) == [
        "KAFKA_CREATE_TOPICS: invalid entry 'd:e': expected NAME:PARTITIONS:REPLICAS, separated by commas",
        f"KAFKA_CREATE_TOPICS: b not created: {KafkaError(ErrorCode.INVALID_REPLICATION_FACTOR)}",
        "Topics created: a",
    ]


def test_topic_that_needs_more_brokers_is_logged_as_deferred(caplog: pytest.LogCaptureFixture) -> None:
    controller = Controller(b=ErrorCode.INVALID_REPLICATION_FACTOR)
    assert trio.run(lines, caplog, "b:1:3", controller, "broker") == [
        "KAFKA_CREATE_TOPICS: b will be created once there are enough brokers for its replicas"
    ]


def test_controller_timeout_is_logged_and_not_raised(caplog: pytest.LogCaptureFixture) -> None:
    controller = Controller(everything=ErrorCode.REQUEST_TIMED_OUT)
    (line,) = trio.run(lines, caplog, "a:1:1,b:1:1", controller)
    assert line.startswith("KAFKA_CREATE_TOPICS: a, b not created: ")
