"""A file without schemas is rejected if the target's registry gives its ids only to other topics."""

import json

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records.write import fill
from pykbroker.workbench.serde.framing import VALUE_HEADER
from pykbroker.workbench.serde.record import NewRecord
from tests.support.kit_notices import captured_notices
from tests.workbench.loading.front_ends import TOPIC, outcome_of
from tests.workbench.loading.test_generated_loads import NOW, avro, record_schema, write_dump, write_saved

pytestmark = pytest.mark.slow

ORDER, PERSON = record_schema("shop.Order", "item"), record_schema("shop.Person", "name")
STRATEGIES = {"TopicName": "{topic}-value", "RecordName": "{record}", "TopicRecordName": "{topic}-{record}"}
TEA = NewRecord(avro(1, "tea"), b"k", [], 0, NOW)
DEAD = TEA._replace(headers=[("kafka_dlt-original-topic", b"new-orders")])
WARNING = "seem to have schema ids (1)"


@pytest.fixture(params=["dump", "saved topic"])
def file(request, tmp_path):
    def file(topic, *records):
        if request.param == "dump":
            return write_dump(tmp_path / "a.json", topic, records)
        return write_saved(tmp_path / "a.kafka", topic, 1, records)

    return file


@pytest.fixture
def kafka():
    with captured_notices(), KafkaBroker() as broker:
        yield broker


def with_people(kafka):
    kafka.register_schema("people-value", PERSON)


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "page"])
def test_an_id_of_another_topic_is_rejected_with_advice_that_works(file, front_end):
    path, partitions = file("orders", TEA), 1 if front_end == "page" else None
    outcome = outcome_of(front_end, path, partitions=partitions, prepare=with_people)
    assert (outcome.has_failed, outcome.records, "people-value" in outcome.said) == (True, [], True)
    assert "no-schemas" in outcome.said.replace("_", "-")
    advised = outcome_of(front_end, path, partitions=partitions, prepare=with_people, options=["no_schemas"])
    assert (advised.records, WARNING in advised.said) == ([TEA], False)


@pytest.mark.parametrize(
    "subject", ["people-value", "people-key", "people-shop.Person", "people-value-loaded-0a1b2c3d"]
)
@pytest.mark.parametrize(
    "record",
    [
        TEA,
        TEA._replace(value=avro(1, "ab")),
        TEA._replace(value=avro(1, "tea") + b"\2"),
        TEA._replace(key=TEA.value, value=b"v"),
        TEA._replace(value=b"\6tea", headers=[(VALUE_HEADER, b"\0\0\0\0\1")]),
    ],
    ids=["value", "eight bytes", "unreadable", "key", "header"],
)
def test_each_form_of_a_foreign_id_is_rejected(kafka, tmp_path, subject, record):
    kafka.register_schema(subject, PERSON)
    with pytest.raises(ValueError, match="no_schemas=True"):
        kafka.load(write_dump(tmp_path / "a", "orders", [TEA._replace(value=b"plain"), record]))
    assert kafka.topics() == []


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_dead_letters_are_replayed_into_any_topic(kafka, file, strategy, caplog):
    kafka.register_schema(STRATEGIES[strategy].format(topic="new-orders", record="shop.Order"), ORDER)
    kafka.create_topic("failed")
    kafka._call(fill, "failed", [TEA])
    path = file("failed", TEA)
    assert (kafka.load(path, "new-orders"), kafka.load(path, "other"), WARNING in caplog.text) == (1, 1, False)
    kafka.delete_topic("failed")
    assert kafka.load(path, "new-orders") == 1


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize(("topic", "record"), [("new-orders", TEA), ("new-orders.DLT", TEA), ("failed", DEAD)])
def test_a_project_loads_its_own_file_beside_its_schemas(tmp_path, file, strategy, topic, record):
    subject = STRATEGIES[strategy].format(topic="new-orders", record="shop.Order")
    with captured_notices(), KafkaBroker(project=project(tmp_path, subject, topic, file(topic, record))) as kafka:
        assert [own.decoded for own in kafka.records(topic)] == [{"item": "tea"}]


def project(folder, subject, topic, path):
    (folder / "schemas").mkdir()
    (folder / "schemas" / f"{subject}.avsc").write_text(ORDER, "utf-8")
    text = f'schemas = "schemas"\n[topics.{json.dumps(topic)}]\nrecords = "{path.name}"\n'
    (folder / "pykbroker.toml").write_text(text, "utf-8")
    return folder / "pykbroker.toml"


def test_a_project_rejects_a_foreign_id_too(tmp_path, file):
    declared = project(tmp_path, "people-value", TOPIC, file(TOPIC, TEA))
    with pytest.raises((ValueError, ConfigError), match="no_schemas = true"), KafkaBroker(project=declared):
        pass


@pytest.mark.parametrize(
    "subjects", [["orders-value"], ["people-value", "copy-value"], ["shop.Order"], ["order-v2"], []]
)
def test_an_id_that_may_be_right_gets_only_a_warning(kafka, file, subjects, caplog):
    for subject in subjects:
        kafka.register_schema(subject, ORDER)
    assert (kafka.load(file("orders", TEA), "copy"), WARNING in caplog.text) == (1, True)


LIKE_A_PERSON = int.from_bytes(avro(1, "ab"))


@pytest.mark.parametrize(
    ("part", "numbers"),
    [
        ("key", [LIKE_A_PERSON]),
        ("key", [7, 20_000_000, NOW]),
        ("value", [7, LIKE_A_PERSON]),
        ("value", [NOW + 2**24 * step for step in range(300)]),
    ],
)
def test_a_long_is_no_schema_id(kafka, file, part, numbers, caplog):
    with_people(kafka)
    records = [TEA._replace(value=b"v")._replace(**{part: number.to_bytes(8)}) for number in numbers]
    assert (kafka.load(file("counts", *records)), "schema id" in caplog.text) == (len(numbers), False)


def test_long_values_that_all_start_like_an_id_get_only_a_warning(kafka, file, caplog):
    with_people(kafka)
    records = [TEA._replace(value=number.to_bytes(8)) for number in (20_000_000, LIKE_A_PERSON)]
    assert (kafka.load(file("counts", *records)), WARNING in caplog.text) == (2, True)


def test_a_project_can_name_the_subject_of_its_dump(tmp_path):
    declared = project(tmp_path, "order-value", "orders", write_dump(tmp_path / "a.json", "orders", [TEA]))
    declared.write_text(declared.read_text("utf-8") + 'schema = "order-value"', "utf-8")
    with captured_notices(), KafkaBroker(project=declared) as kafka:
        assert [own.decoded for own in kafka.records("orders")] == [{"item": "tea"}]


@pytest.mark.parametrize("front_end", ["command", "kit"])
def test_a_late_event_of_this_cluster_is_recognized(file, front_end):
    def prepare(kafka):
        with_people(kafka)
        kafka._call(fill, "copy", [TEA._replace(key=b"early", timestamp=NOW + 1)] * 2500 + [TEA])

    assert outcome_of(front_end, file("copy", TEA), prepare=prepare).records == [TEA]
