"""The view SQL."""

import csv
import os
from urllib.parse import urlencode

import pytest
from playwright.sync_api import expect

from tests.support.http_broker import served
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker

ID = 2**63 - 25  # a number of JavaScript would round it
MARKUP = '<img src=x onerror="alert(1)"> `é`'
FIELD = f"{MARKUP} it's"
NOON = 1_700_049_600_000  # 2023-11-15T12:00Z


@pytest.fixture(scope="module")
def shop(broker):
    """Each topic has a key twice, in two minutes. `order` has a tombstone, and `app.log-1` has no fields."""
    orders = [{"id": ID, FIELD: MARKUP, "total": 3}, {"id": 2, FIELD: "=1+1", "total": -5}]
    for topic, values in {"order": [*orders, None], "app.log-1": ["up", "down"], "mixed": [{"id": 1}, "{"]}.items():
        records = [{"key": "k", "value": value, "timestamp": NOON + 60_000 * at} for at, value in enumerate(values)]
        broker.call("fill", topic=topic, records=records)
    return broker


def button(page, name):
    return page.get_by_role("button", name=name)


def rows(page):
    return page.get_by_role("table", name="Rows").locator("tbody tr")


def state(page):
    return page.get_by_role("main").get_by_role("status")


def run(page, query):
    page.get_by_label("Query").fill(query)
    page.keyboard.press("Control+Enter")


def downloaded(page, title):
    with page.expect_download() as download:
        button(page, title).click()
    with download.value.path().open(encoding="utf-8-sig", newline="") as file:
        return download.value.suggested_filename, list(csv.reader(file))


def test_a_link_only_fills_the_editor_and_the_result_is_exact_text(page, shop):
    query, sent = """select columns('^[^_]'), -0.10 as "@" from "order";""", []
    page.on("request", lambda request: request.url.endswith("/sql/query") and sent.append(request))
    page.goto(f"{shop.url}/#sql?{urlencode({'query': query, 'topic': 'order'})}")
    expect(page.get_by_role("table", name="Columns")).to_contain_text("total")
    assert not sent
    button(page, "Run").click()
    expect(state(page)).to_have_text("2 rowsread 2 records of order, without 1 tombstone")
    first = [str(ID), MARKUP, "3", "-0.10"]
    assert [row.locator("td").all_text_contents() for row in rows(page).all()] == [first, ["2", "=1+1", "-5", "-0.10"]]
    expect(page.locator("main img")).to_have_count(0)
    lines = [["id", FIELD, "total", "'@"], first, ["2", "'=1+1", "-5", "-0.10"]]
    assert downloaded(page, "Download as CSV") == ("query.csv", lines)


@pytest.mark.parametrize(
    ("topic", "label", "bars"), [("order", FIELD, 2), ("app.log-1", "_partition", 0)], ids=["fields", "no fields"]
)
def test_the_examples_run_on_the_chosen_topic(page, shop, topic, label, bars):
    page.goto(f"{shop.url}/#sql?topic=mixed")
    page.get_by_role("combobox", name="Topic").select_option(topic)
    button(page, f"Records by {label}").click()
    expect(state(page)).to_contain_text(f"read 2 records of {topic}")
    expect(page.locator(".sql-bar rect")).to_have_count(bars)
    button(page, "Records per minute").click()
    expect(page.get_by_role("img", name="records by minute")).to_be_visible()
    button(page, "Repeated keys").click()
    expect(rows(page).locator("td")).to_have_text(["k", "2"])
    button(page, "Newest records").click()
    expect(rows(page)).to_contain_text(["12:01:00", "12:00:00"])
    page.reload()
    assert page.get_by_label("Query").input_value().startswith(f'select *\nfrom "{topic}"')


def test_a_result_says_what_it_lacks(page, shop):
    page.goto(f"{shop.url}/#sql")
    run(page, "select id from mixed, range(100000)")
    expect(state(page)).to_contain_text("select “Skip undecodable records”")
    page.get_by_label("Skip undecodable records").check()
    button(page, "Run").click()
    expect(state(page)).to_contain_text("This result is cut.")
    expect(state(page)).to_contain_text("Left out 1 record of mixed")
    name, lines = downloaded(page, "Download the first")
    assert name == f"query-first-{len(lines) - 1}-rows.csv"
    button(page, "Next").click()
    expect(page.get_by_text("101 to 200 of")).to_be_visible()


def test_a_query_ends_when_the_user_stops_it_or_leaves(page, shop):
    held, closed = [], []
    page.route("**/api/sql/query", lambda route: held.append(route))
    page.on("requestfailed", lambda request: request.url.endswith("/sql/query") and closed.append(request))
    page.goto(f"{shop.url}/#sql")
    run(page, "select 1")
    button(page, "Stop query").click()
    expect(state(page)).to_have_text("You have stopped the query.")
    button(page, "Run").click()
    page.get_by_role("link", name="Topics").click()
    eventually(lambda: page.title() and len(closed) == 2)  # Playwright delivers events only during a call


@pytest.mark.full
def test_without_duckdb_the_view_shows_how_to_install_it(page, tmp_path):
    (tmp_path / "duckdb.py").write_text("raise ModuleNotFoundError")
    with served(env=os.environ | {"PYTHONPATH": str(tmp_path)}) as broker:
        broker.call("create_topic", name="orders")
        page.goto(f"{broker.url}/#sql")
        expect(page.get_by_role("region", name="Tables")).to_contain_text("pip install")
