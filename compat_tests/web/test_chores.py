"""Changing topics and schemas, copying values, and the forms' handling of mistakes."""

import json
from contextlib import closing

import pytest
from kafka import KafkaProducer
from kafka.errors import KafkaError
from playwright.sync_api import expect

from compat_tests.web.schemas import register, register_orders
from compat_tests.web.test_topics import offsets, press, submit, values
from tests.support.http_broker import served
from tests.workbench.schemas.avro.builders import logical, record
from tests.workbench.web.test_topics import binary

pytestmark = pytest.mark.own_broker


@pytest.fixture(scope="module")
def broker():
    with served("--brokers", "2") as broker:
        yield broker


def open_topic(page, broker, name, **options):
    broker.call("topics/create", name=name, **options)
    page.goto(f"{broker.url}/#topic?name={name}")


def problem(page):
    return page.get_by_role("dialog").get_by_role("alert")


def test_a_compacted_topic_is_grown_emptied_and_configured(page, broker):
    open_topic(page, broker, "stock", replicas=2, configs={"cleanup.policy": "compact", "segment.ms": "60000"})
    press(page, "Add partitions")
    submit(page, "Add partitions", total="3")
    expect(page.get_by_role("main")).to_contain_text("3 partitions")
    for partition in range(3):
        broker.call("records/produce", topic="stock", key="k", value="v", partition=partition)
    expect(values(page)).to_have_count(3)
    press(page, "Empty topic")
    expect(page.get_by_role("dialog")).to_contain_text("no tombstones")
    submit(page, "Empty")
    expect(page.get_by_text("3 records were deleted")).to_be_visible()
    press(page, "Edit configs")
    expect(page.locator("textarea")).to_have_value("cleanup.policy=compact\nsegment.ms=60000\n")
    broker.call("topics/configure", name="stock", configs={"segment.ms": "70000"})
    submit(page, "Save", configs="cleanup.policy=compact\nretension.ms=1")
    expect(problem(page)).to_contain_text("Unknown topic config name: retension.ms")
    submit(page, "Save", configs="segment.ms=60000\nretention.ms = 5000")
    expect(problem(page)).to_contain_text("Nothing is saved yet")
    page.get_by_label("Allow records to be deleted").check()
    submit(page, "Save")
    expect(page.get_by_text("Changed 2 configs")).to_be_visible()
    configs = broker.get("topics/describe", name="stock")["topic"]["configs"]
    own = {config["name"]: config["value"] for config in configs if config["is_own"]}
    assert own == {"retention.ms": "5000", "segment.ms": "70000"}
    page.reload()
    press(page, "Edit configs")
    submit(page, "Save", configs="segment.ms=70000\nretention.ms=1M")
    expect(page.get_by_role("dialog", name="Changed 1 config")).to_contain_text("M means minutes")


def test_commands_in_messages_are_code_and_other_text_stays_text(page, broker):
    message = "Group a`b` <i>c</i> is stuck: run `pykbroker groups reset 'a`b <i>'`, or use (`by`)."
    page.route("**/api/topics/list*", lambda route: route.fulfill(status=400, json={"message": message}))
    page.goto(f"{broker.url}/#topics")
    alert = page.get_by_role("main").get_by_role("alert")
    expect(alert).to_have_text("Group a`b` <i>c</i> is stuck: run pykbroker groups reset 'a`b <i>', or use (by).")
    expect(alert.locator("p *")).to_have_text(["pykbroker groups reset 'a`b <i>'", "by"])


def test_the_topic_of_the_registry_is_listed_only_with_the_internal_ones(page, broker):
    register(broker, "listed-value", '"int"')
    broker.call("topics/create", name="zebras")  # last, so that a view with this topic knows the registry's too
    registry_topic = page.get_by_role("link", name="_schemas", exact=True)
    for view in ("now", "find?match=s", "topics"):
        page.goto(f"{broker.url}/#{view}")
        expect(page.get_by_role("heading", level=1)).to_contain_text(view[:3], ignore_case=True)
        expect(page.get_by_role("link", name="zebras", exact=True)).to_be_visible()
        expect(registry_topic).to_have_count(0)
    page.get_by_label("Internal topics").select_option("Show internal topics")
    expect(registry_topic).to_be_visible()


