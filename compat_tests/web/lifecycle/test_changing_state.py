"""The views when brokers stop, rows vanish or the token is wrong."""

import os
import re
import signal
from pathlib import Path

import pytest
from playwright.sync_api import expect

from compat_tests.web.schemas import register
from compat_tests.web.test_cluster import press, rows
from tests.support.group_clients import create, member, stopped_group, write_transactions
from tests.support.http_broker import served

pytestmark = [pytest.mark.full, pytest.mark.own_broker]


@pytest.fixture(scope="module")
def api():
    with served() as broker:
        yield broker


def test_now_drops_its_rates_while_no_broker_responds(page):
    with served("--topic=orders") as broker:
        page.goto(f"{broker.url}/#now")
        expect(page.locator(".card")).to_have_count(1)
        broker.call("cluster/broker", broker=1, action="stop")
        expect(page.get_by_text("The current traffic is unknown")).to_be_visible()
        broker.call("cluster/broker", broker=1, action="start")
        expect(page.locator(".card")).to_have_count(1)


def test_wrong_token_shows_the_form_and_no_old_data(page):
    token = "a-token-for-the-page"
    with served("--topic=orders", "--http-token", token) as broker:
        page.goto(f"{broker.url}/#topics?token=€")
        page.get_by_label("Token").fill(token)
        press(page, "Use token")
        expect(page.get_by_role("link", name="orders")).to_be_visible()
        page.evaluate("sessionStorage.setItem('token', 'outdated')")
        expect(page.get_by_text("That token is wrong")).to_be_visible()
        expect(page.get_by_role("link", name="orders")).to_have_count(0)


def test_page_past_the_end_turns_to_the_last_one(page, api):
    create(api, "only", partitions=1)
    page.goto(f"{api.url}/#topics?match=only&skip=100")
    expect(page.get_by_role("link", name="only")).to_be_visible()


def test_deleted_subject_can_be_listed_and_is_marked_in_produce(page, api):
    create(api, "sales", partitions=1)
    number = register(api, "sales-value", '"long"')["id"]
    api.call("records/produce", topic="sales", value="1", schema=number)
    api.call("schemas/delete", name="sales-value")
    page.goto(f"{api.url}/#schemas?match=sal*")
    expect(page.get_by_text("No subject matches")).to_be_visible()
    page.get_by_label("Deleted subjects").select_option("Show deleted subjects")
    expect(rows(page, "Subjects")).to_contain_text("sales-value soft-deleted")
    page.goto(f"{api.url}/#topic?name=sales")
    press(page, "Produce")
    expect(page.get_by_label("Schema of the value")).to_contain_text("version 1, soft-deleted")


def test_find_keeps_its_text_for_more_topics(page, api):
    create(api, *(f"z{number:02}" for number in range(21)), partitions=1)
    page.goto(f"{api.url}/#find?match=c-7")
    press(page, "Next")
    expect(page.get_by_role("link", name="in z20")).to_have_attribute("href", "#topic?name=z20&key=c-7")


def test_phone_shows_the_lag_of_a_partition(page, api):
    stopped_group(api, "billing-of-the-northern-region", 3)
    page.set_viewport_size({"width": 360, "height": 2000})
    page.goto(f"{api.url}/#group?name=billing-of-the-northern-region")
    expect(rows(page, "Partitions").get_by_role("link", name="7")).to_be_in_viewport(ratio=1)


def test_cluster_and_settings_follow_brokers_that_are_down(page):
    with served("--brokers", "3") as cluster:
        create(cluster, "orders", partitions=1)
        for number in 1, 2, 3:
            cluster.call("cluster/broker", broker=number, action="kill")
        for number in 1, 2:
            cluster.call("cluster/broker", broker=number, action="start")
        page.goto(f"{cluster.url}/#settings?broker=3")
        page.get_by_label("Broker", exact=True).select_option("Any broker")
        expect(page.get_by_text("settings of broker 1")).to_be_visible()
        page.goto(f"{cluster.url}/#cluster")
        expect(rows(page, "Unhealthy partitions")).to_contain_text(["ordersofflinebroker 30"])


def test_start_is_rejected_while_the_disk_is_full(page):
    with served("--brokers", "2") as cluster:
        cluster.call("cluster/broker", broker=2, action="stop")
        cluster.call("faults/on", kind="full_disk", broker=2)
        page.goto(f"{cluster.url}/#cluster")
        press(page, "Start broker 2")
        expect(page.get_by_text("was not started. Its disk is still full")).to_be_visible()
        cluster.call("faults/off")


def children(pid):
    tasks = Path(f"/proc/{pid}/task").glob("*/children")
    return [int(child) for task in tasks for child in task.read_text("ascii").split()]


@pytest.mark.linux
def test_cluster_shows_a_frozen_broker_as_down(page):
    with served("--brokers", "2") as cluster:
        [spawner] = children(cluster.process.pid)
        frozen = children(spawner)[0]
        os.kill(frozen, signal.SIGSTOP)
        try:
            page.goto(f"{cluster.url}/#cluster")
            expect(page.get_by_text("Waiting for the brokers to respond")).to_be_visible()
            expect(rows(page, "Brokers").filter(has_text="down")).to_have_count(1)
        finally:
            os.kill(frozen, signal.SIGCONT)


def test_group_behind_an_open_transaction_is_not_advised_to_reset(page, api):
    stopped_group(api, "blocked", 10)
    with member(api, "blocked", "blocked"):
        page.goto(f"{api.url}/#group?name=blocked")
        expect(page.locator(".say")).to_contain_text("reset its offsets")
        write_transactions(api, "blocked", "open")
        expect(page.locator(".say")).to_have_text(re.compile(r"no new records are arriving\.$"))


def test_cluster_shows_no_state_once_pykbroker_is_unreachable(page, broker):
    page.goto(f"{broker.url}/#cluster")
    expect(page.get_by_role("main")).to_contain_text("serving")
    page.route("**/api/**", lambda route: route.abort())
    expect(page.get_by_text("The state of the brokers is unknown")).to_be_visible()
    expect(page.get_by_role("main")).not_to_contain_text("serving")
