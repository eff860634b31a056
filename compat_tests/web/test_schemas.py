"""The views Schemas and Schema, decoded records, the filter by field, and sending a record again."""

import json
import re
import uuid
from urllib.parse import quote

import pytest
from playwright.sync_api import expect

from compat_tests.web.schemas import register, register_orders
from compat_tests.web.test_topics import SCRIPT, offsets, press, submit, values
from tests.support.http_broker import served
from tests.support.typed_project import write_project
from tests.workbench.schemas.avro.builders import logical, record
from tests.workbench.web.test_topics import binary

pytestmark = pytest.mark.own_broker
LONG = 2**63 - 1
PROTO = 'syntax = "proto3"; package shop; message First { bool on = 1; } message Item { int32 count = 1; }'


@pytest.fixture(scope="module")
def broker():
    with served("--brokers", "2") as broker:
        yield broker


def stored(broker, topic):
    """Returns the key, value and headers of each record."""
    records = broker.call("records/find", topic=topic, oldest_first=True, cut=1_000_000)["records"]
    return [(row["key"], row["value"], row["headers"]) for row in records]


def create(broker, *topics):
    for topic in topics:
        broker.call("topics/create", name=topic, partitions=1)


def open_editor(page, row):
    offsets(page).nth(row).click()
    press(page, "Edit and send again")
    return page.get_by_role("dialog")


def test_schemas_view_handles_no_subjects_and_ten_thousand(page):
    with served() as broker:
        page.goto(f"{broker.url}/#schemas")
        expect(page.locator(".empty")).to_contain_text(f"schema.registry.url to {broker.url}/registry,")
        assert broker.get("topics/list", internal=True)["total"] == 0
        create(broker, "_schemas")
        records = []
        for number in range(1, 10_001):
            place = {"subject": f"many-{number:05}", "version": 1}
            schema = json.dumps({"type": "fixed", "name": "F", "size": number})
            key, value = {"keytype": "SCHEMA", **place, "magic": 1}, {**place, "id": number, "schema": schema}
            records.append({"key": json.dumps(key), "value": json.dumps(value)})
        broker.call("fill", topic="_schemas", records=records)
        page.reload()
        expect(page.get_by_text("1 to 100 of 10,000")).to_be_visible()
        expect(page.locator("tbody a")).to_have_count(100)
        press(page, "Next")
        expect(page.locator("tbody a").first).to_have_text("many-00101")
        page.get_by_label("Subject name").fill(" MANY-09999 ")
        expect(page.get_by_role("cell")).to_have_text(["many-09999", "Avro", "BACKWARD", "1", "9999"])


def test_schema_view_shows_versions_references_and_differences(page, broker):
    name = f"a/b?&#% {SCRIPT}"
    register_orders(broker, name)
    page.goto(f"{broker.url}/#schemas")
    page.get_by_role("link", name=name).click()
    expect(page.get_by_role("heading", level=1)).to_have_text(name)
    expect(page.locator("pre")).to_contain_text(f'"default": {LONG}')
    compare = page.get_by_label("Compare version 1 with version 2")
    compare.press("Enter")
    expect(page.locator("del")).to_contain_text('"scale": 2')
    expect(page.locator("ins").last).to_contain_text('"name": "rank"')
    expect(page.get_by_text("Warning:").locator("..")).to_contain_text("price")
    expect(compare).to_be_focused()
    page.reload()
    expect(page.get_by_role("heading", name="Changes from version 1 to version 2")).to_be_visible()
    assert broker.ask(f"/registry/subjects/{quote(name, safe='')}/versions/1", method="DELETE") == (200, 1)
    press(page, "Version 1")
    expect(page.get_by_role("cell", name="Version 1 soft-deleted")).to_be_visible()
    expect(page.get_by_role("heading", name="Version 1, id")).to_be_visible()
    expect(page.locator("pre")).not_to_contain_text("rank")
    page.get_by_role("link", name="customer, version 1").first.click()
    expect(page.locator("pre")).to_contain_text('"name": "Customer"')
    for query, text in ("name=customer&version=7", "no version 7"), ("name=x", "does not exist"):
        page.goto(f"{broker.url}/#schema?{query}")
        expect(page.get_by_role("main")).to_contain_text(text)


