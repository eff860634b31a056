"""The view Trace, and the links to it in an opened record."""

import base64
import json
import uuid

import pytest
from playwright.sync_api import expect

from tests.support.group_clients import stopped_group
from tests.support.waiting import eventually
from tests.workbench.web.test_transactions import producer_of

pytestmark = pytest.mark.own_broker

ORDER = 2**63 - 25  # a number of JavaScript would round it
MARKUP = '<img src=x onerror="alert(1)"> &é'
TRACE_ID = "5e" * 16
REQUEST = uuid.UUID(int=7)
NOON = 1_700_049_600_000  # 2023-11-15T12:00Z


def binary(data):
    return {"base64": base64.b64encode(data).decode()}


@pytest.fixture(scope="module")
def saga(broker):
    """An order that billing has committed, and shipping has not. One attempt is aborted, and another is open."""
    headers = {"by": MARKUP, "traceparent": f"00-{TRACE_ID}-{'1' * 16}-01", "request": binary(REQUEST.bytes)}
    order = json.dumps({"id": ORDER, "note": MARKUP, "price": 1.5, "paid": True})
    broker.call("produce", topic="orders", key=binary(ORDER.to_bytes(8)), value=order, headers=headers, timestamp=NOON)
    broker.call("produce", topic="payments", value={"orderId": ORDER + 1}, timestamp=NOON)
    broker.call("produce", topic="payments", value={"orderId": ORDER}, timestamp=NOON + 15)
    stopped_group(broker, "billing", 1, topic="orders")
    stopped_group(broker, "shipping", 1, topic="payments")
    broker.call("create_topic", name="parcels")
    producer = producer_of(broker, "shipper")
    for is_aborted in True, False:
        producer.begin_transaction()
        producer.produce("parcels", "sent", str(ORDER), timestamp=NOON + 60_000)
        assert producer.flush(60) == 0
        if is_aborted:
            producer.abort_transaction(60)
    return broker


def rows(page, table):
    return page.get_by_role("table", name=table).locator("tbody tr")


def open_order(page, saga):
    page.goto(f"{saga.url}/#topic?name=orders")
    page.locator(".records button[aria-expanded]").click()
    return page.locator(".records dl")


def test_a_click_on_a_field_shows_where_its_value_stops(page, saga):
    open_order(page, saga).get_by_text(str(ORDER)).click()
    expect(page.get_by_role("heading", level=1)).to_have_text(f"Trace “{ORDER}”")
    page.reload()
    expect(rows(page, "Timeline")).to_contain_text(["billing past", "shipping not past", "open transaction"])
    assert [lane.locator("circle").count() for lane in rows(page, "Timeline").all()] == [1, 1, 2]
    assert [row.locator("td").all_text_contents()[1:5] for row in rows(page, "Records").all()] == [
        ["", "orders:0:0", "key, id", "billing past"],
        ["+15 ms", "payments:0:1", "orderId", "shipping not past (at 1, no members)"],
        ["+60 s", "parcels:0:0 aborted", "key", "–"],
        ["=", "parcels:0:2 open transaction", "key", "no group"],
    ]
    expect(page.locator("main .green")).to_have_count(0)  # a group that is past a record may have skipped it
    page.get_by_role("link", name="payments:0:1").click()
    expect(page.locator("td.records-value")).to_have_text([f'{{"orderId": {ORDER}}}'])


def test_ids_are_links_that_can_be_selected_and_followed_by_keyboard(page, saga):
    page.clock.install()
    links = open_order(page, saga).get_by_role("link")
    ids = ORDER, ORDER, MARKUP, MARKUP, TRACE_ID, REQUEST
    assert [link.get_attribute("title") for link in links.all()] == [f"Trace {one} through all topics" for one in ids]

    def selection():
        page.clock.run_for(1000)
        assert "#topic" in page.evaluate("location.hash")
        return page.evaluate("getSelection().toString()")

    links.nth(1).dblclick()
    assert selection() == str(ORDER)
    box = links.nth(4).bounding_box()
    page.mouse.move(box["x"] + 1, box["y"] + 5)
    page.mouse.down()
    page.mouse.move(box["x"] + box["width"] - 1, box["y"] + 5, steps=3)
    page.mouse.up()
    assert selection() == TRACE_ID

    links.nth(2).press("Tab")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text(f"Trace “{MARKUP}”")
    expect(rows(page, "Records")).to_contain_text(["note, by"])
    expect(page.locator("main img")).to_have_count(0)


