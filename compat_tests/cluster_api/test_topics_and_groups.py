"""The operations on topics and groups under `--brokers 3`."""

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer

pytestmark = pytest.mark.own_broker


def failure(api, operation, **arguments):
    status, result = api.ask(f"/api/{operation}", arguments)
    assert status not in (200, 500, 501), result
    return result["message"]


def write(api, topic, partitions):
    producer = Producer({"bootstrap.servers": api.bootstrap})
    for partition in partitions:
        producer.produce(topic, b"x", partition=partition)
    assert producer.flush(60) == 0


def test_a_topic_is_created_described_and_deleted(api):
    wanted = {"partitions": 3, "replicas": 2, "settings": {"retention.ms": "-1"}}
    name = api.call("create_topic", **wanted)
    assert api.call("create_topic", name=name, **wanted) == name
    assert "already exists, with partitions=3" in failure(api, "create_topic", name=name)
    write(api, name, [0, 1, 1, 2, 2, 2])
    assert api.call("describe_topic", topic=name) == wanted | {"offsets": {"0": [0, 1], "1": [0, 2], "2": [0, 3]}}
    assert name in api.call("topics")
    assert f"but {name!r}" in failure(api, "delete_topic", topic=f"{name}x")
    api.call("delete_topic", topic=name)
    assert name not in api.call("topics")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_waits_follow_a_group_across_the_brokers(api, protocol):
    topic, group = api.call("create_topic", partitions=3), f"readers-{protocol}"
    assert "0 of 1 members, no such group" in failure(api, "wait_until_assigned", group=group, timeout=0)
    settings = {"group.id": group, "group.protocol": protocol, "client.id": protocol, "enable.auto.commit": False}
    with closing(Consumer({"bootstrap.servers": api.bootstrap, **settings})) as consumer, ThreadPoolExecutor() as pool:
        consumer.subscribe([topic])  # starts at the log end, so it misses the records if the wait returns too early
        consumed = pool.submit(consumer.consume, 3, 60)
        api.call("wait_until_assigned", group=group, timeout=60)
        write(api, topic, range(3))
        assert len(consumed.result()) == 3
        assert f"{topic}-2 at no offset of 1" in failure(api, "wait_until_consumed", group=group, timeout=0)
        consumer.commit(asynchronous=False)
        api.call("wait_until_consumed", group=group, timeout=60)
        api.call("wait_until_quiet", timeout=60)
        assert api.call("committed", group=group, topic=topic) == {"0": 1, "1": 1, "2": 1}
        report = api.call("report")
    assert f"group {group}: Stable, 0 behind\n  member {protocol} last polled" in report
    assert f"topic {topic}: offsets of {topic}-0 0 to 1, {topic}-1 0 to 1, {topic}-2 0 to 1" in report
    assert re.search(rf"client {protocol}\n  .* s ago", report)


def test_wait_until_quiet_sees_writes_to_any_broker(api):
    topic = api.call("create_topic", partitions=3)
    with ThreadPoolExecutor() as pool:
        waited = pool.submit(failure, api, "wait_until_quiet", seconds=30, timeout=30)
        while not waited.done():
            write(api, topic, [2])
    assert f"writes or commits continue on: partition {topic}-2" in waited.result()