def test_a_dead_letter_is_found_by_field_edited_and_sent_back(page, broker):
    create(broker, "orders", "failed")
    number = register_orders(broker, "failed-value")["id"]
    headers = [["__connect.errors.topic", "orders"], ["null", None], ["raw", binary(b"\xff\r\n")]]
    for customer, price in (7, "9.50"), (LONG, "12.00"):
        value = json.dumps({"customer": {"id": customer}, "price": price})
        broker.call("records/produce", topic="failed", key=binary(b"\xfe"), value=value, headers=headers, schema=number)
    page.goto(f"{broker.url}/#topic?name=failed")
    where = page.get_by_label("Field")
    where.fill("customer.id = 7")
    expect(values(page)).to_contain_text(["9.50"])
    expect(values(page)).to_have_count(1)
    where.fill("price >")
    expect(page.get_by_role("main").get_by_role("status")).to_contain_text("Invalid filter")
    where.fill("price > 10")
    expect(values(page)).to_contain_text([str(LONG)])
    dialog = open_editor(page, 0)
    text = dialog.locator("textarea").input_value()
    expect(dialog.get_by_label("Partition")).to_have_attribute("placeholder", "0, as the original")
    press(dialog, "Use topic orders")
    submit(page, "Send", value=text.replace(str(LONG), '"many"'))
    expect(dialog.get_by_role("alert")).to_contain_text("customer.id")
    submit(page, "Send", value=text.replace("12.00", "13.10"))
    expect(page.get_by_text("Produced to orders, partition 0, at offset 0")).to_be_visible()
    [(key, value, headers)], original = stored(broker, "orders"), stored(broker, "failed")[1]
    assert (key, headers) == (original[0], original[2])
    assert (value["schema_id"], json.loads(value["avro"])) == (number, {"customer": {"id": LONG}, "price": "13.10"})
    page.get_by_role("link", name="failed-value, version 1").click()
    expect(page.get_by_role("heading", name=f"Version 1, id {number}")).to_be_visible()


def test_the_page_writes_and_shows_the_types_of_a_project(page, tmp_path):
    with served("--project", write_project(tmp_path)) as broker:
        page.goto(f"{broker.url}/#topic?name=users")
        expect(values(page)).to_have_text(['{"name": "Al", "age": 3}'])
        press(page, "Produce")
        submit(page, "Produce", key="7", value='{"name": "Bo", "age": 7}')
        expect(page.get_by_role("dialog")).to_have_count(0)
        press(page, "Produce")
        page.get_by_label("Schema of the value").select_option("No schema")
        submit(page, "Produce", key="7", value="plain")
        expect(page.get_by_text("not decoded")).to_have_count(1)
        expect(page.get_by_role("cell", name="Integer")).to_have_count(3)
        assert [value["data"] for _, value, _ in stored(broker, "users")] == ["\4Al\6", "\4Bo\x0e", "plain"]


