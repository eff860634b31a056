"""Records that retention deletes because they were already too old when they were written."""

import time

import pytest

from pykbroker.workbench.web.api.topics.changing import configure_topic, remove_records

DAY = 86_400_000


def write(kafka, age_ms, partition=0):
    kafka.produce("orders", "v", partition=partition, timestamp=int(time.time() * 1000) - age_ms)


def findings(kafka, **span):
    kafka.events()
    kafka.clock.advance(**span)
    return [event for event in kafka.events() if event.rule == "expired_on_arrival"]


def test_the_topic_the_count_and_the_remedies_are_named_while_the_partitions_are_empty(kafka):
    kafka.create_topic("orders", 3)
    for partition in 0, 0, 1:
        write(kafka, 30 * DAY, partition)
    write(kafka, 0, 2)
    [event] = findings(kafka, minutes=6)
    assert (event.topic, event.level) == ("orders", "warning")
    for part in "3 records of orders", "30 days old", "for 7 days (retention.ms)", "load --now", "now = true":
        assert part in event.text
    assert [event.ended for event in findings(kafka, hours=1)] == [False]
    write(kafka, 0)
    assert [event.ended for event in findings(kafka, seconds=2)] == [True]


@pytest.mark.parametrize(
    ("retention_ms", "age_ms", "then"),
    [
        pytest.param(7 * DAY, 6 * DAY, None, id="ordinary retention"),
        pytest.param(1, 5000, None, id="slow producer"),
        pytest.param(7 * DAY, DAY, (configure_topic, "orders", {"retention.ms": "1000"}), id="purged by retention"),
        pytest.param(7 * DAY, 30 * DAY, (remove_records, "orders"), id="emptied"),
    ],
)
def test_other_deletions_are_not_reported(kafka, retention_ms, age_ms, then):
    kafka.create_topic("orders", settings={"retention.ms": retention_ms})
    write(kafka, age_ms)
    if then:
        kafka._call(*then)
    assert not findings(kafka, days=2)
    assert kafka.describe_topic("orders").offsets == {0: (1, 1)}


def test_a_changelog_gets_the_setting_of_kafka_streams(kafka):
    kafka.produce("app-store-changelog", "v", timestamp=int(time.time() * 1000) - 30 * DAY)
    [event] = findings(kafka, minutes=6)
    assert "windowstore.changelog.additional.retention.ms" in event.text
    assert "now = true" not in event.text
