"""A file without schemas is rejected unless its ids have the same GUIDs here, or this cluster has its records."""

import json
from unittest.mock import patch
from urllib.request import urlopen

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records.write import fill
from pykbroker.workbench.registry.transfer.guids import guid_of
from pykbroker.workbench.serde.framing import VALUE_HEADER
from pykbroker.workbench.serde.record import NewRecord
from tests.support.kit_notices import captured_notices
from tests.workbench.loading.front_ends import TOPIC, outcome_of, run
from tests.workbench.loading.test_generated_loads import NOW, avro, record_schema, write_dump, write_saved

pytestmark = pytest.mark.slow

ORDER, PERSON = record_schema("shop.Order", "item"), record_schema("shop.Person", "name")
TEA = NewRecord(avro(1, "tea"), b"k", [], 0, NOW)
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
def test_an_id_without_proof_is_rejected_with_advice_that_works(file, front_end):
    path, partitions = file("orders", TEA), 1 if front_end == "page" else None
    outcome = outcome_of(front_end, path, partitions=partitions, prepare=with_people)
    assert (outcome.has_failed, outcome.records, "--registry" in outcome.said) == (True, [], True)
    assert "no-schemas" in outcome.said.replace("_", "-")
    advised = outcome_of(front_end, path, partitions=partitions, prepare=with_people, options=["no_schemas"])
    assert (advised.records, WARNING in advised.said) == ([TEA], False)


@pytest.mark.parametrize("subject", ["people-value", "orders-value"])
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


def test_dead_letters_are_replayed_into_any_topic(kafka, file):
    kafka.register_schema("new-orders-value", ORDER)
    kafka.create_topic("failed")
    kafka._call(fill, "failed", [TEA])
    path = file("failed", TEA)
    assert (kafka.load(path, "new-orders"), kafka.load(path, "other")) == (1, 1)


def consumed(kafka, path, *records):
    kafka.create_topic("source")
    kafka._call(fill, "source", list(records))
    path.write_text(run(kafka, "consume", "source", "-e", "--json"), "utf-8")
    return path


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "page", "project"])
@pytest.mark.parametrize("schema", [ORDER, PERSON], ids=["the same schema", "another schema"])
def test_an_id_is_accepted_if_it_has_the_same_guid_here(kafka, tmp_path, front_end, schema):
    kafka.register_schema("source-value", ORDER)
    path = consumed(kafka, tmp_path / "a.json", TEA)
    declared = project(tmp_path, f"{TOPIC}-value", TOPIC, path, schema)
    if front_end != "project":
        declared.write_text(f'schemas = "schemas"\n[topics.{TOPIC}]', "utf-8")
    with patch("tests.workbench.loading.front_ends._declared", return_value=declared):
        outcome = outcome_of(front_end, path, project=declared)
    assert (outcome.has_failed, outcome.records) == ((False, [TEA]) if schema == ORDER else (True, [])), outcome.said
    assert ("id 1, which means another schema" in outcome.said) == outcome.has_failed


def test_a_key_of_eight_bytes_is_compared_by_its_guid(kafka, tmp_path):
    kafka.register_schema("source-key", ORDER)
    path = consumed(kafka, tmp_path / "a.json", TEA._replace(key=avro(1, "ab"), value=b"v"))
    with KafkaBroker() as other:
        with_people(other)
        with pytest.raises(ValueError, match="the key has the schema id 1, which means another schema"):
            other.load(path)


def test_a_declared_type_explains_bytes_that_start_like_an_id(tmp_path, file):
    records = [TEA._replace(value=number.to_bytes(8)) for number in (20_000_000, 25_000_000)]
    declared = project(tmp_path, "people-value", TOPIC, path := file(TOPIC, *records))
    declared.write_text(declared.read_text("utf-8") + 'value_type = "long"', "utf-8")
    with captured_notices(), KafkaBroker(project=declared) as kafka:
        kafka.load(path)
        assert [own.decoded for own in kafka.records(TOPIC)] == [20_000_000, 25_000_000] * 2


def test_a_declared_type_overrides_a_guid_that_the_source_had_by_chance(kafka, tmp_path):
    kafka.register_schema("source-value", ORDER)
    path = consumed(kafka, tmp_path / "a.json", TEA._replace(key=(20_000_000).to_bytes(8), value=b"v"))
    declared = project(tmp_path, "people-value", TOPIC, path, PERSON)
    declared.write_text(declared.read_text("utf-8") + 'key_type = "long"', "utf-8")
    with KafkaBroker(project=declared) as other:
        assert [own.decoded_key for own in other.records(TOPIC)] == [20_000_000]


