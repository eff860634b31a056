"""With a declaration, mishaps strike the service and spare the test's own clients."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition
from kafka import KafkaConsumer
from kafka import TopicPartition as Partition

from compat_tests.testing.test_mishaps import SECONDS, bill, config, fill, member, read, send, stored
from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.runs.service import declare_service
from tests.support.internal_operations import internal
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker


@pytest.fixture
def kafka():
    with KafkaBroker() as broker:
        internal(broker).watch_for_mishaps()
        yield broker


def declare(kafka, **keys):
    method(declare_service)(kafka, Service(**keys))


def watch(kafka, topic):
    with member(kafka, topic, group_id="watcher") as consumer:
        read(consumer, 2)
        consumer.commit(asynchronous=False)


def test_the_plan_has_only_the_declared_names(kafka):
    declare(kafka, groups=("g",), writes=("bil*",), dead_letters=("unused",))
    send(kafka, "others", "xy")
    watch(kafka, "others")
    bill(kafka)
    watch(kafka, "bills")
    plan = internal(kafka).plan_mishaps()
    assert {text.split()[1] for text in plan.mishaps} == {"group=g", "topic=orders", "topic=bills"}
    assert {text.split("-")[0] for text in plan.mishaps if "bills" in text} == {"write"}
    assert plan.numbered[:2] == ["write-failed topic=#1 nth=1", "evict-before-commit group=#1 nth=1"]
    assert (plan.mishaps[-1], list(plan.used_names)) == ("slow-first-join group=g", ["groups=g", "writes=bil*"])
    assert "aborted-input topic=orders" not in plan.mishaps
    assert internal(kafka).plan_mishaps(only=["aborted-input"]).mishaps == ["aborted-input topic=orders"]
    watch(kafka, "orders")
    assert internal(kafka).plan_mishaps(only=["aborted-input"]).left_out == [
        "aborted-input was left out, because a consumer outside the service reads orders"
    ]


def test_a_group_without_a_commit_is_reported_as_not_evicted(kafka):
    declare(kafka, groups=("g",))
    fill(kafka)
    with member(kafka) as consumer:
        read(consumer, 1)
        [line] = internal(kafka).plan_mishaps().left_out
        assert line.startswith("evict-before-commit and evict-after-commit were left out, because no member of group g")
        assert internal(kafka).plan_mishaps(["evict-before-commit", "evict-after-commit group=g"]).left_out == []
        consumer.commit(asynchronous=False)
    assert internal(kafka).plan_mishaps().left_out == []


def test_a_commit_from_outside_the_group_hides_no_eviction(kafka):
    fill(kafka)
    with member(kafka) as consumer:
        read(consumer, 1)
        consumer.commit(asynchronous=False)
    with closing(Consumer(config(kafka, group_id="g"))) as outsider:
        outsider.commit(offsets=[TopicPartition("orders", 0, 2)], asynchronous=False)
    only = ["evict-before-commit", "evict-after-commit"]
    [line] = internal(kafka).plan_mishaps(only=only).left_out
    assert "a non-member also commits for group g" in line
    declare(kafka, groups=("g",))
    plan = internal(kafka).plan_mishaps(only=only)
    assert (plan.mishaps, plan.left_out) == ([f"{name} group=g nth=1" for name in only], [])


def test_a_position_skips_the_topics_of_the_test(kafka):
    declare(kafka, writes=("bills-*",))
    internal(kafka).inject_mishap("write-failed topic=#1")
    assert not send(kafka, "orders-1234", "a")
    assert send(kafka, "bills-1234", "a")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_pause_spares_another_reader_with_the_same_client_id(kafka, protocol):
    declare(kafka, groups=("g",))
    internal(kafka).inject_mishap("delivery-pause seconds=600")
    fill(kafka)
    with member(kafka, protocol=protocol) as service:
        assert read(service, 1) == "a"
        watch(kafka, "orders")
        settings = {"client_id": "rdkafka", "auto_offset_reset": "earliest", "consumer_timeout_ms": SECONDS * 1000}
        with closing(KafkaConsumer(**kafka.client_kwargs(), **settings, fetch_max_wait_ms=20)) as reader:
            reader.assign([Partition("orders", 0)])
            assert [next(reader).value for _ in range(3)] == [b"a", b"b", b"c"]
        assert service.poll(0) is None


def test_a_rebalance_spares_a_watching_group(kafka):
    declare(kafka, groups=("g",))
    internal(kafka).inject_mishap("rebalance-mid-input")
    fill(kafka)
    with member(kafka, group_id="watcher") as watcher:
        assert read(watcher, 3) == "abc"
        with member(kafka) as service:
            read(service, 2)
    assert internal(kafka).mishap_state().what.startswith('A member of group "g" was removed')


@pytest.mark.parametrize(
    ("keys", "is_struck"),
    [
        ({"groups": ("g",)}, True),
        ({"groups": ("other",)}, False),
        ({"writes": ("bills",)}, True),
        ({"writes": ("orders",)}, False),
    ],
)
def test_a_consumer_with_assign(kafka, keys, is_struck):
    declare(kafka, **keys)
    internal(kafka).inject_mishap("small-fetches")
    fill(kafka)
    with closing(Consumer(config(kafka, group_id="g", fetch_wait_max_ms=20))) as consumer:
        kafka.wait_for_request("FindCoordinator", timeout=SECONDS)
        consumer.assign([TopicPartition("orders", 0, 0)])
        assert read(consumer, 3) == "abc"
    assert internal(kafka).mishap_state().reached == is_struck


def test_a_write_with_acks_0_fails_only_for_a_declared_service(kafka):
    send(kafka, "bills", "a", acks=0)
    kafka.wait_for_records("bills", timeout=SECONDS)
    assert "bills is written with acks=0" in internal(kafka).plan_mishaps().left_out[0]
    declare(kafka, writes=("bills",))
    [text] = internal(kafka).plan_mishaps().mishaps
    internal(kafka).inject_mishap(text)
    assert not send(kafka, "bills", "b", acks=0)
    eventually(lambda: "a closed connection" in str(internal(kafka).mishap_state().records))
    send(kafka, "bills", "c")
    assert stored(kafka, "bills") == "ac"


def test_a_slow_first_join_holds_only_the_declared_group(kafka):
    declare(kafka, groups=("g",))
    internal(kafka).inject_mishap("slow-first-join seconds=600")
    fill(kafka)
    with member(kafka) as service:
        eventually(lambda: internal(kafka).mishap_state().reached)
        watch(kafka, "orders")
        assert service.poll(0) is None
        kafka.lift(1)
        assert read(service, 3) == "abc"