def test_schemas_are_registered_and_deleted(page, broker):
    register_orders(broker, "orders-value")
    page.goto(f"{broker.url}/#schema?name=orders-value")
    press(page, "Register a new version")
    text = page.locator("[name=text]").input_value()
    submit(page, "Register", text='"int"')
    expect(problem(page)).to_contain_text("incompatible")
    expect(problem(page)).not_to_contain_text("errorType")
    submit(page, "Register", text=text)
    expect(page.get_by_text("already version 2")).to_be_visible()
    for label in "Delete", "Delete permanently":
        press(page, f"{label} version 1")
        submit(page, label)
        expect(page.get_by_text("1 version", exact=True)).to_be_visible()
        expect(page.get_by_text("1 soft-deleted", exact=True)).to_have_count(int(label == "Delete"))
    page.goto(f"{broker.url}/#schemas")
    press(page, "Register a schema")
    content = 'syntax = "proto3";\r\nmessage A { int32 n = 1; }'.encode("utf-16")
    page.locator("[name=file]").set_input_files({"name": "a.proto", "mimeType": "", "buffer": content})
    submit(page, "Register", subject=" a/b ")
    page.get_by_role("link", name="a/b").click()
    expect(page.locator("pre")).to_contain_text("int32 n = 1")
    for how in "", " permanently":
        press(page, f"Delete subject{how}")
        submit(page, f"Delete{how}")
    expect(page.get_by_text("This subject does not exist")).to_be_visible()


def test_whole_values_are_copied_with_and_without_the_clipboard_api(page, broker):
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    text = "Zoë\r\n" * 9000
    decoded = json.dumps({"id": 2**63 - 1, "text": "x" * 30_000})
    number = register(broker, "long", record("Long", id="long", text="string"))["id"]
    open_topic(page, broker, "copied")
    for value, schema in (binary(b"\xff\1"), None), (decoded, number), (text, None):
        broker.call("records/produce", topic="copied", value=value, schema=schema)
    expect(values(page)).to_have_count(3)
    page.evaluate("window.clipboard = navigator.clipboard")
    for _ in range(2):
        for row, (form, whole) in enumerate({"text": text, "JSON": decoded, "hex": "ff 01"}.items()):
            offsets(page).nth(row).click()
            press(page, "Copy value")
            expect(page.get_by_text(f"Copied the value as {form}")).to_be_visible()
            assert page.evaluate("clipboard.readText()") == whole
        page.evaluate("delete Navigator.prototype.clipboard")
    page.evaluate("() => { document.execCommand = () => false; }")
    press(page, "Copy value")
    expect(page.get_by_label("Press Ctrl+C")).to_have_value("ff 01")


def test_headers_may_be_a_json_object(page, broker):
    open_topic(page, broker, "headers")
    press(page, "Produce")
    for wrong in "{'a': 'b'}", "{a: b}", '"a": "b"', '[{"key": "a"}]':
        submit(page, "Produce", headers=wrong)
        expect(problem(page)).to_contain_text(f"{wrong} looks like JSON")
    submit(page, "Produce", headers=' {"source": "a=\\"b",\n "2": 1.10, "source": null, "o": {"a": [1, {}]}}\n')
    expect(page.get_by_text("Produced to")).to_be_visible()
    [stored] = broker.call("records/find", topic="headers")["records"]
    headers = [(name, value and value["data"]) for name, value in stored["headers"]]
    assert headers == [("source", 'a="b'), ("2", "1.10"), ("source", None), ("o", '{"a": [1, {}]}')]


def test_an_uploads_error_is_shown_with_the_field_that_it_names(page, broker):
    page.set_viewport_size({"width": 1280, "height": 600})
    register(broker, "days-value", record("Day", id="int", day=logical("int", "date")))
    open_topic(page, broker, "days")
    press(page, "Produce from a file")
    page.locator("[name=file]").set_input_files({"name": "a.csv", "mimeType": "", "buffer": b"id,day\n3,01/03/2026"})
    submit(page, "Produce")
    expect(page.get_by_label("date_order")).to_be_focused()
    expect(page.get_by_label("date_order")).to_be_in_viewport(ratio=1)
    expect(problem(page)).to_be_in_viewport(ratio=1)


def test_a_producer_is_marked_while_its_writes_are_rejected(page, broker):
    broker.call("topics/create", name="small", configs={"max.message.bytes": "200"})
    page.goto(broker.url)
    expect(page.get_by_role("link", name="small")).to_be_visible()
    card = page.locator("li.card").filter(has_text="till")
    options = {"client_id": "till", "retries": 0, "enable_idempotence": False}
    with closing(KafkaProducer(bootstrap_servers=broker.bootstrap, **options)) as producer:
        broker.call("faults/on", kind="fail", api="Produce", error="NOT_ENOUGH_REPLICAS", times=1)
        for cause in "not enough replicas", "too large":
            with pytest.raises(KafkaError):
                producer.send("small", bytes(300)).get(30)
            expect(card).to_contain_text(cause)
            expect(card).to_contain_text("rejected")
        producer.send("small", b"fits").get(30)
    expect(card).not_to_contain_text("rejected")