def test_consume_prints_the_guids_of_the_ids_that_the_registry_has(kafka, tmp_path):
    guids = {str(kafka.register_schema(f"{name}-value", text)) for name, text in (("a", ORDER), ("b", PERSON))}
    records = [
        TEA._replace(key=avro(2, "ann")),
        TEA._replace(value=b"\6tea", headers=[(VALUE_HEADER, b"\0\0\0\0\2")]),
        TEA._replace(value=avro(3, "tea")),
        TEA._replace(value=None, key=b""),
    ]
    lines = map(json.loads, consumed(kafka, tmp_path / "a", *records).read_text("utf-8").splitlines())
    assert [set(line.get("schema_guids", ())) for line in lines] == [guids, {"2"}, set(), set()]


def test_each_id_needs_its_own_proof(kafka, tmp_path):
    """After a restore, the cluster has its id and the older records, but a later schema id may be reused."""
    kafka.register_schema("source-value", ORDER)
    kafka.register_schema("people-value", PERSON)
    path = consumed(kafka, tmp_path / "a.json", TEA)
    first = json.loads(path.read_text("utf-8"))
    later = first | {"offset": 1, "value": avro(2, "ann").decode(), "schema_guids": {"2": first["schema_guids"]["1"]}}
    del first["schema_guids"]
    path.write_text(f"{json.dumps(first)}\n{json.dumps(later)}\n", "utf-8")
    with pytest.raises(ValueError, match="line 2: the value has the schema id 2, which means another schema"):
        kafka.load(path)


def test_a_registry_without_guids_gives_the_same_one(kafka):
    kafka.register_schema("source-value", ORDER)
    with urlopen(f"{kafka.schema_registry_url}/schemas/ids/1") as response:
        fields = json.load(response)
    assert guid_of(lambda *_, **__: {"schema": fields["schema"]}, 1, "source-value") == fields["guid"]


def project(folder, subject, topic, path, schema=ORDER):
    (folder / "schemas").mkdir()
    (folder / "schemas" / f"{subject}.avsc").write_text(schema, "utf-8")
    text = f'schemas = "schemas"\n[topics.{json.dumps(topic)}]\nrecords = "{path.name}"\n'
    (folder / "pykbroker.toml").write_text(text, "utf-8")
    return folder / "pykbroker.toml"


def test_a_project_needs_its_key_for_an_id_without_proof(tmp_path, file):
    declared = project(tmp_path, f"{TOPIC}-value", TOPIC, file(TOPIC, TEA))
    with pytest.raises((ValueError, ConfigError), match="no_schemas = true"), KafkaBroker(project=declared):
        pass
    declared.write_text(declared.read_text("utf-8") + "no_schemas = true", "utf-8")
    with captured_notices(), KafkaBroker(project=declared) as kafka:
        assert [own.decoded for own in kafka.records(TOPIC)] == [{"item": "tea"}]


def test_an_id_that_the_registry_lacks_stops_a_dump_but_no_saved_topic(kafka, tmp_path, caplog):
    with pytest.raises(ValueError, match="id 1, which this registry lacks"):
        kafka.load(write_dump(tmp_path / "a", "orders", [TEA]))
    assert (kafka.load(write_saved(tmp_path / "b", "orders", 1, [TEA])), WARNING in caplog.text) == (1, True)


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


def test_long_values_that_all_start_like_an_id_need_the_option(kafka, file):
    with_people(kafka)
    records = [TEA._replace(value=number.to_bytes(8)) for number in (20_000_000, LIKE_A_PERSON)]
    with pytest.raises(ValueError, match="no_schemas=True"):
        kafka.load(file("counts", *records))


@pytest.mark.parametrize("front_end", ["command", "kit"])
def test_a_late_event_of_this_cluster_is_recognized(file, front_end):
    def prepare(kafka):
        with_people(kafka)
        kafka._call(fill, "copy", [TEA._replace(key=b"early", timestamp=NOW + 1)] * 2500 + [TEA])

    assert outcome_of(front_end, file("copy", TEA), prepare=prepare).records == [TEA]
