import json
import pickle
import subprocess
import sys
from decimal import Decimal
from urllib.request import urlopen

import pytest
import trio

from pykbroker.testing import KafkaBroker, Record
from tests.workbench.serde.test_avro import DATUM, ORDER, encoded, record_type

pytestmark = pytest.mark.slow
PROTO = 'syntax = "proto3"; import "c.proto"; message A { string a = 1; } message B { C c = 1; }'


def get(url):
    with urlopen(url, timeout=60) as response:
        return json.load(response)


@pytest.mark.parametrize("options", [{}, {"process": True}, {"brokers": 3}], ids=str)
def test_a_record_is_encoded_and_decoded_with_a_registered_schema(options):
    with KafkaBroker(**options) as kafka:
        assert kafka.register_schema("order", ORDER) == 1
        assert kafka.register_schema("paid", record_type("Paid", order="Order"), references={"Order": "order"}) == 2
        kafka.register_schema("name", '"string"')
        written = kafka.produce("t", {"order": DATUM}, key="7", schema="paid", key_schema="name")
        assert written.value == b"\0\0\0\0\2" + encoded(ORDER, DATUM)
        with pytest.raises(ValueError, match=r"order\.total"):
            kafka.produce("t", {"order": DATUM | {"total": Decimal("0.001")}}, schema="paid")
        with pytest.raises(ValueError, match="nothing"):
            kafka.produce("t", {}, schema="nothing")
        assert kafka.wait_for_records("t", where=lambda record: record.decoded_key == "7") == [written]
        assert kafka.produce("t", None, schema="paid").decoded is None
        assert get(f"{kafka.schema_registry_url}/subjects") == ["name", "order", "paid"]
        assert kafka.topics() == ["t"]
        assert "_schemas" not in kafka.report()
        read = kafka.records("t")[0]
        kafka.clear()
        assert get(f"{kafka.schema_registry_url}/subjects") == []
        assert kafka.register_schema("other", '"int"') == 4
    assert written.decoded == read.decoded == {"order": DATUM}


def test_a_record_with_a_schema_is_a_plain_record(kafka):
    kafka.register_schema("order", ORDER)
    record = kafka.produce("t", DATUM, schema="order", headers={"__value_schema_id": b"\0\0\0\0\x09"})
    plain = Record(*record)
    assert (record, repr(record), record._asdict(), record.headers) == (plain, repr(plain), plain._asdict(), [])
    assert pickle.loads(pickle.dumps(record)).decoded == record._replace(offset=9).decoded == DATUM


def test_protobuf_json_schema_files_and_contexts_are_supported(kafka, tmp_path):
    (tmp_path / "c.proto").write_text('syntax = "proto3"; message C { int32 id = 1; }')
    (tmp_path / "j.json").write_text('{"type": "object", "properties": {"id": {"type": "integer"}}}')
    kafka.register_schema("c", tmp_path / "c.proto")
    kafka.register_schema("p", PROTO, references=[{"name": "c.proto", "subject": "c", "version": 1}])
    kafka.register_schema("j", str(tmp_path / "j.json"))
    assert kafka.register_schema(":.other:u-value", ORDER) == 1
    assert kafka.produce("t", {"c": {"id": 7}}, schema="p", message="B").decoded == {"c": {"id": 7}}
    assert kafka.produce("t", {"id": 7}, schema="j").decoded == {"id": 7}
    assert kafka.produce("u", DATUM, schema=":.other:u-value").decoded == DATUM
    with pytest.raises(ValueError, match="id"):
        kafka.produce("t", {"id": "x"}, schema="j")


def test_fill_rejects_a_cell_with_two_readings_and_names_the_argument(kafka, tmp_path):
    kafka.register_schema("counts", {"type": "object", "properties": {"count": {"type": "integer"}}})
    file = tmp_path / "counts.csv"
    file.write_text("Anzahl;Notiz\n1.000;x\n")
    columns = ["Anzahl=count", "Notiz="]
    with pytest.raises(ValueError, match=r"line 2: count: .* 1000 with `decimal=','`"):
        kafka.fill("t", file, schema="counts", columns=columns)
    with pytest.raises(ValueError, match="`decimal` needs `schema`"):
        kafka.fill("t", file, decimal=",")
    kafka.fill("t", file, schema="counts", columns=columns, decimal=",")
    assert [record.decoded for record in kafka.records("t")] == [{"count": 1000}]


def test_fill_encodes_the_rows_of_a_file(kafka, tmp_path):
    kafka.register_schema("order", ORDER)
    (file := tmp_path / "orders.csv").write_text("id,total,note\n7,12.50,soon\n")
    assert kafka.fill("t", file, key="id", schema="order") == 1
    (file := tmp_path / "orders.jsonl").write_text('{"id": 8, "total": 1.10, "note": null}\n{"id": "x"}\n')
    with pytest.raises(ValueError, match="line 2: "):
        kafka.fill("t", file, schema="order")
    [record] = kafka.records("t")
    assert (record.key, record.decoded) == (b"7", {"id": 7, "total": Decimal("12.50"), "note": "soon"})


def test_undecodable_records_are_returned(kafka):
    kafka.register_schema("order", ORDER)
    for value in (b"\0\0\0\0\x09x", b"\0\0\0\0\1\xff", {"a": 1}, "text", b"\xff"):
        kafka.produce("t", value)
    unknown, damaged, *plain = kafka.records("t")
    with pytest.raises(ValueError, match="the id 9"):
        _ = unknown.decoded
    with pytest.raises(ValueError, match="Offset 1 of t-0: The bytes cannot be read as Avro"):
        _ = damaged.decoded
    assert [record.decoded for record in plain] == [{"a": 1}, "text", b"\xff"]


def test_schemas_work_through_aio(kafka):
    async def use():
        await kafka.aio.register_schema("order", ORDER)
        await kafka.aio.produce("t", DATUM, schema="order")
        return await kafka.aio.wait_for_records("t")

    assert trio.run(use)[0].decoded == DATUM
    assert kafka.aio.schema_registry_url == kafka.schema_registry_url


def test_reading_does_not_load_the_registry():
    program = """
import sys
from pykbroker.testing import KafkaBroker, Record
with KafkaBroker() as kafka:
    kafka.produce("t", bytes(8))
    assert type(kafka.records("t")[0]) is Record
lazy = "pykbroker.workbench.registry", "pykbroker.workbench.schemas.avro"
assert not [name for name in sys.modules if name.startswith(lazy)]
"""
    subprocess.run([sys.executable, "-c", program], check=True)
