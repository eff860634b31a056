"""Tests automatic topic creation: topic settings, concurrent requests and controller errors."""

import random

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.replica_placement import place
from pykbroker.broker.controller_link.auto_topic_creation import AutoTopicCreation
from pykbroker.broker.pending import Pending
from pykbroker.broker.raft.quorum.quorum_view import QuorumView
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.create_topics import (
    CreatableTopic,
    CreatableTopicResult,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from tests.broker.controller.images import broker

CONTEXT = RequestContext(ApiKey.METADATA, 13, 77, "client", principal="User:ann", client_host="10.0.0.9")


class Link:
    """A fake controller link that responds when the test completes `answer`."""

    def __init__(self) -> None:
        self.requests: list[tuple[RequestContext, CreateTopicsRequest]] = []
        self.answer: Pending[Message] = Pending()

    async def forward(self, ctx: RequestContext, request: Message) -> Message:
        assert isinstance(request, CreateTopicsRequest)
        self.requests.append((ctx, request))
        return await self.answer.wait()

    async def allocate_producer_ids(self) -> tuple[int, int]:
        raise NotImplementedError

    @property
    def asked(self) -> list[list[str]]:
        return [[topic.name for topic in request.topics] for _, request in self.requests]


@pytest.fixture
def link() -> Link:
    return Link()


def creation(link: Link, **settings: str) -> AutoTopicCreation:
    return AutoTopicCreation(link, BrokerConfig({name.replace("_", "."): value for name, value in settings.items()}))


async def asked_topic(link: Link, name: str, **settings: str) -> CreatableTopic:
    link.answer.complete(CreateTopicsResponse(topics=[CreatableTopicResult(name=name)]))
    await creation(link, **settings).create(CONTEXT, [name])
    ((_, request),) = link.requests
    (topic,) = request.topics
    assert not request.validate_only
    return topic


@pytest.mark.parametrize(("name", "waits"), [("__consumer_offsets", True), ("topic", False)])
async def test_only_internal_topic_creation_waits_until_metadata_is_applied(link: Link, name: str, waits: bool) -> None:
    applied: Pending[None] = Pending()
    topics = AutoTopicCreation(link, BrokerConfig({}), applied.wait)
    link.answer.complete(CreateTopicsResponse(topics=[CreatableTopicResult(name=name)]))
    done: list[str] = []

    async def create() -> None:
        await topics.create(CONTEXT, [name])
        done.append(name)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(create)
        nursery.start_soon(create)
        await trio.testing.wait_all_tasks_blocked()
        assert len(done) == (0 if waits else 2)
        applied.complete(None)
    assert len(done) == 2


async def test_request_is_forwarded_with_the_identity_of_the_client(link: Link) -> None:
    await asked_topic(link, "topic", request_timeout_ms="1234")
    ((ctx, request),) = link.requests
    assert (ctx.api_key, ctx.api_version, request.timeout_ms) == (ApiKey.CREATE_TOPICS, 7, 1234)
    assert (ctx.client_id, ctx.correlation_id, ctx.principal, ctx.client_host) == ("client", 77, "User:ann", "10.0.0.9")


async def test_ordinary_topics_get_the_brokers_defaults(link: Link) -> None:
    topic = await asked_topic(link, "topic", num_partitions="3", default_replication_factor="2")
    assert (topic.num_partitions, topic.replication_factor, topic.configs, topic.assignments) == (3, 2, [], [])


@pytest.mark.parametrize(
    ("settings", "shape"),
    [
        ({}, (-1, -1)),
        ({"num_partitions": "1"}, (1, -1)),
        ({"default_replication_factor": "1"}, (-1, 1)),
        ({"pykbroker_kafka_version": "4.4"}, (-1, -1)),
        ({"pykbroker_kafka_version": "4.3"}, (-1, -1)),
        ({"pykbroker_kafka_version": "4.2"}, (1, 1)),
        ({"zookeeper_connect": "zookeeper:2181"}, (1, 1)),
    ],
)
async def test_the_controller_chooses_what_the_broker_does_not_set(
    link: Link, settings: dict[str, str], shape: tuple[int, int]
) -> None:
    topic = await asked_topic(link, "topic", **settings)
    assert (topic.num_partitions, topic.replication_factor) == shape


@pytest.mark.parametrize(
    ("name", "settings", "shape", "configs"),
    [
        (
            "__consumer_offsets",
            {
                "offsets_topic_num_partitions": "7",
                "offsets_topic_replication_factor": "2",
                "offsets_topic_segment_bytes": "2000000",
            },
            (7, 2),
            {"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": "2000000"},
        ),
        (
            "__transaction_state",
            {
                "transaction_state_log_num_partitions": "8",
                "transaction_state_log_replication_factor": "4",
                "transaction_state_log_segment_bytes": "3000000",
                "transaction_state_log_min_isr": "2",
            },
            (8, 4),
            {
                "cleanup.policy": "compact",
                "compression.type": "uncompressed",
                "min.insync.replicas": "2",
                "segment.bytes": "3000000",
                "unclean.leader.election.enable": "false",
            },
        ),
        (
            "__share_group_state",
            {
                "share_coordinator_state_topic_num_partitions": "9",
                "share_coordinator_state_topic_replication_factor": "5",
                "share_coordinator_state_topic_segment_bytes": "4000000",
                "share_coordinator_state_topic_min_isr": "3",
            },
            (9, 5),
            {
                "cleanup.policy": "delete",
                "compression.type": "producer",
                "min.insync.replicas": "3",
                "retention.ms": "-1",
                "segment.bytes": "4000000",
            },
        ),
    ],
)
async def test_internal_topics_use_their_own_settings(
    link: Link, name: str, settings: dict[str, str], shape: tuple[int, int], configs: dict[str, str]
) -> None:
    topic = await asked_topic(link, name, **settings)
    assert (topic.num_partitions, topic.replication_factor) == shape
    assert {config.name: config.value for config in topic.configs} == configs


@pytest.mark.parametrize(
    ("name", "setting"),
    [
        ("__consumer_offsets", "offsets_topic_segment_bytes"),
        ("__transaction_state", "transaction_state_log_segment_bytes"),
        ("__share_group_state", "share_coordinator_state_topic_segment_bytes"),
    ],
)
async def test_too_small_internal_segment_size_is_raised_to_the_minimum(link: Link, name: str, setting: str) -> None:
    topic = await asked_topic(link, name, **{setting: "100000"})
    assert {config.name: config.value for config in topic.configs}["segment.bytes"] == "1048576"


async def test_illegal_topic_names_are_not_requested(link: Link) -> None:
    await creation(link).create(CONTEXT, ["", "a b", ".."])
    assert link.requests == []


async def test_concurrent_callers_wait_for_the_request_in_flight(link: Link) -> None:
    topics = creation(link)
    done: list[str] = []

    async def create(who: str, *names: str) -> None:
        await topics.create(CONTEXT, names)
        done.append(who)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(create, "first", "a", "b")
        await trio.testing.wait_all_tasks_blocked()
        nursery.start_soon(create, "second", "b")
        nursery.start_soon(create, "third", "b", "c")
        await trio.testing.wait_all_tasks_blocked()
        assert (link.asked, done) == ([["a", "b"], ["c"]], [])
        link.answer.complete(CreateTopicsResponse())
    assert sorted(done) == ["first", "second", "third"]
    await topics.create(CONTEXT, ["b"])
    assert link.asked[2:] == [["b"]], "what is no longer in flight may be asked for again"


async def test_rejected_topics_are_logged_and_not_raised(link: Link, caplog: pytest.LogCaptureFixture) -> None:
    taken = CreatableTopicResult(name="taken", error_code=ErrorCode.TOPIC_ALREADY_EXISTS, error_message="exists")
    rejected = CreatableTopicResult(name="refused", error_code=ErrorCode.POLICY_VIOLATION, error_message="too large")
    link.answer.complete(CreateTopicsResponse(topics=[taken, rejected]))
    await creation(link).create(CONTEXT, ["taken", "refused"])
    assert caplog.messages == ["Topics not created: refused: POLICY_VIOLATION: too large"]


@pytest.mark.parametrize(
    ("name", "setting"),
    [("a", "default.replication.factor"), ("__consumer_offsets", "offsets.topic.replication.factor")],
)
async def test_too_few_brokers_are_logged_with_the_setting(
    link: Link, caplog: pytest.LogCaptureFixture, name: str, setting: str
) -> None:
    rejected = CreatableTopicResult(
        name=name, error_code=ErrorCode.INVALID_REPLICATION_FACTOR, error_message="Too few."
    )
    link.answer.complete(CreateTopicsResponse(topics=[rejected]))
    await creation(link).create(CONTEXT, [name])
    assert f"Too few. Lower {setting}," in caplog.text


async def test_no_lower_factor_is_advised_if_all_brokers_are_fenced(
    link: Link, caplog: pytest.LogCaptureFixture
) -> None:
    with pytest.raises(KafkaError) as raised:
        place([], 1, 1, random.Random(0))
    link.answer.fail(raised.value)
    await creation(link).create(CONTEXT, ["__consumer_offsets"])
    assert caplog.messages == [f"Topics not created: __consumer_offsets: {raised.value}"]


async def test_controller_error_is_logged_and_creation_can_be_retried(
    link: Link, caplog: pytest.LogCaptureFixture
) -> None:
    topics = creation(link)
    link.answer.fail(KafkaError(ErrorCode.NOT_CONTROLLER, "ask another"))
    await topics.create(CONTEXT, ["a", "b"])
    assert caplog.messages == ["Topics not created: a, b: NOT_CONTROLLER: ask another"]
    await topics.create(CONTEXT, ["a"])
    assert link.asked == [["a", "b"], ["a"]]


async def test_waiting_caller_is_released_when_the_first_caller_is_cancelled(link: Link) -> None:
    topics = creation(link)
    async with trio.open_nursery() as nursery:
        scope = trio.CancelScope()

        async def first() -> None:
            with scope:
                await topics.create(CONTEXT, ["a"])

        nursery.start_soon(first)
        await trio.testing.wait_all_tasks_blocked()
        nursery.start_soon(topics.create, CONTEXT, ["a"])
        await trio.testing.wait_all_tasks_blocked()
        scope.cancel()
    assert link.asked == [["a"]]


async def test_long_list_of_topic_names_is_truncated_in_the_log(link: Link, caplog: pytest.LogCaptureFixture) -> None:
    link.answer.fail(KafkaError(ErrorCode.POLICY_VIOLATION, "too many"))
    await creation(link).create(CONTEXT, [f"t{i}" for i in range(10_001)])
    assert caplog.messages == ["Topics not created: t0, t1, t2, t3, t4 …: POLICY_VIOLATION: too many"]


@pytest.mark.parametrize(
    ("voters", "brokers", "settings", "expected"),
    [
        (3, 3, {}, (3, 3, "2")),
        (3, 5, {}, (3, 3, "2")),
        (3, 2, {}, (2, 2, "1")),
        (3, 1, {}, (1, 1, "1")),
        (1, 3, {}, (3, 3, "1")),
        (1, 3, {"offsets.topic.replication.factor": "1"}, (1, 3, "1")),
        (1, 3, {"pykbroker.kafka.strict": "true"}, (3, 3, "2")),
        (1, 1, {"pykbroker.kafka.strict": "true"}, (1, 1, "1")),
        (3, 3, {"transaction.state.log.replication.factor": "1"}, (3, 1, "1")),
    ],
)
async def test_internal_topics_are_replicated_by_default_if_there_are_several_brokers(
    voters, brokers, settings, expected
):
    link = Link()
    link.quorum_view = lambda: QuorumView(1, 1, 0, dict.fromkeys(range(voters)), {})
    link.answer.complete(CreateTopicsResponse())
    creation = AutoTopicCreation(link, BrokerConfig(settings), brokers=lambda: [*map(broker, range(brokers))])
    await creation.create(CONTEXT, ["__consumer_offsets", "__transaction_state"])
    offsets, transactions = link.requests[0][1].topics
    min_isr = {entry.name: entry.value for entry in transactions.configs}["min.insync.replicas"]
    assert (offsets.replication_factor, transactions.replication_factor, min_isr) == expected
