"""A dialog owns its request, and its preview says all that it will do."""

import pytest
from confluent_kafka import Producer
from playwright.sync_api import expect

from compat_tests.web.test_topics import press, submit, values
from tests.support.group_clients import create, settings, stopped_group
from tests.support.http_broker import served

pytestmark = pytest.mark.own_broker


def hold(page, path):
    """Returns a function that waits for a request to the endpoint, and returns it unanswered."""
    routes = []
    page.route(f"**/api/{path}", lambda route: (routes.append(route), page.evaluate("window.isHeld = true")), times=1)

    def held():
        page.wait_for_function("() => window.isHeld")
        return routes[0]

    return held


def choose_file(page, broker, topic, name, content):
    broker.call("topics/create", name=topic, partitions=1)
    page.goto(f"{broker.url}/#topic?name={topic}")
    press(page, "Produce from a file")
    page.locator("[name=file]").set_input_files({"name": name, "mimeType": "", "buffer": content})
    return page.get_by_role("dialog")


def test_running_upload_has_no_cancel_and_keeps_its_error(page, broker):
    dialog = choose_file(page, broker, "broken", "a.jsonl", b'{"a": 1}\n{"a":')
    held = hold(page, "records/produce_file")
    press(dialog, "Produce")
    request = held()
    expect(dialog.get_by_role("button", name="Cancel")).to_have_count(0)
    page.keyboard.press("Escape")
    expect(dialog).to_be_visible()
    page.evaluate("location.hash = '#groups'")
    expect(page.locator("h1")).to_have_text("Groups")
    expect(dialog).to_be_visible()
    dialog.evaluate("box => box.close()")  # as the browser does at a second Escape
    expect(dialog).to_have_count(0)
    request.continue_()
    expect(dialog.get_by_role("alert")).to_contain_text("line 2")
    press(dialog, "Cancel")
    expect(dialog).to_have_count(0)


def test_an_upload_shows_the_names_that_it_took_and_the_skipped_rows(page, broker):
    press(choose_file(page, broker, "named", "a.csv", b"# export\nid,<b>name\n1,Ann\nid,<b>name\n"), "Produce")
    text = "Produced 1 record. Column names from line 2: id, <b>name. Skipped 1 comment and 1 repeated header."
    expect(page.get_by_text(text)).to_be_visible()


@pytest.mark.full
def test_long_upload_shows_its_progress(page):
    with served("--brokers", "2") as cluster:
        dialog = choose_file(page, cluster, "slow", "a.txt", b"one\ntwo\n")
        cluster.call("topics/delete", name="slow")
        cluster.call("topics/create", name="slow", partitions=1, replicas=2)
        cluster.call("faults/on", kind="slow_disk", seconds=600)
        press(dialog, "Produce")
        expect(dialog).to_contain_text("Written 0 of 2 records")
        cluster.call("faults/off")
        expect(page.get_by_text("Produced 2 records")).to_be_visible()
        assert cluster.get("records/upload_progress", topic="slow", name="a.txt") == {"read": 0, "written": None}


def test_error_of_an_upload_leads_to_the_control_that_fixes_it(page, broker):
    broker.call("topics/create", name="source", partitions=1, configs={"retention.ms": "-1"})
    broker.call("fill", topic="source", records=[{"value": "old", "timestamp": 1_000_000_000_000}])
    saved = broker.call("records/save", topic="source")["lines"]
    dialog = choose_file(page, broker, "restored", "source.jsonl", saved.encode())
    press(dialog, "Produce")
    expect(dialog.get_by_role("alert")).to_contain_text("now")
    expect(dialog.locator("[name=now]")).to_be_focused()
    assert broker.call("records/find", topic="restored")["records"] == []
    page.keyboard.press("Space")
    press(dialog, "Produce")
    expect(values(page)).to_have_text(["old"])
    assert broker.call("records/find", topic="restored")["records"][0]["timestamp"] > 1_000_000_000_000


