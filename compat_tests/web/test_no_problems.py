"""The page claims no more than it has checked or measured."""

import re
import sys
from contextlib import closing

import pytest
from kafka import KafkaProducer
from kafka.errors import MessageSizeTooLargeError, NotEnoughReplicasError
from playwright.sync_api import expect

from tests.support import http_broker
from tests.support.group_clients import NOON, fill, member, stopped_group
from tests.support.http_broker import served

pytestmark = [pytest.mark.full, pytest.mark.own_broker]
NONE_DETECTED = "No problem detected"
WITH_A_FAILED_QUERY = """
import runpy
from pykbroker.workbench.diagnostics.why_loop import Why
Why.query_errors = lambda self, since: ["a timeout"]
runpy.run_module("pykbroker", run_name="__main__")
"""


@pytest.fixture(scope="module")
def cluster():
    with served("--brokers", "2") as running:
        yield running


def test_an_empty_list_of_problems_claims_only_what_was_checked(page, cluster):
    def both_views_show(text):
        for view in "events", "now":
            page.goto(f"{cluster.url}/#{view}")
            expect(page.locator(".told" if view == "now" else "main:not(:has(.told))")).to_contain_text(text)
            expect(page.get_by_text(NONE_DETECTED)).to_have_count(int(text == NONE_DETECTED))

    cluster.call("topics/create", name="orders", replicas=2)  # a follower's connection is not a client
    both_views_show("No client is connected")
    with closing(KafkaProducer(bootstrap_servers=cluster.bootstrap, retries=0, enable_idempotence=False)) as producer:
        cluster.call("faults/on", kind="fail", api="Produce", error="NOT_ENOUGH_REPLICAS", times=1)
        with pytest.raises(NotEnoughReplicasError):
            producer.send("orders", b"rejected").get(30)
        expect(page.locator(".told")).to_contain_text("The cards with a red border have a problem")
        producer.send("orders", b"one").get(30)
        both_views_show(NONE_DETECTED)
    cluster.call("cluster/broker", broker=2, action="stop")
    both_views_show("cannot check broker 2")


def test_counts_and_a_list_of_problems_are_marked_as_incomplete_while_a_broker_is_down(page):
    with served("--brokers", "2") as api:
        any_time = {"message.timestamp.after.max.ms": str(NOON)}
        api.call("topics/create", name="split", partitions=2, replicas=1, configs=any_time)
        fill(api, "split")
        page.goto(f"{api.url}/#topic?name=split")
        expect(page.get_by_text("20 records", exact=True)).to_be_visible()
        api.call("cluster/broker", broker=2, action="stop")
        expect(page.get_by_text("at least 10 records", exact=True)).to_be_visible()
        for action in "Empty topic", "Delete topic":
            page.get_by_role("button", name=action).click()
            expect(page.get_by_role("dialog")).to_contain_text(re.compile("at least 10 records.*are not counted"))
            page.keyboard.press("Escape")
        event = {"id": 1, "broker": 1, "level": "warning", "time": 0, "text": "Something is wrong."}
        page.route("**/api/events?*", lambda route: route.fulfill(json=[event]))
        for view, place in ("events", "main"), ("now", ".told"):
            page.goto(f"{api.url}/#{view}")
            expect(page.locator(place)).to_contain_text(re.compile("cannot check broker 2.*Something is wrong"))


@pytest.mark.parametrize("options", [[], ["--brokers=2"]])
def test_a_restart_neither_resolves_a_problem_nor_hides_it(page, options):
    with served(*options) as api:
        api.call("topics/create", name="t", replicas=1, configs={"max.message.bytes": "100"})
        with closing(KafkaProducer(bootstrap_servers=api.bootstrap)) as one, pytest.raises(MessageSizeTooLargeError):
            one.send("t", b"x" * 1000).get(30)
        [event] = api.get("events")
        page.goto(f"{api.url}/#events")
        expect(page.get_by_role("main")).to_contain_text("Error (began")
        for action in "stop", "start":
            api.call("cluster/broker", broker=event["broker"], action=action)
        expect(page.get_by_role("main")).to_contain_text("No longer seen")


def test_a_group_does_not_read_a_topic_for_which_it_only_has_offsets(page):
    with served("--topic=payments") as api:
        stopped_group(api, "billing", 10)
        with member(api, "billing", "payments"):
            page.goto(f"{api.url}/#group?name=billing")
            expect(page.locator("main .facts").first).to_contain_text("reads payments")


def test_a_failed_query_is_shown_instead_of_no_problem(page, monkeypatch):
    monkeypatch.setattr(http_broker, "COMMAND", [sys.executable, "-c", WITH_A_FAILED_QUERY, *http_broker.COMMAND[3:]])
    with served("--topic=orders") as api, member(api, "billing", "orders"):
        page.goto(f"{api.url}/#events")
        expect(page.get_by_role("main")).to_contain_text("Broker 1 may have missed a problem")
        expect(page.get_by_text(NONE_DETECTED)).to_have_count(0)


def test_a_group_that_has_not_committed_new_records_is_neither_praised_nor_blamed(page):
    with served() as api:
        stopped_group(api, "billing", 10)
        with member(api, "billing", "billing"):
            page.goto(f"{api.url}/#group?name=billing")
            status = page.locator("main .facts").first
            expect(status.locator(".green")).to_have_text("caught up")
            api.call("faults/on", kind="hold", api="Fetch")
            fill(api, "billing", 1)
            expect(page.locator(".say")).to_contain_text("The group's lag is 10 records. It is normal")
            expect(status).to_contain_text("lag 10")
            expect(status.locator(".green, .amber, .red")).to_have_count(0)
            api.call("faults/off")
