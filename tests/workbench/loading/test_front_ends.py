"""One table of files, through the command, the kit, the page, a project and `clone`. It lists their differences."""

import json
import random
import time
from unittest.mock import patch
from urllib.request import Request, urlopen

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records.write import fill
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.partitioners import CRC32, FNV1A, MURMUR2
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import KEY, VALUE, SavedSchema
from tests.workbench.loading.front_ends import SETTINGS, TOPIC, outcome_of, run

pytestmark = pytest.mark.slow

NOW, HOUR = int(time.time() * 1000), 3_600_000
NO_LIMIT = str(2**63 - 1)
CREATING = ["command", "pipe", "kit", "project", "clone"]  # the page writes only to existing topics
FILLING = ["command", "pipe", "kit", "page", "project"]
APPEND_TIME = {"message.timestamp.type": "LogAppendTime"}
KEYS = [b"key-%d" % number for number in range(20)]


def record(value=b"v", key=b"k", partition=0, timestamp=NOW):
    return NewRecord(value, key, [], partition, timestamp)


@pytest.fixture
def saved(tmp_path):
    def saved(records, partitions=1, settings=None, name=TOPIC, schemas=()):
        head = saved_topic.head_line(name, partitions, settings or {}, schemas)
        (path := tmp_path / "a.kafka").write_text(
            "".join([head, *map(saved_topic.record_line, records), saved_topic.END_LINE]), "utf-8"
        )
        return path

    return saved


@pytest.fixture
def dump(tmp_path):
    def dump(records, name):
        lines = (
            {"topic": name, "partition": own.partition, "offset": offset, "ts": own.timestamp}
            | {"key": own.key.decode(), "payload": own.value.decode()}
            for offset, own in enumerate(records)
        )
        (path := tmp_path / "a.json").write_text("\n".join(map(json.dumps, lines)))
        return path

    return dump


def keyed(partitions, partitioner=MURMUR2):
    return [record(key=key, partition=partitioner.partition(key, partitions)) for key in KEYS]


def places(records):
    return {own.key: own.partition for own in records}


# The file's settings, a record that they reject, and the config that the new topic needs.
REJECTED = {
    "old": ({"message.timestamp.before.max.ms": str(HOUR)}, record(timestamp=NOW - 2 * HOUR), "before.max.ms"),
    "ahead": ({}, record(timestamp=NOW + 48 * HOUR), "message.timestamp.after.max.ms"),
    "large": ({}, record(random.Random(1).randbytes(2_000_000)), "max.message.bytes"),
    "stored uncompressed": ({"compression.type": "uncompressed"}, record(b"a" * 2_000_000), "max.message.bytes"),
    "keyless": ({"cleanup.policy": "compact"}, record(key=None), "cleanup.policy"),
}


@pytest.mark.parametrize("front_end", CREATING)
@pytest.mark.parametrize("case", REJECTED)
def test_a_new_topic_accepts_the_records_of_its_file(saved, front_end, case):
    settings, rejected, config = REJECTED[case]
    records = [record(b"first"), rejected, record(b"last")]
    outcome = outcome_of(front_end, saved(records, settings=settings))
    assert (outcome.has_failed, outcome.records == records) == (False, True), outcome.said
    assert f"{config}=" in outcome.said
    if case == "keyless":
        assert outcome.configs == {"cleanup.policy": "delete", "retention.ms": "-1"}


@pytest.mark.parametrize("front_end", CREATING)
def test_the_limits_of_kafka_3_are_lifted_too(saved, front_end):
    settings = {"segment.bytes": "1000", "message.timestamp.difference.max.ms": str(HOUR)}
    records = [record(), record(random.Random(1).randbytes(3000), timestamp=NOW - 2 * HOUR), *[record(b"a" * 400)] * 9]
    outcome = outcome_of(front_end, saved(records, settings=settings), version="3.9")
    assert (outcome.has_failed, outcome.records) == (False, records), outcome.said


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "project"])
def test_limits_stay_if_the_records_fit(saved, front_end):
    settings = {"max.message.bytes": "1000", "message.timestamp.before.max.ms": str(48 * HOUR)}
    outcome = outcome_of(front_end, saved([record(b"a" * 50_000)], settings=settings))
    assert (outcome.configs, len(outcome.records), outcome.said) == (settings, 1, "")


