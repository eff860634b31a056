"""A project's state is added once, however often its start is repeated or interrupted."""

import json
from contextlib import suppress
from itertools import count

import pytest
import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.project import apply, batches, prepare
from pykbroker.workbench.admin.project import topics as project_topics
from pykbroker.workbench.project.reader import read_project

PROJECT = """schemas = "schemas"
[topics.orders]
partitions = 2
config = { "retention.ms" = 3600000 }
records = "orders.jsonl"
schema = "orders-value"
"""
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "n", "type": "int"}]}
ALL = list(range(16))


class Crash(Exception):
    pass


@pytest.fixture
def declared(tmp_path, monkeypatch):
    monkeypatch.setattr(batches, "_CHUNK_BYTES", 200)  # more batches than the five that a leader remembers
    (tmp_path / "schemas").mkdir()
    (tmp_path / "schemas/orders-value.avsc").write_text(json.dumps(ORDER))

    def declare(text=PROJECT, numbers=ALL):
        (tmp_path / "pykbroker.toml").write_text(text)
        (tmp_path / "orders.jsonl").write_text("".join(f'{{"n": {number}}}\n' for number in numbers))
        return prepare(read_project(tmp_path / "pykbroker.toml"), {}, pytest.fail)

    return declare


async def start(cluster, state, crash_at=None):
    """Returns whether the start was complete. It crashes before its write number `crash_at`."""
    writes = count()

    async def crash(*_):
        if next(writes) == crash_at:
            raise Crash

    cluster.before_write[:] = [crash]
    with suppress(Crash):
        await apply(cluster, state, is_shared=True)
        return True
    return False


def numbers(kafka, topic="orders"):
    return sorted(record.value[5] // 2 for record in kafka.records(topic))  # Avro doubles an int


@pytest.mark.usefixtures("declared")
def test_schemas_are_registered_after_their_file_was_deleted(tmp_path):
    state = prepare(None, {}, pytest.fail, schemas=str(tmp_path / "schemas"))
    (tmp_path / "schemas/orders-value.avsc").unlink()
    with KafkaBroker() as kafka:
        kafka._call(start, state)
        kafka.produce("orders", {"n": 3}, schema="orders-value")
        assert numbers(kafka) == [3]


@pytest.mark.slow
def test_a_load_that_is_interrupted_at_any_write_is_completed(declared, caplog):
    state = declared()
    for crash_at in count():
        with KafkaBroker() as kafka:
            if kafka._call(start, state, crash_at):
                break
            kafka._call(start, state)
            assert numbers(kafka) == ALL
    assert crash_at > len(ALL)
    assert "delete the topic" not in caplog.text


@pytest.mark.parametrize("overtaken_at", [0, 1, 2, 9, 17])
def test_a_node_that_another_overtakes_adds_nothing(kafka, declared, overtaken_at):
    async def race(cluster, state):
        writes = count()

        async def overtake(*_):
            if next(writes) == overtaken_at:
                await apply(cluster, state, is_shared=True)

        cluster.before_write.append(overtake)
        await apply(cluster, state, is_shared=True)

    kafka._call(race, declared())
    assert numbers(kafka) == ALL
    assert len(kafka.records("_schemas")) == 1


def test_concurrent_starts_load_a_replicated_topic_once(kafka_cluster, declared):
    async def race(cluster, state):
        async with trio.open_nursery() as nursery:
            for _ in range(3):
                nursery.start_soon(start, cluster, state)

    kafka_cluster._call(race, declared())
    assert numbers(kafka_cluster) == ALL


def test_an_emptied_topic_stays_empty_and_a_deleted_one_is_loaded_again(kafka, declared):
    kafka._call(start, declared())
    kafka.clear()
    kafka._call(start, declared())
    assert numbers(kafka) == []
    kafka.delete_topic("orders")
    kafka._call(start, declared())
    assert numbers(kafka) == ALL


def test_differences_are_reported_and_missing_topics_are_added(kafka, declared, caplog):
    kafka._call(start, declared())
    kafka._call(start, declared(PROJECT.replace("= 2", "= 3").replace("3600000", "5") + "[topics.bills]", [40]))
    assert "2 partitions instead of 3, retention.ms=3600000 instead of 5" in caplog.text
    assert "`pykbroker topics alter orders -p 3 -c retention.ms=5`" in caplog.text
    assert "orders.jsonl has changed since it was loaded into orders" in caplog.text
    assert numbers(kafka) == ALL
    assert kafka.topics() == ["bills", "orders"]
    kafka._call(start, declared(PROJECT.replace("= 2", "= 1")))
    assert "instead of 1, and is left as it is. To replace it, delete the topic" in caplog.text


def test_an_incompatible_edit_names_the_command_that_allows_it(kafka, declared):
    kafka.register_schema("orders-value", '"string"', schema_type="AVRO")
    with pytest.raises(ConfigError, match=r"incompatible.*`pykbroker schemas delete orders-value`"):
        kafka._call(start, declared())


def test_a_default_of_too_many_replicas_is_named():
    settings = {"default.replication.factor": 3}
    with KafkaBroker(settings=settings) as kafka, pytest.raises(ConfigError, match=r"Lower default\.replication"):
        kafka._call(apply, prepare(None, {"orders": 1}, pytest.fail))


@pytest.mark.slow
@pytest.mark.parametrize(("crash_at", "warning"), [(1, "has had records already"), (6, "is only partly loaded")])
def test_records_of_a_client_do_not_count_as_loaded(kafka, declared, caplog, crash_at, warning):
    kafka._call(start, declared(), crash_at)
    kafka.produce("orders", b"a client's")
    before = numbers(kafka)
    kafka._call(start, declared())
    assert warning in caplog.text
    assert numbers(kafka) == before


def test_an_interrupted_load_is_not_continued_from_another_file(kafka, declared, caplog):
    kafka._call(start, declared(), 6)
    kafka._call(start, declared(numbers=range(20, 40)))
    assert "is only partly loaded" in caplog.text
    assert numbers(kafka) == ALL[:4]


@pytest.mark.parametrize("is_shared", [False, True])
def test_records_get_the_ids_of_an_existing_registry(kafka, declared, tmp_path, is_shared):
    with KafkaBroker() as source:
        source._call(apply, declared())
        source.save("orders", tmp_path / "saved.kafka")
    assert kafka.register_schema("other", '"string"', schema_type="AVRO") == 1
    kafka._call(apply, declared(PROJECT + '[topics.copy]\nrecords = "saved.kafka"'), is_shared=is_shared)
    for topic in "orders", "copy":
        assert {record.value[4] for record in kafka.records(topic)} == {2}
        assert kafka.describe_topic(topic)[:3] == (2, 1, {"retention.ms": "3600000"})


def test_topics_beyond_the_limit_of_one_request_are_created(kafka, monkeypatch):
    monkeypatch.setattr(project_topics, "MAX_RECORDS_PER_USER_OP", 7)
    kafka._call(apply, prepare(None, dict.fromkeys("abcde", 2), pytest.fail))
    assert kafka.topics() == list("abcde")
