"""fill(), copy(), save() and load(): topics filled from CSV and JSON files, other topics, and saved topics."""

import pytest

from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.record import NewRecord

ORDERS = [(b"1", {"id": "1", "item": "Tee, grün"}), (b"007", {"id": "007", "item": "5 €"})]
CSV = 'id,item\n1,"Tee, grün"\n007,5 €\n'
LINES = '{"id": "1", "item": "Tee, grün"}\n{"id": "007", "item": "5 €"}\n'
FORMS = {
    "plain.csv": CSV.encode(),
    "excel.CSV": CSV.replace("\n", "\r\n").encode("utf-8-sig"),
    "mac.csv": CSV.replace("\n", "\r").encode(),
    "unicode.txt": "id\titem\n1\tTee, grün\n007\t5 €\n".encode("utf-16"),
    "said.csv": "sep=|\nid|item\n1|Tee, grün\n007|5 €\n".encode(),
    "titled.csv": 'Orders,,\n,,\n id , item,\n1, "Tee, grün",\n\n007,5 €,\n,,\n'.encode(),
    "plain.jsonl": LINES.encode(),
    "lines.json": LINES.replace("\n", "\r\n\r\n").encode("utf-16"),
    "list.json": ("[\n" + LINES.replace("\n", ",\n", 1) + "]").encode(),
}


@pytest.mark.parametrize("name", FORMS)
def test_every_file_format_gives_the_same_records(kafka, tmp_path, name):
    (tmp_path / name).write_bytes(FORMS[name])
    assert kafka.fill("orders", tmp_path / name, key="ID") == 2
    assert [(record.key, record.json) for record in kafka.records("orders")] == ORDERS


@pytest.mark.parametrize(
    ("name", "text", "cause"),
    [
        ("a.jsonl", '{"id": 1}\n\n{id: 2}', "line 3 is not valid JSON"),
        ("a.jsonl", '{"id": 1}\n{"nr": 2}', "line 2 has no field 'id' for the key; it has nr"),
        ("a.csv", "id,item\n1,a\n2,b,c", "line 3 has a value in a column"),
        ("a.csv", 'id,item\n1,"a\n2,b', "is not valid CSV"),
        ("a.xlsx", "PK\x03\x04\x00\x00\x01", "workbook or an archive, not text"),
    ],
)
def test_a_bad_file_names_the_cause_and_writes_nothing(kafka, tmp_path, name, text, cause):
    (tmp_path / name).write_text(text)
    with pytest.raises(ValueError, match=f"{name}: .*{cause}"):
        kafka.fill("orders", tmp_path / name, key="id")
    assert kafka.topics() == []


def test_a_path_as_the_key_is_rejected_with_a_remedy(kafka, tmp_path):
    (tmp_path / "a.jsonl").write_text('{"customer": {"id": 1}}')
    with pytest.raises(ValueError, match="`key` takes no path, so copy the nested field to the top level"):
        kafka.fill("orders", tmp_path / "a.jsonl", key="customer.id")


def test_options_override_format_detection(kafka, tmp_path):
    (tmp_path / "a.csv").write_bytes("Title\nname;a,b\nИван;1,5\n".encode("cp1251"))
    kafka.fill("people", tmp_path / "a.csv", delimiter=";", header_row=2, encoding="cp1251")
    assert [record.json for record in kafka.records("people")] == [{"name": "Иван", "a,b": "1,5"}]


def test_a_file_may_have_no_header(kafka, tmp_path):
    (tmp_path / "a.csv").write_text("1,Anna\n")
    kafka.fill("people", tmp_path / "a.csv", no_header=True, column_names=["id", "name"])
    assert [record.json for record in kafka.records("people")] == [{"id": "1", "name": "Anna"}]


def test_a_record_that_is_too_large_is_named_by_its_line(kafka, tmp_path):
    topic = kafka.create_topic(settings={"max.message.bytes": 500})
    (tmp_path / "a.csv").write_text(f'id,text\n1,"a\nb"\n\n2,{"x" * 600}\n')
    with pytest.raises(KafkaError, match="line 5"):
        kafka.fill(topic, tmp_path / "a.csv")


def test_fill_rejects_a_saved_topic(kafka, tmp_path):
    kafka.save(kafka.create_topic(), tmp_path / "saved")
    with pytest.raises(ValueError, match=r"restore with load\(\)"):
        kafka.fill("orders", tmp_path / "saved")


def test_many_rows_are_split_to_fit_max_message_bytes(kafka, tmp_path):
    topic = kafka.create_topic(settings={"max.message.bytes": 500})
    (tmp_path / "many.jsonl").write_text("\n".join(map(str, range(1000))))
    kafka.fill(topic, tmp_path / "many.jsonl")
    assert [record.json for record in kafka.records(topic)] == list(range(1000))


def test_save_load_and_copy_preserve_records_and_settings(kafka, tmp_path):
    topic = kafka.create_topic(partitions=3, settings={"retention.ms": -1})
    for number, value in enumerate([b"\xff\x00", "a\r\n\u2028\x7f", None, b"", {"base64": "x"}]):
        kafka.produce(
            topic, value, key=value, headers=[("h", value), ("h", 1)], partition=-number % 3, timestamp=number
        )
    assert kafka.save(topic, tmp_path / "saved") == kafka.copy(topic, "copy") == 5
    assert list(map(NewRecord.of, kafka.records("copy"))) == list(map(NewRecord.of, kafka.records(topic)))
    with KafkaBroker() as other:
        other.load(tmp_path / "saved")
        assert (other.records(topic), other.describe_topic(topic)) == (
            kafka.records(topic),
            kafka.describe_topic(topic),
        )
        assert other.load(tmp_path / "saved", topic=other.create_topic("narrow")) == len(other.records("narrow"))


def test_load_rejects_other_files_and_save_rejects_an_unknown_topic(kafka, tmp_path):
    (tmp_path / "lines").write_bytes(LINES.encode())
    with pytest.raises(ValueError, match=r"fill\(\) reads JSON lines"):
        kafka.load(tmp_path / "lines")
    kafka.create_topic("orders")
    with pytest.raises(KafkaError, match="there is no topic 'order', but 'orders'"):
        kafka.save("order", tmp_path / "saved")