@pytest.mark.parametrize("front_end", FILLING)
@pytest.mark.parametrize(("before", "after"), [(2, 6), (6, 2)])
def test_another_partition_count(saved, front_end, before, after):
    outcome = outcome_of(front_end, saved(keyed(before), before), partitions=after)
    assert (places(outcome.records), "partitioned again" in outcome.said) == (places(keyed(after)), True)


@pytest.mark.parametrize("front_end", FILLING)
def test_a_dump_is_placed_by_key_if_the_topic_lacks_its_partitions(dump, front_end):
    assert places(outcome_of(front_end, dump(keyed(6), TOPIC), partitions=2).records) == places(keyed(2))


@pytest.mark.parametrize("front_end", FILLING)
def test_a_dump_of_a_topic_with_fewer_partitions_is_rejected_with_advice_that_works(dump, front_end):
    path = dump(keyed(2, CRC32), "pay.DLT")
    refused = outcome_of(front_end, path, partitions=3)
    assert (refused.has_failed, refused.records, "by-key" in refused.said.replace("_", "-")) == (True, [], True)
    assert "To keep the numbers, load the dump into a topic with 2 partitions" in refused.said
    assert places(outcome_of(front_end, path, partitions=3, options=["by_key"]).records) == places(keyed(3, CRC32))
    assert places(outcome_of(front_end, path, partitions=2).records) == places(keyed(2, CRC32))


@pytest.mark.parametrize("front_end", FILLING)
def test_keys_that_show_no_hash_need_the_partitioner(saved, front_end):
    path = saved([record(key=key, partition=number % 2) for number, key in enumerate(KEYS)], 2)
    refused = outcome_of(front_end, path, partitions=3)
    assert (refused.has_failed, refused.records, "partitioned again" in refused.said) == (True, [], False)
    assert "partitioner to java or librdkafka or sarama" in refused.said.replace("`", "")
    advised = outcome_of(front_end, path, partitions=3, options={"partitioner": "librdkafka"})
    assert places(advised.records) == places(keyed(3, CRC32))


PRIORITIES = {b"high": 0, b"normal": 1}


def with_priorities(kafka, path):
    """Fills the topic, dumps it to `path`, and then replaces it with an empty one."""
    kafka._call(fill, TOPIC, [record(key=key, partition=number) for key, number in PRIORITIES.items()])
    path.write_text(run(kafka, "consume", TOPIC, "-e", "--json"), "utf-8")
    kafka.delete_topic(TOPIC)
    kafka.create_topic(TOPIC, 2)


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "page"])
def test_a_dump_keeps_its_numbers_only_in_its_own_topic(tmp_path, front_end):
    path = tmp_path / "a.json"
    own = outcome_of(front_end, path, partitions=2, prepare=lambda kafka: with_priorities(kafka, path))
    assert places(own.records) == PRIORITIES, own.said
    elsewhere = outcome_of(front_end, path, partitions=2)
    assert (elsewhere.has_failed, elsewhere.records, "To keep the numbers" in elsewhere.said) == (True, [], True)


def test_a_dump_of_another_topic_of_the_cluster_is_not_trusted(tmp_path):
    with KafkaBroker() as kafka:
        for topic in TOPIC, "other":
            kafka.create_topic(topic, 2)
        with_priorities(kafka, tmp_path / "a.json")
        with pytest.raises(ValueError, match="To keep the numbers"):
            kafka.load(tmp_path / "a.json", "other")


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "project"])
def test_a_dump_creates_the_fewest_partitions_that_explain_its_keys(dump, front_end):
    records = [own for own in keyed(7, CRC32) if own.partition < 5]
    with patch("tests.workbench.loading.front_ends.by_partition", lambda kafka: kafka.describe_topic(TOPIC).partitions):
        assert outcome_of(front_end, dump(records, TOPIC)).partitions == 7


