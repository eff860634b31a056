"""Emptying and altering topics, and the text search in decoded records."""

import json

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.topics import delete_topic
from pykbroker.workbench.web.api.records.finding import find_records
from pykbroker.workbench.web.api.schemas import list_subjects, register_version
from pykbroker.workbench.web.api.topics.changing import (
    add_topic,
    configure_topic,
    grow_topic,
    remove_records,
    remove_topic,
)
from pykbroker.workbench.web.api.topics.checking import check_configs
from tests.workbench.schemas.avro.builders import logical, record

SALE = record("Sale", cents="int", state={"type": "enum", "name": "State", "symbols": ["OPEN", "PAID"]})


def test_an_emptied_compacted_topic_stays_empty_after_a_restart(kafka):
    kafka.create_topic("t", settings={"cleanup.policy": "compact"})
    for topic in "t", "other":
        kafka.produce(topic, "old", key="k")
    kafka._call(remove_records, "t")
    kafka._call(grow_topic, "t", 2)
    kafka._call(configure_topic, "t", {"segment.ms": "60000"})
    kafka.stop()
    kafka.start()
    topic = kafka.describe_topic("t")
    assert topic.offsets == {0: (1, 1), 1: (0, 0)}
    assert topic.settings == {"cleanup.policy": "compact", "segment.ms": "60000"}
    assert len(kafka.records("other")) == 1


def test_configs_may_have_units(kafka):
    kafka._call(add_topic, "t", None, None, {"retention.bytes": "1GiB", "segment.ms": "1h"})
    kafka._call(configure_topic, "t", {"retention.ms": "1d", "segment.ms": None})
    assert kafka.describe_topic("t").settings == {"retention.bytes": "1073741824", "retention.ms": "86400000"}
    [warning] = kafka._call(check_configs, {"retention.ms": "1M", "segment.ms": "1m"}).warnings
    assert warning.startswith("retention.ms: '1M' is read as 60,000 ms")


def test_only_a_change_that_keeps_less_is_called_deleting(kafka):
    time, size, policy = "retention.ms", "retention.bytes", "cleanup.policy"
    cases = [
        ({}, {time: "1d"}, [time]),
        ({}, {time: "7d", size: "-1"}, []),
        ({}, {time: "30d", "segment.ms": "1h"}, []),
        ({}, {time: "-1", size: "1GB"}, [size]),
        ({time: "-1"}, {time: "520w"}, [time]),
        ({time: "30d"}, {time: None}, [time]),
        ({time: "1d", size: "1GB"}, {time: None, size: None}, []),
        ({size: "1GB"}, {size: "0", time: "0"}, [time, size]),
        ({}, {policy: "compact"}, [policy]),
        ({policy: "compact"}, {policy: None}, [policy]),
        ({policy: "compact"}, {time: "1s"}, []),
        ({policy: "compact", time: "-1"}, {policy: "compact, delete"}, []),
        (
            {policy: "compact", "min.compaction.lag.ms": "1d"},
            {"min.compaction.lag.ms": "1h"},
            ["min.compaction.lag.ms"],
        ),
        ({policy: "compact"}, {"delete.retention.ms": "1h"}, ["delete.retention.ms"]),
        ({}, {"delete.retention.ms": "1h"}, []),
        ({policy: "compact,delete"}, {policy: "delete"}, []),
    ]
    for number, (configs, changes, deleting) in enumerate(cases):
        kafka._call(add_topic, f"t{number}", None, None, configs)
        assert kafka._call(check_configs, changes, f"t{number}").deleting == deleting, (configs, changes)
    assert kafka.describe_topic("t0").settings == {}


def test_emptying_reaches_the_followers_and_needs_all_leaders():
    with KafkaBroker(brokers=2) as kafka:
        for topic, replicas in ("copied", 2), ("single", 1):
            kafka.create_topic(topic, partitions=2, replicas=replicas, settings={"cleanup.policy": "compact"})
            for partition in range(2):
                kafka.produce(topic, "old", key="k", partition=partition)
        kafka._call(remove_records, "copied")
        kafka.kill(2)
        assert kafka.describe_topic("copied").offsets == {0: (1, 1), 1: (1, 1)}
        with pytest.raises(LookupError, match="has no leader"):
            kafka._call(remove_records, "single")
        assert list(kafka.describe_topic("single").offsets.values()) == [(0, 1)]


def test_internal_and_missing_topics_are_rejected(kafka):
    for change, *arguments in [remove_records], [grow_topic, 99], [configure_topic, {}]:
        with pytest.raises(ValueError, match="internal topic"):
            kafka._call(change, "__consumer_offsets", *arguments)
        with pytest.raises(LookupError, match="no topic"):
            kafka._call(change, "missing", *arguments)
    with pytest.raises(ValueError, match="one partition"):
        kafka._call(grow_topic, "_schemas", 2)


def test_the_registrys_topic_is_neither_emptied_nor_deleted(kafka):
    kafka.register_schema("sale", SALE)
    for change in remove_records, remove_topic, delete_topic:
        with pytest.raises(ValueError, match="_schemas cannot be deleted or emptied"):
            kafka._call(change, "_schemas")
    assert kafka._call(list_subjects).total == 1


def test_a_new_version_warns_of_a_changed_meaning(kafka):
    old, new = (record("A", at=logical("long", f"timestamp-{unit}")) for unit in ("millis", "micros"))
    kafka.register_schema("a", old)
    result = kafka._call(register_version, "a", json.dumps(new).encode())
    assert (result.version, result.is_new, len(result.warnings)) == (2, True, 1)


def test_text_is_found_in_stored_bytes_and_in_decoded_records(kafka):
    def found(text, **options):
        step = kafka._call(lambda cluster: find_records(cluster, "t", text=text, oldest_first=True, **options))
        return [match.offset for match in step.records]

    number = kafka.register_schema("sale", SALE)
    kafka.produce("t", {"cents": 5, "state": "OPEN"}, schema="sale", headers={"by": "web"})
    kafka.produce("t", {"cents": 1999, "state": "PAID"}, schema="sale")
    kafka.produce("t", "paid in cash")
    kafka.produce("t", "x", key={"cents": 1999, "state": "OPEN"}, key_schema="sale")
    kafka.produce("t", b"\2\2", headers={"__value_schema_id": number.to_bytes(5)})
    kafka.produce("t", b"\2\2")
    assert found("paid") == found("paid", cut=0) == [1, 2, 4]
    assert found("paid", limit=1) == found("paid", where="cents > 1") == [1]
    assert found("paid", schema=json.dumps(SALE)) == [1, 2, 4, 5]
    assert found('"cents": 1999') == [1, 3]
    assert found("web") == [0]
