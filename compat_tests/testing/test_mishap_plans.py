"""Which mishaps a run gets, and how those that change a topic treat the topics that a test has made."""

from math import inf

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from compat_tests.shake.margins import wide_margins as wide_margins  # the fixture
from compat_tests.testing.test_mishaps import SECONDS, bill, fill, member, read, send
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.shake.mishaps import arrival_order
from pykbroker.workbench.shake.runs.doubt import Doubt
from pykbroker.workbench.shake.runs.table import Fact
from tests.support.internal_operations import internal
from tests.support.raw_client import RawClient
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import TransactionalProducer
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker


@pytest.fixture
def kafka(request):
    with KafkaBroker(**getattr(request, "param", {})) as broker:
        yield broker


def planned(kafka, name, *selection):
    return [
        text.removeprefix(name).strip()
        for text in internal(kafka).plan_mishaps(*selection).mishaps
        if text.startswith(name)
    ]


def test_every_topic_gets_a_mishap_unless_it_is_left_out(kafka):
    internal(kafka).watch_for_mishaps()
    for topic in "abcde":
        send(kafka, topic, "x")
    assert planned(kafka, "write-outage") == [f"topic={topic}" for topic in "abcde"]
    kept = planned(kafka, "write-outage", ["write-outage topic=b", "write-outage topic=#5", "write-rejected topic=a"])
    assert kept == ["topic=a", "topic=c", "topic=d"]
    with pytest.raises(ValueError, match="write 'write-rejected topic=a' instead"):
        internal(kafka).plan_mishaps(["write-rejected topic=a nth=1"])
    with pytest.raises(ValueError, match="did you mean 'tombstone'"):
        internal(kafka).plan_mishaps(also=["tombstones"])


def test_the_selection_by_group_and_by_request(kafka):
    internal(kafka).watch_for_mishaps()
    bill(kafka)
    assert planned(kafka, "evict-after-commit", ["evict-after-commit group=g"]) == []
    assert planned(kafka, "evict-after-commit", ["evict-after-commit group=h"]) == ["group=g nth=1"]
    assert planned(kafka, "tombstone") == planned(kafka, "tombstone", None, ["undecodable-record"]) == []
    assert planned(kafka, "tombstone", None, ["all"]) == ["topic=orders"]
    assert "more-partitions nth=1 order=kept" in internal(kafka).plan_mishaps().numbered
    kafka.records("orders", partition=0)
    assert (planned(kafka, "more-partitions"), planned(kafka, "transactional-input")) == ([], ["topic=orders nth=2"])
    assert planned(kafka, "more-partitions", None, ["more-partitions"]) == ["topic=orders order=kept"]
    kafka.describe_topic("orders")
    assert planned(kafka, "transactional-input") == []


def test_the_producer_that_feeds_a_service_is_left_alone(kafka):
    internal(kafka).watch_for_mishaps()
    send(kafka, "orders", "a")
    with member(kafka) as consumer:
        send(kafka, "bills", read(consumer, 1))
    assert planned(kafka, "write-rejected") == ["topic=bills nth=1"]
    assert "the producer of orders seems to belong to the test" in internal(kafka).plan_mishaps().left_out[0]
    assert planned(kafka, "write-rejected", None, ["write-rejected"]) == ["topic=bills nth=1", "topic=orders nth=1"]


@pytest.mark.parametrize("kafka", [{"topics": {"counted": 1, "used": None, "a": None, "b": None}}], indirect=True)
def test_an_empty_topic_without_a_count_grows_before_a_client_sees_it(kafka):
    fill(kafka, "used")
    internal(kafka).inject_mishap("more-partitions nth=2")
    topics = AdminClient(kafka.client_config()).list_topics(timeout=SECONDS).topics
    assert [len(topics[name].partitions) for name in ("counted", "used", "a", "b")] == [1, 1, 1, 3]
    assert kafka.create_topic("b") == "b"


def test_a_bare_more_partitions_also_applies_to_the_topic_of_a_client(kafka):
    internal(kafka).inject_mishap("more-partitions")
    fill(kafka)
    admin = AdminClient(kafka.client_config())
    admin.create_topics([NewTopic("bills")])["bills"].result(SECONDS)
    assert [kafka.describe_topic(name).partitions for name in ("orders", "bills")] == [3, 3]