@pytest.mark.parametrize("front_end", FILLING)
def test_a_dump_whose_keys_stay_together_gets_none(dump, front_end):
    records = [own for own in keyed(3, CRC32) if own.partition < 2]
    outcome = outcome_of(front_end, dump(records, "orders"), partitions=3)
    assert (places(outcome.records), "same keys" in outcome.said) == (places(records), False)


@pytest.mark.parametrize("front_end", FILLING)
@pytest.mark.parametrize("before", [1, 6])
def test_by_key_partitions_again(dump, front_end, before):
    outcome = outcome_of(front_end, dump(keyed(before), "pay.DLT"), partitions=3, options=["by_key"])
    assert (places(outcome.records), "partitioned again" in outcome.said) == (places(keyed(3)), False)


APPENDING = ["command", "pipe", "kit", "page"]  # a project fills only an empty topic


def having(records):
    return lambda kafka: kafka._call(fill, TOPIC, records)


def all_places(records):
    return {(own.key, own.partition) for own in records}


@pytest.mark.parametrize("front_end", APPENDING)
def test_by_key_follows_the_partitioner_of_the_topic(saved, front_end):
    prepare = having(keyed(6, CRC32)[:10])
    outcome = outcome_of(front_end, saved(keyed(2), 2), partitions=6, options=["by_key"], prepare=prepare)
    assert (len(outcome.records), all_places(outcome.records)) == (30, all_places(keyed(6, CRC32)))
    assert "keys" not in outcome.said


@pytest.mark.parametrize("front_end", FILLING)
def test_the_user_can_name_the_partitioner(saved, front_end):
    outcome = outcome_of(front_end, saved(keyed(6), 6), partitions=6, options={"partitioner": "sarama"})
    assert (places(outcome.records), "keys" in outcome.said) == (places(keyed(6, FNV1A)), False)


@pytest.mark.parametrize("front_end", APPENDING)
def test_kept_partitions_that_would_split_the_keys_of_the_topic_are_rejected(saved, front_end):
    path, prepare = saved(keyed(6), 6), having(keyed(6, CRC32))
    outcome = outcome_of(front_end, path, partitions=6, prepare=prepare)
    assert (outcome.has_failed, len(outcome.records)) == (True, len(KEYS))
    assert "line 2: t already has 17 of the keys in another partition" in outcome.said
    assert "by-key" in outcome.said.replace("_", "-")
    advised = outcome_of(front_end, path, partitions=6, options=["by_key"], prepare=prepare)
    assert (len(advised.records), all_places(advised.records)) == (2 * len(KEYS), all_places(keyed(6, CRC32)))


@pytest.mark.parametrize("front_end", ["command", "pipe"])
def test_a_dump_that_would_split_the_keys_of_the_topic_is_rejected(dump, front_end):
    outcome = outcome_of(front_end, dump(keyed(6), TOPIC), partitions=6, prepare=having(keyed(6, CRC32)))
    assert (outcome.has_failed, len(outcome.records)) == (True, len(KEYS))
    assert "t already has 17 of the keys in another partition" in outcome.said


@pytest.mark.parametrize("front_end", APPENDING)
def test_a_key_that_the_file_has_in_all_partitions_is_appended(saved, front_end):
    path = saved([record(partition=1), record()], 2)
    assert len(outcome_of(front_end, path, partitions=2, prepare=having([record()])).records) == 3


@pytest.mark.parametrize("front_end", FILLING)
def test_a_key_from_two_partitions_ends_with_its_newest_record(saved, front_end):
    records = [record(b"new", partition=0), record(b"old", partition=1, timestamp=NOW - HOUR)]
    outcome = outcome_of(front_end, saved(records, 2), partitions=3, options={"partitioner": "java", "now": True})
    assert [[own.value for own in listed] for listed in outcome.partitions.values()] == [[b"old", b"new"]]
    assert "merged by their timestamps" in outcome.said


@pytest.mark.parametrize("front_end", APPENDING)
def test_a_restore_against_the_declared_partitioner_gets_advice_that_works(saved, tmp_path, front_end):
    (project := tmp_path / "pykbroker.toml").write_text('[topics.t]\npartitions = 6\npartitioner = "librdkafka"')
    refused = outcome_of(front_end, path := saved(keyed(6), 6), project=project)
    assert (refused.has_failed, refused.records, "by-key" in refused.said.replace("_", "-")) == (True, [], True)
    advised = outcome_of(front_end, path, options=["by_key"], project=project)
    assert (places(advised.records), "keys" in advised.said) == (places(keyed(6, CRC32)), False)


