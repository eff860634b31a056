"""The topic's view finds and writes what it says, and says when it cannot know the outcome."""

import os
import struct
import uuid

import pytest
from playwright.sync_api import expect

from compat_tests.web.lifecycle.test_dialogs import choose_file
from compat_tests.web.schemas import register
from compat_tests.web.test_schemas import PROTO, create, open_editor, stored
from compat_tests.web.test_topics import press, submit, values
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.web.connection import MAX_BODY_BYTES
from tests.workbench.web.test_topics import binary

pytestmark = pytest.mark.own_broker


def test_an_open_search_covers_a_burst(page, broker):
    create(broker, "burst")
    page.goto(f"{broker.url}/#topic?name=burst&text=needle")
    expect(page.get_by_text("Nothing found in 0 records")).to_be_visible()
    held = []
    with page.expect_request("**/api/records/find"):
        page.route("**/api/records/find", lambda route: held.append(route))
    broker.call("records/produce", topic="burst", value="needle")
    for _ in range(12):  # more than a quick step searches
        broker.call("records/produce", topic="burst", value="x" * 900_000)
    page.unroute("**/api/records/find")
    expect(values(page)).to_have_text(["needle"])
    expect(page.get_by_text("to keep up")).to_have_count(0)


def test_a_start_time_explains_older_records(page, broker):
    create(broker, "unsorted")
    broker.call("records/produce", topic="unsorted", value="new")
    assert broker.call("records/find", topic="unsorted", at="5h")["notices"] == []
    broker.call("produce", topic="unsorted", value="old", timestamp=1_000_000_000_000)
    page.goto(f"{broker.url}/#topic?name=unsorted&at=5h")
    expect(page.get_by_text("the timestamps are not in order")).to_be_visible()


def test_produce_asks_for_the_protobuf_message(page, broker):
    create(broker, "parts")
    register(broker, "parts-value", PROTO, schemaType="PROTOBUF")
    page.goto(f"{broker.url}/#topic?name=parts")
    press(page, "Produce")
    submit(page, "Produce", value="{}")
    expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("several messages")
    page.locator("[name=value_schema]").select_option(index=2)
    submit(page, "Produce", value='{"count": 3}')
    expect(values(page)).to_have_text(['{"count": 3}'])
    assert broker.get("topics/schemas", topic="parts")["value"][0]["message"] == "shop.Item"


def test_a_schema_in_a_header_links_to_the_subject_of_its_topic(broker):
    create(broker, "second")
    for subject in "first-value", "second-value":
        guid = uuid.UUID(register(broker, subject, {"type": "object"}, schemaType="JSON")["guid"])
    broker.call(
        "records/produce", topic="second", value="{}", headers=[["__value_schema_id", binary(b"\1" + guid.bytes)]]
    )
    assert stored(broker, "second")[0][1]["subject"] == "second-value"


def test_a_lost_response_says_that_the_write_may_have_happened(page, broker):
    create(broker, "lost")
    page.goto(f"{broker.url}/#topic?name=lost")
    page.route("**/api/records/produce", lambda route: route.abort())
    press(page, "Produce")
    submit(page, "Produce", value="once")
    expect(page.get_by_role("dialog")).to_contain_text("The write may have happened")


def test_an_edited_value_keeps_its_crlf(page, broker):
    create(broker, "letters")
    broker.call("records/produce", topic="letters", value="a\r\nb")
    page.goto(f"{broker.url}/#topic?name=letters")
    open_editor(page, 0)
    submit(page, "Send", value="a\nc")
    expect(page.get_by_text("Produced to letters")).to_be_visible()
    assert stored(broker, "letters")[1][1]["data"] == "a\r\nc"


