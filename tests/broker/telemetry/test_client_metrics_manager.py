"""Tests client metrics subscriptions, push intervals and rejected pushes."""

import logging
from typing import Any

import pytest

from pykbroker.broker.telemetry.client_metrics_manager import ClientInformation, ClientMetricsManager, unpack
from pykbroker.broker.telemetry.otlp import Metric
from pykbroker.errors import KafkaError
from pykbroker.ids import METADATA_TOPIC_ID, ZERO_UUID, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.push_telemetry import PushTelemetryRequest
from pykbroker.record.compression import Codec, compress

JAVA = ClientInformation("connection", "app-1", "apache-kafka-java", "4.1.0", "10.1.2.3", 5000)
ID = Uuid(range(16))
MAX_BYTES = 1000


class Play:
    """A manager with a manual clock. By default, one subscription requests all metrics every second."""

    def __init__(self, max_instances: int = 100, **configs: str) -> None:
        self.configs = {"s": {"metrics": "*", "interval.ms": "1000", **configs}}
        self.manager = ClientMetricsManager(lambda: self.configs, MAX_BYTES, max_instances)
        self.now_ms = 0.0

    def set(self, **subscriptions: dict[str, str]) -> None:
        self.configs = subscriptions

    def ask(self, client: ClientInformation = JAVA, instance_id: Uuid = ID) -> Any:
        return self.manager.subscribe(client, instance_id, self.now_ms)

    def push(self, subscription_id: int, client: ClientInformation = JAVA, **fields: Any) -> int:
        """Sends PushTelemetry, and returns the error code."""
        request = PushTelemetryRequest(**{"client_instance_id": ID, "subscription_id": subscription_id, **fields})
        return code_of(lambda: self.manager.push(client, request, self.now_ms))


def code_of(function: Any) -> int:
    try:
        function()
    except KafkaError as error:
        return error.code
    return 0


def metrics_of(client: ClientInformation = JAVA, **subscriptions: dict[str, str]) -> tuple[list[str], int]:
    play = Play()
    play.set(**subscriptions)
    subscription = play.ask(client)
    return subscription.metrics, subscription.push_interval_ms


# Subscriptions


def test_a_client_without_an_id_is_given_one() -> None:
    play = Play()
    ids = {play.ask(instance_id=ZERO_UUID).instance_id for _ in range(3)}
    assert len(ids) == 3
    assert ZERO_UUID not in ids
    assert play.ask().instance_id == ID


def test_matching_subscriptions_are_merged() -> None:
    often, seldom = {"metrics": "a.,b.", "interval.ms": "700"}, {"metrics": "b.,c."}
    assert metrics_of(one=often, two=seldom) == (["a.", "b.", "c."], 700)
    assert metrics_of(one=often, two={**seldom, "metrics": "c.,*"}) == (["*"], 700)


def test_push_interval_is_five_minutes_by_default_and_at_most() -> None:
    assert metrics_of(one={"metrics": "*", "interval.ms": "100", "match": "client_id=other"}) == ([], 300_000)
    assert metrics_of(one={"metrics": "*", "interval.ms": "3600000"}) == (["*"], 300_000)


@pytest.mark.parametrize(
    ("match", "does"),
    [
        ("client_id=app-1", True),
        ("client_id=app", False),  # the pattern must match the whole value
        ("client_id=app-\\d", True),
        ("client_id = app.* , client_software_name=apache.*", True),
        ("client_id=app.*,client_software_name=librdkafka", False),
        ("client_software_version=4\\.[01]\\..*", True),
        ("client_source_address=10\\.1\\..*,client_source_port=5000", True),
        ("client_source_port=500", False),
        (f"client_instance_id={ID}", True),
        ("client_id=(?!other).*", True),  # lookahead needs a backtracking regex engine
        ("client_id=(?!app).*", False),
    ],
)
def test_match_patterns_select_clients(match: str, does: bool) -> None:
    assert metrics_of(one={"metrics": "m", "match": match})[0] == ["m"] * does


def test_null_client_id_matches_no_pattern() -> None:
    wanted = {"metrics": "m", "match": "client_id=.*"}
    assert metrics_of(JAVA._replace(client_id=""), one=wanted)[0] == ["m"]
    assert metrics_of(JAVA._replace(client_id=None), one=wanted)[0] == []


def test_subscription_with_an_invalid_pattern_is_logged_and_ignored(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.WARNING):
        assert metrics_of(odd={"metrics": "a", "match": "client_id=(?z"}, good={"metrics": "b"})[0] == ["b"]
    assert "subscription odd is invalid and is ignored" in caplog.text


def test_subscription_id_reflects_changes_and_is_the_same_on_every_broker() -> None:
    play, other = Play(), Play()
    first = play.ask().id
    assert -(1 << 31) <= first < 1 << 31
    assert other.ask().id == first
    play.set(s={"metrics": "*", "interval.ms": "1000"}, nobody={"match": "client_id=x"})
    assert play.ask().id == first
    play.set(s={"metrics": "*", "interval.ms": "2000"})
    assert play.ask().id != first


# Push intervals


def test_early_subscription_request_is_throttled() -> None:
    play = Play()
    play.ask()
    play.now_ms = 999
    assert code_of(play.ask) == ErrorCode.THROTTLING_QUOTA_EXCEEDED
    play.now_ms = 1000
    play.ask()


