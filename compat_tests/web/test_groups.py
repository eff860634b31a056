"""The views Now, Groups and Group."""

import re

import pytest
from playwright.sync_api import expect

from compat_tests.streams.test_handover import Member
from tests.support.group_clients import fill, fresh, member, stopped_group
from tests.support.http_broker import served
from tests.support.requests.socket_asker import SocketAsker
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
RED = re.compile(r"\bbad\b")


def card(page, name):
    return page.locator("li.card").filter(has=page.get_by_text(name, exact=True))


def cells(page, table):
    return page.get_by_role("table", name=table).locator("tbody tr").first.get_by_role("cell")


def test_stopped_group_is_red_and_its_name_is_escaped(page, busy):
    name = "<i>a & b?</i>"
    stopped_group(busy, name, 0, 0, 0, topic="orders")
    page.goto(busy.url)
    expect(card(page, name)).to_have_class(RED)
    card(page, name).click()
    expect(page.get_by_role("heading", level=1)).to_have_text(name)
    expect(page.get_by_text("no active members, but records keep arriving")).to_be_visible()
    expect(page.get_by_role("img", name="Lag by partition").locator("path[d*=L]")).to_have_count(3)
    page.get_by_role("button", name="Delete group").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete group").click()
    expect(page.get_by_role("row", name="billing")).to_contain_text("2 members")
    expect(page.get_by_role("row", name=name)).to_have_count(0)


def test_member_without_a_partition_is_marked(page, busy):
    stopped_group(busy, "narrow", 10)
    modern = {"group_protocol": "consumer"}
    with member(busy, "narrow", "narrow", **modern), member(busy, "narrow", "narrow", **modern):
        page.goto(f"{busy.url}/#group?name=narrow")
        expect(page.get_by_role("table", name="Members").get_by_role("row")).to_contain_text(
            ["no partition", "narrow-0"]
        )
        page.get_by_role("button", name="Reset offsets").click()
        expect(page.get_by_role("dialog")).to_contain_text("read 10 records again")
        page.keyboard.press("Enter")
        expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("has 2 active members")


def test_now_view_draws_the_flow_of_records(page, busy):
    def width(line):
        return float(page.locator(f'path[data-key="{line}"]').get_attribute("stroke-width"))

    page.goto(busy.url)
    expect(card(page, "shop")).to_contain_text("writes to orders (")
    expect(card(page, "billing")).to_contain_text("reads orders (≈ ")
    expect(card(page, "billing")).not_to_have_class(RED)
    eventually(lambda: width("writers web-1 > topics clicks") > width("writers shop > topics orders") > 2)
    expect(card(page, "order")).to_contain_text("does not exist")
    expect(card(page, "mailer-1")).to_have_class(RED)
    expect(page.get_by_text("keeps asking for topic order")).to_be_visible()
    expect(card(page, "billing-1")).to_have_count(0)


def test_offsets_are_set_back_by_keyboard_in_local_time(page, busy):
    stopped_group(busy, "replay", 900, 10, 10)
    page.context.new_cdp_session(page).send("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Tokyo"})
    page.goto(f"{busy.url}/#group?name=replay")
    expect(page.get_by_text("A committed offset is past the end")).to_be_visible()
    page.get_by_role("button", name="Reset offsets").press("Enter")
    page.keyboard.type("2099-01-01 21:08")
    expect(page.get_by_role("dialog")).to_contain_text("The group will read 6 records again.")
    assert fresh(busy, "replay")["lag"] == 0
    page.keyboard.press("Enter")
    expect(cells(page, "Partitions")).to_have_text(["replay-0", "0", "8", "10", "2", "no member"])


def test_streams_group_appears_on_the_page_of_an_empty_broker(page):
    with served() as api:
        page.goto(api.url)
        expect(page.get_by_text("pykbroker demo")).to_be_visible()
        asker = SocketAsker(api.bootstrap)
        with asker.client:
            streams = Member("counting", asker.create(2, "words", message_timestamp_type="LogAppendTime"), "one")
            fill(api, "words")
            stopped_group(api, "counting", 4, 10, topic="words")
            eventually(lambda: streams.beat(asker) == 0 and streams.tasks)
            expect(card(page, "counting")).to_contain_text("streams group")
            card(page, "counting").click()
            expect(cells(page, "Members")).to_contain_text(["words-0, words-1", "active 0_0, 0_1"])
            expect(cells(page, "Topology")).to_have_text(["0", "words", "", "counting-changelog"])
            expect(cells(page, "Partitions").nth(4)).to_have_text("6")


def test_a_record_is_skipped_and_leftovers_are_deleted_by_a_glob(page, busy):
    dialog = page.get_by_role("dialog")
    for name in "left-1", "left-2":
        stopped_group(busy, name, 4)
    stopped_group(busy, "left-1", 4, topic="left-2")
    page.goto(f"{busy.url}/#group?name=left-1")
    page.get_by_role("button", name="Delete offsets").click()
    dialog.get_by_label("Topic").fill("left-2")
    dialog.get_by_role("button", name="Delete offsets").click()
    expect(dialog).to_have_count(0)
    page.get_by_role("button", name="Shift offsets").click()
    expect(dialog).to_contain_text("The group will skip 1 record.")
    page.keyboard.press("Enter")
    expect(cells(page, "Partitions")).to_have_text(["left-1-0", "0", "5", "10", "5", "no member"])
    expect(page.get_by_title("reads next")).to_have_attribute("href", "#topic?name=left-1&partition=0&at=5")

    for view, action, done in (
        ("groups", "Delete", "Deleted"),
        ("topics", "Empty", "Emptied"),
        ("topics", "Delete", "Deleted"),
    ):
        page.goto(f"{busy.url}/#{view}?match=left-")
        expect(page.get_by_role("heading", level=1)).to_have_text(view.title())
        page.get_by_role("button", name=f"{action} by pattern").click()
        expect(dialog.get_by_role("row")).to_contain_text(["Name", "left-1", "left-2"])
        dialog.get_by_role("button", name=action).click()
        expect(page.get_by_text(f"{done} 2 {view}.")).to_be_visible()
    assert busy.get("groups", match="left-")["total"] == busy.get("topics/list", match="left-")["total"] == 0


def test_a_lag_with_unknown_partitions_is_not_both_an_upper_and_a_lower_bound(page, broker):
    stopped_group(broker, "partial", 2)
    [group] = eventually(lambda: broker.get("groups", match="partial")["groups"])
    group |= {"unread": {"records": 30, "is_exact": False}, "unknown_partitions": 2}
    page.route("**/api/groups?match=partial", lambda route: route.fulfill(json={"total": 1, "groups": [group]}))
    page.goto(f"{broker.url}/#groups?match=partial")
    expect(page.get_by_text("up to 30, unknown in 2 partitions")).to_be_visible()


def test_a_client_that_requests_a_missing_topic_is_not_said_to_receive_nothing(page, broker):
    broker.call("topics/create", name="asked")
    eventually(lambda: "asked" in [topic["name"] for topic in broker.get("flow")["topics"]])
    flow = broker.get("flow") | {"askers": [{"name": "shop", "rate": 0, "topics": {"asked": 0}, "rules": []}]}
    page.route("**/api/flow", lambda route: route.fulfill(json=flow))
    page.goto(broker.url)
    expect(card(page, "shop")).to_contain_text("requests a missing topic")