def test_a_chosen_key_type_applies_to_the_list_the_search_and_the_download(page, broker):
    create(broker, "changelog")
    for name in b"ann", b"bob":
        key = name + struct.pack(">qi", 1_772_355_600_000, 0)
        broker.call("records/produce", topic="changelog", key=binary(key), value=name.decode() + "'s")
    page.goto(f"{broker.url}/#topic?name=changelog")
    page.get_by_label("Key type").fill("window-changelog:string")
    shown = page.locator("td.records-key").last
    expect(shown).to_contain_text('{"key": "ann", "start": "2026-03-01 09:00:00')
    for label, text in ("Exact key", shown.text_content()), ("Field", "$key.key = ann"), ("Contains", 'ann", "start'):
        page.get_by_label(label).fill(text)
        expect(values(page)).to_have_text(["ann's"])
        press(page, "Download records")
        with page.expect_download() as download:
            submit(page, "Download")
        assert [record.value for record in saved_topic.read(download.value.path()).records] == [b"ann's"]
        page.get_by_label(label).fill("")
        expect(values(page)).to_have_count(2)
    page.get_by_label("Key type").fill("window")
    expect(page.get_by_text("is not a type: use window:KEY")).to_be_visible()


def test_a_key_type_may_name_a_subject_but_no_file(broker):
    create(broker, "counts")
    register(broker, "names", {"type": "string"})
    broker.call("records/produce", topic="counts", key=binary(b"\6ann"), value="1")
    [record] = broker.call("records/find", topic="counts", key_type="subject:names")["records"]
    assert record["key"]["avro"] == '"ann"'
    for key_type, problem in ("key.avsc", "cannot be a file"), ("subject:nmes", "nmes"):
        status, error = broker.ask("/api/records/find", {"topic": "counts", "key_type": key_type})
        assert (status, problem in error["message"]) == (400, True)


@pytest.mark.full
def test_a_download_can_be_uploaded_although_it_exceeds_the_limit_of_other_requests(page, broker):
    create(broker, "large")
    for _ in range(19):
        broker.call("records/produce", topic="large", value="x" * 900_000)
    page.goto(f"{broker.url}/#topic?name=large")
    press(page, "Download records")
    with page.expect_download() as download:
        submit(page, "Download")
    assert download.value.path().stat().st_size > MAX_BODY_BYTES
    choose_file(page, broker, "large-copy", "empty.jsonl", b"")
    page.locator("[name=file]").set_input_files(download.value.path())
    submit(page, "Produce")
    expect(page.get_by_text("Produced 19 records")).to_be_visible()


def test_a_file_that_has_changed_must_be_chosen_again(page, broker, tmp_path):
    dialog = choose_file(page, broker, "resaved", "empty.txt", b"")
    (path := tmp_path / "a.jsonl").write_bytes(b'{"a": 1}\n{')
    page.locator("[name=file]").set_input_files(path)
    submit(page, "Produce")
    expect(dialog.get_by_role("alert")).to_contain_text("line 2")
    path.write_bytes(b'{"a": 1}\n')
    os.utime(path, (0, 1_000_000_000))
    submit(page, "Produce")
    expect(dialog.get_by_role("alert")).to_have_text(
        "a.jsonl cannot be read. If it has changed or moved, choose it again."
    )


def test_each_check_box_of_an_upload_has_its_own_line(page, broker):
    choose_file(page, broker, "boxes", "a.txt", b"a")
    first, second = (page.locator(f"[name={name}]").bounding_box() for name in ("load_dump", "now"))
    assert first["x"] == second["x"]


def test_the_buttons_of_a_record_are_above_a_long_stack_trace(page, broker):
    create(broker, "traces")
    broker.call("records/produce", topic="traces", value="v", headers=[["trace", "at Shop.pay()\n" * 300]])
    page.goto(f"{broker.url}/#topic?name=traces")
    press(page, "Offset 0 of partition 0")
    expect(page.get_by_text("Header trace")).to_be_visible()
    expect(page.get_by_role("button", name="Edit and send again")).to_be_in_viewport()


def test_a_deletion_of_a_schema_names_no_parameter_of_the_registry(broker):
    register(broker, "twice", {"type": "string"})
    assert (
        "is not soft-deleted" in broker.ask("/api/schemas/delete", {"name": "twice", "permanent": True})[1]["message"]
    )
    broker.call("schemas/delete", name="twice")
    assert broker.ask("/api/schemas/delete", {"name": "twice"})[1]["message"] == "twice is already soft-deleted."