def test_a_user_who_may_not_read_the_topic_can_load(saved):
    def deny_reading(kafka):
        having(keyed(6, CRC32)[:1])(kafka)
        kafka.fail("Fetch", "TOPIC_AUTHORIZATION_FAILED")

    outcome = outcome_of("command", saved(keyed(2), 2), partitions=6, options=["by_key"], prepare=deny_reading)
    assert (outcome.has_failed, len(outcome.records)) == (False, 21)
    assert "cannot check in which partitions t already has the keys: the broker's ACLs" in outcome.said


@pytest.mark.parametrize("front_end", FILLING)
def test_expired_records_can_get_the_current_time(saved, front_end):
    outcome = outcome_of(front_end, saved([record(timestamp=1000)]), partitions=1, options=["now"])
    assert (outcome.records[0].timestamp >= NOW, outcome.configs) == (True, {})


def test_a_clone_keeps_expired_records(saved):
    assert outcome_of("clone", saved([record(timestamp=1000)])).configs["retention.ms"] == "-1"


@pytest.mark.parametrize("front_end", CREATING)
@pytest.mark.parametrize(("age", "lifts"), [(HOUR, {}), (1000 * HOUR, {"retention.ms": "-1"})])
def test_a_new_topic_with_log_append_time_keeps_the_timestamps(saved, front_end, age, lifts):
    records = [record(timestamp=NOW - age)]
    outcome = outcome_of(front_end, saved(records, settings=APPEND_TIME))
    assert (outcome.records, "new timestamps" in outcome.said) == (records, False)
    assert outcome.configs == APPEND_TIME | ({"retention.ms": "-1"} if front_end == "clone" else lifts)


@pytest.mark.parametrize("front_end", ["command", "kit"])
def test_log_append_time_stays_a_default_of_the_broker(saved, front_end, monkeypatch):
    monkeypatch.setitem(SETTINGS, "log.message.timestamp.type", "LogAppendTime")
    path = saved(records := [record(timestamp=NOW - HOUR)])
    outcome = outcome_of(front_end, path)
    assert (outcome.records, outcome.configs) == (records, {})


@pytest.mark.parametrize("front_end", APPENDING)
def test_an_existing_topic_with_log_append_time_is_not_changed(saved, front_end):
    path = saved([record(timestamp=NOW - HOUR)])
    outcome = outcome_of(front_end, path, prepare=lambda kafka: kafka.create_topic(TOPIC, settings=APPEND_TIME))
    assert (outcome.records[0].timestamp >= NOW, "LogAppendTime" in outcome.said) == (True, True)


# Schemas

SCHEMA = SavedSchema("t-value", 1, 1, None, "AVRO", '"int"', used_by=(VALUE,))
FRAMED = record(b"\0\0\0\0\1\2")


def request(kafka, method, path, body=None):
    data = None if body is None else json.dumps(body).encode()
    urlopen(
        Request(kafka.schema_registry_url + path, data, {"Content-Type": "application/json"}, method=method)
    ).close()


def delete_an_id(kafka):
    kafka.register_schema("old", '"long"')
    request(kafka, "DELETE", "/subjects/old")
    request(kafka, "DELETE", "/subjects/old?permanent=true")


KEY_SCHEMA = SavedSchema("t-key", 1, 1, None, "AVRO", '"int"', used_by=(KEY,))


def framed_keys(schema_id, hashed_id):
    """Returns records whose keys have `schema_id`, in the partitions of the same keys with `hashed_id`."""
    keys = [[bytes([0, 0, 0, 0, each, 2 * number]) for each in (schema_id, hashed_id)] for number in range(20)]
    return [record(key=key, partition=MURMUR2.partition(hashed, 6)) for key, hashed in keys]