def test_cancel_ends_a_download(page, broker):
    broker.call("fill", topic="saved", records=[{"value": "one"}])
    page.goto(f"{broker.url}/#topic?name=saved")
    held = hold(page, "records/save")
    press(page, "Download records")
    submit(page, "Download")
    held()
    with page.expect_event("requestfailed", lambda request: "records/save" in request.url):
        press(page, "Cancel")
    expect(page.get_by_role("dialog")).to_have_count(0)


def test_warning_about_a_new_topic_stays_in_its_view(page, broker):
    page.goto(f"{broker.url}/#topics")
    press(page, "Create topic")
    submit(page, "Create", name="brief", configs="retention.ms=1M")
    expect(page.locator("h1")).to_have_text("brief")
    expect(page.get_by_role("dialog")).to_contain_text("minutes")


def test_double_click_switches_one_fault_on(page, broker):
    page.goto(f"{broker.url}/#faults")
    sent = []
    page.on("request", lambda request: request.url.endswith("faults/on") and sent.append(request))
    page.get_by_role("button", name="Reject writes").dblclick()
    expect(page.get_by_text("Switched on: Reject writes")).to_be_visible()
    page.get_by_label("API").fill("Produce")
    page.get_by_label("Error", exact=True).fill("POLICY_VIOLATION")
    page.get_by_role("button", name="Switch on").dblclick()
    expect(page.get_by_role("table")).to_contain_text("POLICY_VIOLATION")
    broker.call("faults/off")
    assert len(sent) == 2


def test_emptying_warns_of_an_open_transaction(page, broker):
    create(broker, "paying", partitions=1)
    producer = Producer(settings(broker, transactional_id="payer"))
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("paying", "one")
    assert producer.flush(60) == 0
    page.goto(f"{broker.url}/#topic?name=paying")
    press(page, "Empty topic")
    expect(page.get_by_role("dialog")).to_contain_text("If it commits, consumers get only its later records")


def test_pattern_matches_what_the_list_shows_and_names_the_type(page, broker):
    create(broker, "Case-a", "case-b", partitions=1)
    page.goto(f"{broker.url}/#topics?match=CASE")
    for name in "Case-a", "case-b":  # The list shows the latest sample, which can be older than the topics.
        expect(page.get_by_role("link", name=name, exact=True)).to_be_visible()
    press(page, "Delete by pattern")
    expect(page.get_by_role("dialog")).to_contain_text("This matches 2 topics")
    page.goto(f"{broker.url}/#groups?kind=share&match=x")
    expect(page.get_by_role("heading", level=1)).to_have_text("Groups")
    press(page, "Delete by pattern")
    expect(page.get_by_role("dialog")).to_contain_text("No share group matches")


def test_cancelled_deletion_says_how_far_it_got(page, broker):
    create(broker, "gone-1", "gone-2", partitions=1)
    page.goto(f"{broker.url}/#topics?match=gone")
    held = hold(page, "topics/delete")
    press(page, "Delete by pattern")
    expect(page.get_by_role("dialog")).to_contain_text("This matches 2 topics")
    submit(page, "Delete")
    request = held()
    press(page, "Cancel")
    request.continue_()
    expect(page.get_by_role("dialog", name="Deleted 1 of 2 topics")).to_be_visible()
    assert [topic["name"] for topic in broker.get("topics/list", match="gone")["topics"]] == ["gone-2"]


def test_offset_preview_describes_odd_moves(page, broker):
    stopped_group(broker, "ahead", 500)
    page.goto(f"{broker.url}/#group?name=ahead")
    dialog = page.get_by_role("dialog")
    press(page, "Shift offsets")
    dialog.get_by_label("Shift by").fill("1.5")
    expect(dialog).to_contain_text("1.5 is not a whole number")
    press(dialog, "Cancel")
    press(page, "Reset offsets")
    dialog.get_by_label("Reset to").fill("end")
    expect(dialog).to_contain_text("continue from the new offsets")
    create(broker, "wide", partitions=102)
    dialog.get_by_label("Topic", exact=True).fill("wide")
    expect(dialog).to_contain_text("and 2 more partitions")