@pytest.mark.parametrize("kafka", [{"brokers": 3}], indirect=True)
def test_the_records_of_the_kit_keep_their_order_across_leaders(kafka):
    internal(kafka).inject_mishap("more-partitions topic=orders")
    fill(kafka, values="abcde")
    with member(kafka) as consumer:
        assert read(consumer, 5) == "abcde"
    assert "may rely on the offsets" in internal(kafka).mishap_state().excuse


@pytest.mark.parametrize("kafka", [{"brokers": 3}], indirect=True)
def test_a_leader_waits_until_the_consumer_has_received_the_earlier_record(kafka, monkeypatch):
    def has_records(partition, offset):
        topic = FetchTopic("orders", partitions=[FetchPartition(partition, fetch_offset=offset)])
        with RawClient(kafka.bootstrap_servers.split(",")[kafka.leader("orders", partition) - 1]) as client:
            [row] = client.ask(FetchRequest(topics=[topic]), 12).responses[0].partitions
        assert not row.error_code
        return bool(row.records)

    monkeypatch.setattr(arrival_order, "_MAX_HOLD_SECONDS", inf)
    internal(kafka).inject_mishap("more-partitions topic=orders seconds=0.001")
    first, second = (kafka.produce("orders", value).partition for value in "ab")
    eventually(lambda: has_records(first, 0))
    assert not has_records(second, 0)
    assert not has_records(first, 1)
    assert has_records(second, 0)


@pytest.mark.parametrize(("text", "offsets", "end"), [("nth=2", [0, 1, 2], 4), ("", [0, 1, 3], 5)])
def test_commit_markers_follow_the_records_of_this_run(kafka, text, offsets, end):
    fill(kafka, values="x")
    internal(kafka).inject_mishap(f"transactional-input {text}")
    fill(kafka, values="ab")
    assert [record.offset for record in kafka.records("orders")] == offsets
    assert kafka.describe_topic("orders").offsets == {0: (0, end)}


def test_aborted_input_is_excused_without_a_transactional_producer(kafka):
    internal(kafka).inject_mishap("aborted-input")
    fill(kafka)
    assert "no transactional producer" in internal(kafka).mishap_state().excuse


def test_an_outage_has_only_delayed_the_records_that_a_new_transaction_repeats(kafka):
    """Sends single requests, because librdkafka's abort can time out while it retries a write."""
    internal(kafka).inject_mishap("write-outage topic=bills seconds=0.3")
    asker = SocketAsker(kafka.bootstrap_servers)
    with asker.client:
        topic, producer = asker.create(name="bills"), TransactionalProducer(asker)
        assert producer.init() == 0
        assert producer.produce(topic, timestamp=1).error_code == ErrorCode.NOT_ENOUGH_REPLICAS
        assert producer.end(commit=False) == 0
        eventually(lambda: producer.produce(topic, timestamp=2).error_code == 0)
        assert producer.end(commit=True) == 0
    assert internal(kafka).mishap_state().is_only_late


def test_a_storage_error_that_is_not_retried_needs_a_restart_until_its_input_is_committed(kafka):
    internal(kafka).inject_mishap("write-unconfirmed topic=bills")
    fill(kafka, values="a")
    with member(kafka) as consumer:
        assert send(kafka, "bills", read(consumer, 1), acks=1, retries=0)
        assert internal(kafka).mishap_state().excuse == Doubt.RESTART
        consumer.commit(asynchronous=False)
    assert internal(kafka).mishap_state().excuse == Doubt.RECOVERED


@pytest.mark.parametrize(("level", "count"), [("read_committed", 2), ("read_uncommitted", 3)])
def test_aborted_input_counts_as_read_only_if_it_is_not_skipped(kafka, level, count):
    internal(kafka).inject_mishap("aborted-input")
    fill(kafka, values="ab")
    with member(kafka, isolation_level=level) as consumer:
        read(consumer, count)
        consumer.commit(asynchronous=False)
        assert (Fact.READ_ABORTED in internal(kafka).mishap_state().facts) == (level == "read_uncommitted")


def test_a_failed_write_without_input_must_be_repeated(kafka):
    internal(kafka).inject_mishap("write-failed")
    for is_repeated in (False, True):
        send(kafka, "bills", "a")
        assert internal(kafka).mishap_state().excuse == (Doubt.RECOVERED if is_repeated else Doubt.NO_INPUT)


def test_only_may_name_a_topic(kafka):
    internal(kafka).watch_for_mishaps()
    for topic in ("bills", "mails"):
        send(kafka, topic, "a")
    assert internal(kafka).plan_mishaps(only=["write-failed topic=mails"]).mishaps == ["write-failed topic=mails nth=1"]