def test_a_quoted_key_finds_its_other_forms_and_partial_hits_are_marked(page, saga):
    for key, value in ('"Q-77"', None), ("Q-77", None), (None, {"id": "q-77"}), (None, "quote:Q-77  sent"):
        saga.call("produce", topic="quotes", key=key, value=value)
    page.goto(f"{saga.url}/#topic?name=quotes")
    page.get_by_role("button", name="Offset 0 of partition 0").click()
    page.locator(".records dl").get_by_role("link").press("Enter")
    places = rows(page, "Records").locator(".trace-places")
    expect(places).to_have_text(["key", "key", "id", "text partial"])
    page.get_by_label("Whole values only").check()
    page.keyboard.press("Enter")
    expect(places).to_have_text(["key", "key", "id"])
    page.get_by_label("Whole values only").uncheck()
    page.locator("main [name=id]").fill(" quote:Q-77 sent ")  # as the row shows it
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text("Trace “quote:Q-77 sent”")
    expect(places).to_have_text(["text partial"])


@pytest.mark.full
def test_a_typed_search_says_what_it_has_not_covered(browser, saga):
    saga.call("fill", topic="many", records=[{"key": "often"}] * 1001)
    with browser.new_context(timezone_id="Pacific/Kiritimati") as context:
        page = context.new_page()
        state = page.get_by_role("main").get_by_role("status")

        def search(**fields):
            for name in "id", "names", "topics", "start":
                page.locator(f"main [name={name}]").fill(fields.get(name, ""))
            page.keyboard.press("Enter")

        page.goto(f"{saga.url}/#find?match=often")
        page.get_by_role("link", name="Trace often").click()
        expect(state).to_contain_text("The search stopped after 1,000 records")
        search(id="absent", topics="orders,payments")
        expect(state).to_contain_text("“absent” was not found in the 3 offsets of 2 topics")
        search(id=str(ORDER), names="id, orderId", topics="orders,pay*,refunds")
        expect(state).to_contain_text("This trace is incomplete.The topic refunds could not be read")
        expect(rows(page, "Records")).to_contain_text(["orders:0:0", "payments:0:1"])
        search(id=str(ORDER), start="2023-11-16T02:00:30")
        expect(rows(page, "Timeline").locator("td:first-child")).to_have_text(["parcels"])
        search(id="often", start="soon")
        expect(state).to_contain_text("'soon' is not a position")


@pytest.mark.full
def test_a_long_search_shows_its_progress_and_ends_when_the_user_stops_it_or_leaves(page, saga):
    held, closed = [], []
    progress = {"searched_topics": 3, "topics": 20, "searched_offsets": 150_000, "records": 2}
    page.route("**/api/records/trace", lambda route: held.append(route))
    page.route("**/api/records/trace_progress?*", lambda route: route.fulfill(json=progress))
    page.on("requestfailed", lambda request: request.url.endswith("/records/trace") and closed.append(request))
    page.goto(f"{saga.url}/#trace?id={ORDER}")
    expect(page.get_by_text("Searched 3 of 20 topics, 150,000 offsets. Found 2 records.")).to_be_visible()
    page.get_by_role("button", name="Stop search").click()
    expect(page.get_by_text("You have stopped the search.")).to_be_visible()
    page.get_by_role("button", name="Trace", exact=True).click()
    expect(page.get_by_role("progressbar")).to_have_attribute("value", "3")
    page.get_by_role("link", name="Topics").click()
    eventually(lambda: page.title() and len(closed) == 2)  # Playwright delivers events only during a call
    assert len(held) == 2
