"""The view Wire on a busy cluster."""

import json
import re

import pytest
from confluent_kafka import Consumer
from playwright.sync_api import expect

from tests.support.kit_client import produce
from tests.support.waiting import eventually
from tests.workbench.web.test_wire import connect, rows

pytestmark = pytest.mark.own_broker


def button(page, name):
    return page.get_by_role("main").get_by_role("button", name=re.compile(f"^{name}")).first


def test_a_filter_that_matches_no_client_says_so(page, busy):
    page.goto(f"{busy.url}/#wire?match=absent")
    expect(page.get_by_text("No client matches the filter.")).to_be_visible()


def test_wire_view_shows_the_requests_of_a_consumer(page, busy):
    page.goto(f"{busy.url}/#wire")
    expect(page.get_by_role("table")).to_be_visible()
    consumer = Consumer({"bootstrap.servers": busy.bootstrap, "group.id": "audit", "client.id": "audit-1"})
    try:
        consumer.subscribe(["orders"])
        assert consumer.poll(30) is not None
        button(page, "audit-1").click()
        expect(page.get_by_label("Client activity")).to_contain_text("confluent-kafka-python")
        expect(page.get_by_label("Recent clients")).to_contain_text("group audit: ")
        eventually(lambda: len({one["broker"] for one in rows(busy, "audit-1")}) == 3)
    finally:
        consumer.close()
    page.get_by_label("API", exact=True).select_option("SyncGroup")
    expect(page.get_by_role("table")).not_to_contain_text("Fetch")
    expect(page.get_by_role("table")).to_contain_text("gets 3 partitions")
    button(page, "SyncGroup").press("Enter")
    expect(page.locator("pre").last).to_contain_text('topic: "orders", partitions: [0, 1, 2]')
    expect(button(page, "SyncGroup")).to_be_focused()
    page.set_viewport_size({"width": 375, "height": 700})
    assert page.evaluate("document.documentElement.scrollWidth") == 375
    button(page, "Resume").click()
    expect(page.locator("pre")).to_have_count(0)


def test_a_paused_conversation_is_saved_and_opened_again(page, busy, tmp_path):
    busy.call("wire/record")
    with connect(busy, "<script>") as wire:
        for number in range(3):
            wire.ask(produce(f"lost-{number}"))
        page.goto(f"{busy.url}/#wire?client=<script>&errors=1")
        expect(page.locator("tbody tr")).to_have_count(3)
        button(page, "Pause").click()
        expect(button(page, "Resume")).to_be_visible()
        wire.ask(produce("later"))
    with page.expect_download() as download:
        button(page, "Download requests").click()
    text = download.value.path().read_text(encoding="utf-8")

    def open_file(content, encoding="utf-8"):
        (path := tmp_path / "talk.json").write_text(content, encoding=encoding, newline="\r\n")
        page.locator("input[type=file]").set_input_files(path)

    for content, message in [
        ("", "talk.json is empty"),
        ("a,b\n", "is not a file from"),
        (text[:-40], "cut short"),
        (text.replace('"topics":["lost-1"]', '"topics":7'), "requests[1].topics is missing or wrong"),
        (json.dumps(json.loads(text) | {"version": 2}), "newer pykbroker"),
    ]:
        open_file(content)
        expect(page.get_by_role("alert").filter(has_text=message)).to_be_visible()
    open_file(text, "utf-16")
    expect(page.get_by_text("From the file talk.json")).to_be_visible()
    page.route(re.compile("/api/wire/request"), lambda route: route.abort())
    expect(page.get_by_role("cell", name="<script>", exact=True)).to_have_count(3)
    page.get_by_label("Topic", exact=True).fill("LOST-1 ")
    expect(page.locator("tbody tr")).to_have_count(1)
    button(page, "Produce").click()
    expect(page.locator("pre").last).to_contain_text("3 (UNKNOWN_TOPIC_OR_PARTITION)")


def test_sampling_gaps_are_shown_and_full_recording_can_be_enabled(page, busy):
    busy.call("wire/record")
    with connect(busy, "") as wire:

        def flood():
            request = produce("nowhere")
            for _ in range(400):
                wire.send(request)
            for _ in range(400):
                wire.receive()
            return rows(busy, "", limit=1)[0]["is_before_gap"]

        eventually(flood)
        page.goto(f"{busy.url}/#wire")
        button(page, r"\(no client id\).*sampled").click()
        expect(page.get_by_text("later Produce requests left out").first).to_be_visible()
        with page.expect_response(lambda answer: "every_request_of" in (answer.request.post_data or "")):
            button(page, "Record every request").click()
        assert not flood()
    button(page, "Older").click()
    expect(button(page, "Newer")).to_be_enabled()


def test_a_download_of_requests_shows_its_progress(page, broker):
    broker.call("wire/record")
    with connect(broker, "brief") as wire:
        wire.ask(produce("lost"))
    page.goto(f"{broker.url}/#wire?client=brief")
    expect(page.locator("tbody tr")).to_have_count(1)
    held = []
    page.route("**/api/clients?*limit=1000", lambda route: held.append(route))  # the download's last step
    button(page, "Download requests").click()
    expect(page.get_by_text("Downloading: 1 request")).to_be_visible()
    expect(button(page, "Downloading")).to_be_disabled()
