"""A Java consumer reads the records that the page's dialogs write.

Confluent's Java deserializers are not in Maven Central, so the consumer calls Avro, Protobuf and Jackson as they do.
"""

import json
import subprocess
from pathlib import Path

import pytest
from playwright.sync_api import expect

from compat_tests.web.schemas import register
from compat_tests.web.test_topics import offsets, press, submit
from tests.support.http_broker import served
from tests.workbench.serde.test_avro import record_type
from tools.oracle.jars import SMALL, jars

pytestmark = [pytest.mark.own_broker, pytest.mark.java]
SOURCE = Path(__file__).resolve().parents[1] / "registry" / "java"
ID = "123e4567-e89b-12d3-a456-426614174000"
AVRO = record_type(
    "Sale",
    name="string",
    price={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    at={"type": "long", "logicalType": "timestamp-millis"},
    id={"type": "string", "logicalType": "uuid"},
    note=["null", "long"],
)
SALE = {"name": "Jörg", "price": "-12.50", "at": "2026-03-01T14:00:00.123Z", "id": ID, "note": 2**63 - 1}
PROTO = 'syntax = "proto3"; message Sale { string name = 1; sint64 count = 2; }'
# By format: the schema, the typed value, and the value as Java prints it.
CASES = {
    "AVRO": (AVRO, SALE, json.dumps(SALE, ensure_ascii=False).replace('"-12.50"', "-12.50")),
    "JSON": ({"type": "object"}, {"name": "Jörg"}, '{"name":"Jörg"}'),
    "PROTOBUF": (PROTO, {"name": "Jörg", "count": -7}, 'Sale name: "Jörg" count: -7'),
}


@pytest.mark.parametrize("kind", CASES)
def test_java_reads_a_typed_an_edited_and_an_uploaded_record(page, kind):
    schema, value, printed = CASES[kind]
    text = json.dumps(value, ensure_ascii=False)
    with served() as broker:
        broker.call("topics/create", name="sales", partitions=1)
        register(broker, "sales-key", '"string"')
        register(broker, "sales-value", schema, schemaType=kind)
        page.goto(f"{broker.url}/#topic?name=sales")
        press(page, "Produce")
        submit(page, "Produce", key="c-7", value=text)
        offsets(page).click()
        press(page, "Edit and send again")
        submit(page, "Send", value=text.replace("Jörg", "Zoë"))
        expect(page.get_by_role("dialog")).to_have_count(0)
        press(page, "Produce from a file")
        page.locator("[name=file]").set_input_files({"name": "a.jsonl", "mimeType": "", "buffer": text.encode()})
        submit(page, "Produce", key="name")
        expect(page.get_by_text("Produced 1 record")).to_be_visible()
        command = ["java", *SMALL, "-cp", f"{jars(pom=SOURCE / 'pom.xml')}/*", SOURCE / "Read.java"]
        command += [broker.bootstrap, f"{broker.url}/registry", "sales", "3"]
        output = subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=120).stdout
    assert list(map(json.loads, output.splitlines())) == [
        ["c-7", printed],
        ["c-7", printed.replace("Jörg", "Zoë")],
        ["Jörg", printed],
    ]
