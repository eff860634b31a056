"""Checks that apply to every view and to the page header. PYKBROKER_SCREENSHOTS names a folder for screenshots."""

import os
from pathlib import Path

import pytest
from playwright.sync_api import expect

import pykbroker.workbench.web
from compat_tests.node.programs import install
from compat_tests.web.schemas import register_orders
from tests.support.http_broker import served

pytestmark = pytest.mark.own_broker
FOLDER = Path(pykbroker.workbench.web.__file__).parent / "page"
# The query of each view, and a text that it shows once it has its data.
VIEWS = {
    "events": ("", "mailer"),
    "topics": ("", "billing"),
    "topic": ("?name=orders", "customer"),
    "trace": ("?id=1&topics=orders", "Timeline"),
    "sql": ("?topic=orders", "Records by customer"),
    "groups": ("", "analytics"),
    "group": ("?name=billing", "billing-2"),
    "wire": ("?client=shop", "Produce"),
    "cluster": ("", "PLAINTEXT"),
    "transactions": ("", "transactional.id"),
    "users": ("", "PLAINTEXT"),
    "settings": ("", "log.dirs"),
    "faults": ("", "fault"),
    "find": ("?match=bill", "billing-1"),
    "now": ("", "web-1"),
    "schemas": ("", "orders-value"),
    "schema": ("?name=orders-value&from=1", "Warning"),
}


@pytest.fixture(scope="module")
def check(tmp_path_factory):
    return install(tmp_path_factory.mktemp("axe"), Path(__file__).with_name("accessibility.js"))


def test_the_page_is_smaller_than_250_kb():
    assert sum(one.stat().st_size for one in FOLDER.rglob("*.*")) < 250_000


@pytest.mark.node
@pytest.mark.timeout(300)  # the first test also waits for npm
@pytest.mark.parametrize("view", VIEWS)
def test_a_view_is_accessible_and_fits_a_phone(page, busy, check, view):
    query, text = VIEWS[view]
    if view.startswith("schema"):  # not earlier, because the screenshots of other views would show its warning
        register_orders(busy, "orders-value")
    page.goto(f"{busy.url}/#{view}{query}")
    expect(page.get_by_role("main")).to_contain_text(text)
    expect(page.get_by_role("banner")).to_contain_text(busy.bootstrap.split(",")[0])
    page.evaluate((check.parent / "node_modules/axe-core/axe.min.js").read_text())
    for name, scheme, width in ((view, "light", 1280), (f"{view}-phone", "dark", 375)):
        page.emulate_media(color_scheme=scheme)
        page.set_viewport_size({"width": width, "height": 340 if name == "now" else 720})
        if folder := os.environ.get("PYKBROKER_SCREENSHOTS"):
            page.screenshot(path=Path(folder, f"{name}.png"))
        assert page.evaluate(check.read_text()) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= width


@pytest.mark.node
@pytest.mark.timeout(300)  # the first test also waits for npm
def test_the_dialogs_that_write_records_are_accessible(page, busy, check):
    page.set_viewport_size({"width": 375, "height": 720})
    page.goto(f"{busy.url}/#topic?name=orders&at=start&where=id%3D1")
    page.locator(".records button[aria-expanded]").press("Enter")
    page.get_by_role("button", name="Edit and send again").press("Enter")
    expect(page.get_by_label("To topic")).to_be_focused()
    page.evaluate((check.parent / "node_modules/axe-core/axe.min.js").read_text())
    assert page.evaluate(check.read_text()) == []
    register_orders(busy, "orders-value")
    for name in "Produce", "Produce from a file":
        page.keyboard.press("Escape")
        page.get_by_role("main").get_by_role("button", name=name, exact=True).press("Enter")
        expect(page.get_by_label("Schema of the value")).to_be_visible()
        for summary in page.get_by_role("dialog").locator("summary").all():
            summary.press("Enter")
        assert page.evaluate(check.read_text()) == []


def test_diagnosis_links_to_its_topic(page, busy):
    page.goto(f"{busy.url}/#events")
    page.get_by_label("Filter problems").fill("nothing of the kind")
    expect(page.get_by_text("No problem matches")).to_be_visible()
    expect(page.get_by_label("Filter problems")).to_be_focused()
    page.get_by_label("Filter problems").fill(" MAILER ")
    page.get_by_role("link", name="order", exact=True).first.click()
    expect(page.get_by_role("heading", level=1)).to_have_text("order")
    expect(page.get_by_role("main").get_by_role("link", name="orders").first).to_be_visible()


def test_topic_can_be_found_with_the_keyboard_alone(page, busy):
    page.goto(f"{busy.url}/#events")
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    page.keyboard.type("/CLICK\n")
    expect(page.get_by_role("region", name="Topics")).to_contain_text("clicks")
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text("clicks")


def test_a_noun_is_singular_if_its_number_is_shown_as_1(page, busy):
    page.goto(f"{busy.url}/#settings")
    script = """import("./page/lib/format.js").then(({ count, named, recordsPerSecond }) => [
      [0, 1, 1e6].map((value) => count(value, "record")),
      [0.96, 1.04, 1.5].map(recordsPerSecond),
      [[1], [1, 2]].map((ids) => named("broker", ids))])"""
    assert page.evaluate(script) == [
        ["0 records", "1 record", "1 million records"],
        ["1 record per second", "1 record per second", "1.5 records per second"],
        ["broker 1", "brokers 1, 2"],
    ]


def test_chosen_theme_survives_a_reload(page, busy):
    page.goto(f"{busy.url}/#events")
    page.get_by_label("Switch between light and dark").click()
    page.reload()
    expect(page.locator("body")).to_have_css("background-color", "rgb(19, 20, 22)")


def test_page_reports_a_connection_that_is_lost_within_a_response(page, broker):
    page.goto(f"{broker.url}/#topics")
    expect(page.get_by_role("heading", name="Topics")).to_be_visible()
    page.evaluate("() => { Response.prototype.text = () => Promise.reject(new TypeError('Failed to fetch')); }")
    expect(page.get_by_text("Cannot reach pykbroker")).to_be_visible()


def test_page_asks_for_the_token_and_reports_a_stopped_broker(page):
    with served("--http-token", "s3cret") as broker:
        page.goto(f"{broker.url}/#events?token=wrong")
        expect(page.get_by_text("That token is wrong")).to_be_visible()
        assert "wrong" not in page.url
        page.get_by_label("Token").fill(" s3cret ")
        page.keyboard.press("Enter")
        expect(page.get_by_text("No client is connected")).to_be_visible()
    expect(page.get_by_text("Cannot reach pykbroker")).to_be_visible()
    expect(page.get_by_text("No client is connected")).to_have_count(0)