def test_produce_dialogs_offer_the_topics_schemas_and_the_list_shows_formats(page, broker):
    create(broker, "sales")
    register(broker, "sales-key", '"long"')
    number = register(broker, "sales-value", record("Sale", id="int", day=logical("int", "date")))["id"]
    page.goto(f"{broker.url}/#find?match=SALES-V")
    page.get_by_role("region", name="Subjects").get_by_role("link").click()
    page.get_by_role("link", name="sales", exact=True).click()
    expect(page.get_by_role("link", name="sales-key")).to_be_visible()
    dialog = page.get_by_role("dialog")
    press(page, "Produce")
    key, value = dialog.locator("[name=key]"), dialog.locator("[name=value]")
    expect(value).to_have_value(re.compile('"day"'))
    value.fill("edited")
    press(dialog, "Generate another")
    expect(value).to_have_value(re.compile('"day"'))
    drawn_key, drawn = key.input_value(), json.dumps(json.loads(value.input_value()))
    submit(page, "Produce")
    expect(dialog).to_have_count(0)
    press(page, "Produce")
    dialog.get_by_label("Schema of the value").select_option("No schema")
    expect(dialog).to_contain_text("consumers may fail")
    submit(page, "Produce", key="1", value='{"id": 2}')
    press(page, "Produce from a file")
    dialog.locator("[name=file]").set_input_files({"name": "a.csv", "mimeType": "", "buffer": b"id,day\n3,01/03/2026"})
    submit(page, "Produce", key="id")
    expect(dialog.get_by_role("alert")).to_contain_text("date_order")
    dialog.get_by_label("date_order").select_option("dmy")
    submit(page, "Produce")
    texts = ['{"id": 3, "day": "2026-03-01"}', 'no schema {"id": 2}', drawn]
    expect(values(page)).to_have_text(texts)
    expect(page.locator("td.records-key")).to_have_text(["3", "1", drawn_key])
    expect(page.locator(".records td:last-child")).to_have_text(
        [f"Avro, id {number}", "plain JSON", f"Avro, id {number}"]
    )
    page.get_by_label("Field").fill("colour = red")
    expect(page.get_by_role("main").get_by_role("status")).to_contain_text("No record has the field")
    page.goto(f"{broker.url}/#topic?name=_schemas")
    expect(page.get_by_role("button", name="Edit configs")).to_be_visible()
    expect(page.get_by_role("button", name="Delete topic")).to_have_count(0)


def test_editing_a_protobuf_record_keeps_its_header_id_and_json_schema_key(page, broker):
    create(broker, "items")
    key_id = register(broker, "items-key", {"type": "object"}, schemaType="JSON")["id"]
    guid = uuid.UUID(register(broker, "items-value", PROTO, schemaType="PROTOBUF")["guid"])
    key = binary(b"\0" + key_id.to_bytes(4) + b'{"n": 1.10}')
    headers = [["__value_schema_id", binary(b"\1" + guid.bytes + b"\2\2")]]
    broker.call("records/produce", topic="items", key=key, value=binary(b"\x08\x05"), headers=headers)
    page.goto(f"{broker.url}/#topic?name=items")
    expect(page.locator("td.records-key")).to_have_text('{"n": 1.10}')
    open_editor(page, 0)
    expect(page.get_by_text("message shop.Item")).to_be_visible()
    submit(page, "Send", value='{"count": 6}')
    expect(page.get_by_text("Produced to items")).to_be_visible()
    page.get_by_role("link", name="items-key, version 1").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("items-key")
    old, new = stored(broker, "items")
    assert (new[0], new[1]["data"], new[2]) == (old[0], "\x08\x06", old[2])


def test_unedited_values_are_copied_byte_for_byte(page, broker):
    create(broker, "mail", "mail.DLT")
    cases = [("a\r\nb\r", "sent as typed"), (None, "tombstone"), (binary(b"\xff\0"), "binary"), ("x" * 50_000, "typed")]
    for value, _ in cases:
        broker.call("records/produce", topic="mail.DLT", value=value)
    page.goto(f"{broker.url}/#topic?name=mail.DLT&at=start")
    for row, (_, text) in enumerate(cases):
        dialog = open_editor(page, row)
        expect(dialog).to_contain_text(text)
        press(dialog, "Use topic mail")
        press(dialog, "Send")
        expect(page.get_by_text(f"Produced to mail, partition 0, at offset {row}")).to_be_visible()
    assert stored(broker, "mail") == stored(broker, "mail.DLT")


def test_a_dead_letter_shows_its_numbers_and_is_sent_without_its_headers(page):
    with served() as broker:
        create(broker, "bills.DLT")
        headers = [["kafka_dlt-original-offset", "\0\0\0\0\0\0\1\0"], ["own", "kept"]]
        broker.call("produce", topic="bills.DLT", key="k", value="v", headers=headers)
        page.goto(f"{broker.url}/#topic?name=bills.DLT")
        open_editor(page, 0)
        expect(page.locator("dd")).to_have_text(["k", "v", "256", "kept"])
        submit(page, "Send", drop_headers="kafka_dlt-*")
        expect(page.get_by_text("Produced to bills.DLT")).to_be_visible()
        copy, _ = broker.call("records/find", topic="bills.DLT")["records"]
        assert [name for name, _ in copy["headers"]] == ["own"]
