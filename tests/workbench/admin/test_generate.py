"""The kit's generate(), and that it writes what the command writes."""

import json

import pytest

from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records import generating
from tests.workbench.loading.front_ends import run
from tests.workbench.schemas.avro.builders import record

pytestmark = pytest.mark.slow
HOUR = 3_600_000


def stored(kafka, topic):
    return sorted((own.partition, own.key, own.value) for own in kafka.records(topic))


@pytest.mark.parametrize("options", [{}, {"brokers": 2, "process": True}])
def test_the_kit_and_the_command_write_the_same_records(options):
    with KafkaBroker(**options) as kafka:
        kafka.register_schema("id", '"long"')
        kafka.register_schema("order", record("Order", id="string", customer="long", note=["null", "string"]))
        for topic in "customers", "kit", "command":
            kafka.create_topic(topic, partitions=3)
        assert kafka.generate("customers", {"id": "{n}"}, 5, key="id", key_schema="id") == 5
        rules = {"id": "o-{n}", "customer": "keys:customers"}
        for schema in None, "order":
            kafka.generate("kit", rules, 30, key="id", seed=7, schema=schema)
            words = [*map("=".join, rules.items()), "--registry", kafka.schema_registry_url]
            words += ["--schema", schema] if schema else []
            run(kafka, "generate", "command", *words, "-n", 30, "--key", "id", "--seed", 7)
        assert stored(kafka, "kit") == stored(kafka, "command")
        assert {own.key for own in kafka.records("kit")} == {b"o-%d" % number for number in range(1, 61)}
        assert {own.decoded["customer"] for own in kafka.records("kit")} == {1, 2, 3, 4, 5}


def test_a_test_is_repeatable_and_a_second_call_differs():
    def two_calls():
        with KafkaBroker() as kafka:
            assert [kafka.generate("t", {"id": "{uuid}"}) for _ in range(2)] == [10, 10]
            return [own.value for own in kafka.records("t")]

    values = two_calls()
    assert len(set(values)) == 20
    assert two_calls() == values


def test_times_follow_the_advanced_clock(kafka):
    kafka.clock.advance(days=30)
    before = kafka.produce("other", "").timestamp
    kafka.generate("t", {"at": "{now}"}, 3, over="3h")
    times = [own.timestamp for own in kafka.records("t")]
    assert [time - times[2] for time in times] == [-2 * HOUR, -HOUR, 0]
    assert before <= times[2] <= kafka.produce("other", "").timestamp
    assert "retention.ms" not in kafka.describe_topic("t").settings


def test_records_are_written_in_pieces_and_a_failure_counts_them_all(kafka, monkeypatch):
    monkeypatch.setattr(generating, "_PIECE_RECORDS", 4)
    kafka.create_topic("t", partitions=3)
    assert kafka.generate("t", {"n": "{n}"}) == 10
    assert [json.loads(own.value)["n"] for own in kafka.records("t")] == list(range(1, 11))
    kafka.create_topic("compacted", settings={"cleanup.policy": "compact"})
    with pytest.raises(KafkaError, match=r"record (\d\d+|[5-9]): .*; [1-9]\d* records written"):
        kafka.generate("compacted", {"id": "a*50,null"}, 2000, key="id", seed=1)


def test_a_rejected_call_creates_no_topic(kafka):
    for arguments, error, message in [
        ({}, ValueError, "nothing to generate"),
        ({"rules": {"a": "keys:missing"}}, ValueError, "the rule for a: .*missing"),
        ({"rules": {"a": 5}}, TypeError, "a needs text"),
        ({"rules": {"a": "1"}, "count": 0}, ValueError, "`count` must be 1 or more"),
        ({"rules": {"a": "1"}, "over": "2"}, ValueError, "`over` must be a duration"),
    ]:
        with pytest.raises(error, match=message):
            kafka.generate("t", **arguments)
    assert kafka.topics() == []