@pytest.mark.parametrize("front_end", APPENDING)
@pytest.mark.parametrize("is_declared", [True, False])
@pytest.mark.parametrize("hashed_id", [1, 2])
def test_keys_are_placed_by_their_new_ids(saved, tmp_path, front_end, is_declared, hashed_id):
    def prepare(kafka):
        delete_an_id(kafka)
        having(present)(kafka)

    present = [] if is_declared else framed_keys(2, 2)
    (project := tmp_path / "pykbroker.toml").write_text(
        "[topics.t]\npartitions = 6\n" + 'partitioner = "java"' * is_declared
    )
    path = saved(framed_keys(1, hashed_id), 6, schemas=[KEY_SCHEMA])
    outcome = outcome_of(front_end, path, project=project, prepare=prepare)
    assert (outcome.has_failed, all_places(outcome.records)) == (False, all_places(framed_keys(2, 2)))
    assert "rewrote the schema id 1 to 2 in 20 keys" in outcome.said


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "page"])
@pytest.mark.parametrize(("options", "schema_id"), [([], 2), (["keep_ids"], 1), (["no_schemas"], 1)])
def test_a_deleted_id_is_not_used_again(saved, front_end, options, schema_id):
    path = saved([FRAMED], schemas=[SCHEMA])
    outcome = outcome_of(front_end, path, partitions=1, options=options, prepare=delete_an_id)
    assert [own.value[4] for own in outcome.records] == [schema_id]


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "page"])
def test_no_record_is_written_without_its_schema(saved, front_end):
    def freeze(kafka):
        kafka.register_schema("other", '"long"')
        request(kafka, "PUT", "/mode", {"mode": "READONLY"})

    partitions = 1 if front_end == "page" else None
    outcome = outcome_of(front_end, saved([FRAMED], schemas=[SCHEMA]), partitions=partitions, prepare=freeze)
    assert (outcome.has_failed, outcome.records, "No record was written" in outcome.said) == (True, [], True)


# Files for `produce`

PLAIN = ["plain_command", "plain_kit", "page", "project"]


@pytest.mark.parametrize("front_end", ["plain_command", "page", "project"])
def test_text_is_read_as_lines(tmp_path, front_end):
    (path := tmp_path / "names.txt").write_text("Ann\nBob\n")
    values = [own.value for own in outcome_of(front_end, path, partitions=1).records]
    assert values == [b"Ann", b"Bob"]


@pytest.mark.parametrize("front_end", PLAIN)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_saved_topic_as_plain_input(saved, front_end, encoding):
    path = saved([record()])
    path.write_text(path.read_text(), encoding)
    outcome = outcome_of(front_end, path, partitions=1)
    assert len(outcome.records) == (0 if front_end.startswith("plain") else 1)
    assert ("it is a saved topic" in outcome.said) == front_end.startswith("plain")


@pytest.mark.parametrize("front_end", PLAIN)
def test_a_dump_with_a_further_field_is_rejected(dump, front_end):
    path = dump([record()], TOPIC)
    path.write_text(json.dumps(json.loads(path.read_text()) | {"cluster": "eu"}))
    outcome = outcome_of(front_end, path, partitions=1)
    assert (outcome.records, "'cluster'" in outcome.said) == ([], True)


@pytest.mark.parametrize("front_end", ["plain_command", "page", "project"])
@pytest.mark.parametrize(
    ("text", "notice"),
    [("version https://git-lfs.github.com/spec/v1\n", "Git LFS"), ('{"value": "a"}\n', "not start like a saved")],
)
def test_a_file_that_is_no_longer_a_saved_topic_gets_a_notice(tmp_path, front_end, text, notice):
    (path := tmp_path / "a.kafka").write_text(text)
    assert notice in outcome_of(front_end, path, partitions=1).said


def test_a_projects_partitioner_applies_to_a_csv_file_too(tmp_path):
    (tmp_path / "a.csv").write_bytes(b"\n".join([b"id,count", *(key + b",1" for key in KEYS)]))
    declaration = '[topics.t]\npartitions = 6\nrecords = "a.csv"\nkey = "id"\npartitioner = "librdkafka"\n'
    (project := tmp_path / "pykbroker.toml").write_text(declaration)
    with KafkaBroker(project=project) as kafka:
        assert places(kafka.records("t")) == places(keyed(6, CRC32))