def test_first_push_is_accepted_immediately_and_the_next_after_the_interval() -> None:
    play = Play()
    play.now_ms = 5
    subscription = play.ask()
    play.now_ms = 6
    assert play.push(subscription.id) == 0
    play.now_ms = 1005
    assert play.push(subscription.id) == ErrorCode.THROTTLING_QUOTA_EXCEEDED
    play.now_ms = 1006
    assert play.push(subscription.id) == 0
    assert code_of(play.ask) == ErrorCode.THROTTLING_QUOTA_EXCEEDED


def test_changed_subscription_can_be_fetched_immediately() -> None:
    play = Play()
    old = play.ask().id
    assert play.push(old) == 0
    play.set(s={"metrics": "other", "interval.ms": "1000"})
    assert play.push(old) == ErrorCode.UNKNOWN_SUBSCRIPTION_ID
    subscription = play.ask()
    assert subscription.metrics == ["other"]
    play.now_ms = 1000  # as in Kafka, the rejected push also starts an interval
    assert play.push(subscription.id) == 0


def test_terminating_push_is_never_throttled_and_is_the_last() -> None:
    play = Play()
    subscription = play.ask()
    assert play.push(subscription.id) == 0
    assert play.push(subscription.id, terminating=True) == 0
    play.now_ms = 10_000
    assert play.push(subscription.id) == ErrorCode.INVALID_REQUEST


# Rejected pushes


def test_push_errors_are_checked_in_a_fixed_order() -> None:
    play = Play()
    known = play.ask().id
    wrong = {"compression_type": 9, "metrics": bytes(MAX_BYTES + 1)}
    codes = []
    for subscription_id, fields in (
        (known + 1, wrong),
        (known, wrong),
        (known, {**wrong, "compression_type": Codec.ZSTD}),
        (known, {"metrics": bytes(MAX_BYTES)}),
    ):
        play.now_ms += 1000
        codes.append(play.push(subscription_id, **fields))
    assert codes == [
        ErrorCode.UNKNOWN_SUBSCRIPTION_ID,
        ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
        ErrorCode.TELEMETRY_TOO_LARGE,
        0,
    ]
    for nobody in (ZERO_UUID, METADATA_TOPIC_ID):
        assert play.push(known, client_instance_id=nobody) == ErrorCode.INVALID_REQUEST


@pytest.mark.parametrize("fields", [{"subscription_id": 1}, {"compression_type": 5}, {"compression_type": -1}])
def test_client_may_resubscribe_immediately_after_a_rejected_push(fields: dict[str, int]) -> None:
    play = Play()
    known = play.ask().id
    assert play.push(**{"subscription_id": known, **fields}) != 0
    assert play.ask().id == known
    assert code_of(play.ask) == ErrorCode.THROTTLING_QUOTA_EXCEEDED


@pytest.mark.parametrize("codec", Codec)
def test_payload_that_decompresses_beyond_the_limit_is_rejected(codec: Codec) -> None:
    bomb = compress(codec, bytes(MAX_BYTES + 1))
    with pytest.raises(KafkaError, match=r"telemetry\.max\.bytes=1000|damaged") as rejected:
        unpack(codec, bomb, MAX_BYTES)
    assert rejected.value.code == ErrorCode.INVALID_RECORD


@pytest.mark.parametrize("codec", Codec)
def test_corrupt_payload_is_rejected(codec: Codec) -> None:
    with pytest.raises(KafkaError) as rejected:
        unpack(codec, b"\xff" * 9, MAX_BYTES)
    assert rejected.value.code == ErrorCode.INVALID_RECORD


# Cache of client instances


def instances(play: Play, *ids: Uuid) -> list[bool]:
    """Returns whether each instance is still cached, since only cached ones are throttled. Also marks them as used."""
    return [code_of(lambda one=one: play.ask(instance_id=one)) != 0 for one in ids]


def test_instances_are_removed_when_their_connection_closes() -> None:
    play = Play()
    ids = [Uuid.random() for _ in range(3)]
    play.ask(instance_id=ids[0])
    play.ask(instance_id=ids[1])
    play.ask(JAVA._replace(connection="other"), ids[2])
    play.manager.disconnected("connection")
    play.manager.disconnected("of somebody who never asked")
    assert instances(play, *ids) == [False, False, True]


def test_least_recently_used_instance_is_evicted() -> None:
    play = Play(max_instances=2)
    first, second, third = (Uuid.random() for _ in range(3))
    play.ask(instance_id=first)
    play.ask(instance_id=second)
    assert instances(play, first) == [True]
    play.ask(instance_id=third)
    assert instances(play, first, third) == [True, True]
    assert instances(play, second) == [False]
    play.manager.disconnected("connection")


@pytest.mark.parametrize(("interval", "expiry"), [("1000", 60_000), ("100000", 300_000)])
def test_idle_instance_expires(interval: str, expiry: int) -> None:
    play = Play(**{"interval.ms": interval})
    subscription = play.ask()
    assert play.push(subscription.id, terminating=True) == 0
    play.now_ms = expiry - 1
    play.ask(instance_id=ZERO_UUID)
    play.now_ms = expiry + 10_000
    assert play.push(subscription.id) == 0  # accepted, because the terminating state has expired with the instance


def test_metrics_of_a_disconnected_client_are_not_kept() -> None:
    many = [Metric(f"m{number}", (), number, 5, is_sum=False) for number in range(3000)]
    play = Play()
    play.ask()
    steps = play.manager.take(ID, many, 7)
    next(steps)
    assert play.manager.values.of(ID) == []
    assert len(list(steps)) == 1
    assert play.manager.values.of(ID) == many
    steps = play.manager.take(ID, many, 8)
    next(steps)
    play.manager.disconnected("connection")
    assert list(steps) == list(play.manager.take(ID, many, 9)) == []
    assert play.manager.values.of(ID) == []
