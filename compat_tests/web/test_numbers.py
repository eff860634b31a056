"""The page's rates and counts are exact, or say that they are not."""

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from threading import Event

import pytest
from confluent_kafka import Consumer, TopicPartition
from playwright.sync_api import expect

from compat_tests.streams.word_count import INPUT, OUTPUT, Application, create_topics, running, say
from compat_tests.web.test_groups import RED, card
from tests.support.group_clients import create, member, settings, stopped_group, write_transactions
from tests.support.http_broker import served
from tests.support.waiting import eventually
from tests.workbench.web.test_transactions import begin, producer_of

pytestmark = pytest.mark.own_broker


@pytest.fixture
def api():
    with served("--set=group.initial.rebalance.delay.ms=0") as api:
        yield api


@contextmanager
def repeating(step):
    def repeat():
        while not stop.wait(0.1):
            step()

    stop = Event()
    with ThreadPoolExecutor(1) as pool:
        done = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
    done.result()


def await_equal_rates(page, *names):
    """Waits until the cards show about the same rate, which does not depend on the speed of the machine."""

    def rates():
        found = [re.search(r"([0-9.]+)/s", card(page, name).text_content()) for name in names]
        return [float(rate[1]) if rate else 0 for rate in found]

    eventually(rates, lambda rates: min(rates) > 1 and max(rates) < 1.15 * min(rates))


def test_rates_of_a_transactional_producer_count_no_markers(page, api):
    create(api, "payments", partitions=1)
    producer = producer_of(api, "payer")
    with member(api, "ledger", "payments", auto_offset_reset="earliest") as consumer:

        def step():
            begin(producer, "payments").commit_transaction(60)
            if records := consumer.consume(100, 0):
                consumer.commit(records[-1], asynchronous=False)

        with repeating(step):
            page.goto(api.url)
            expect(card(page, "ledger")).to_contain_text("reads payments (≈ ")
            await_equal_rates(page, "rdkafka", "payments", "ledger")


def test_rate_of_a_group_that_never_commits_is_an_estimate(page, api):
    create(api, "files", partitions=1)
    api.call("records/produce", topic="files", value="x" * 500_000)
    with member(api, "viewer", "files") as consumer:

        def step():
            api.call("records/produce", topic="files", value="small")
            consumer.consume(100, 0)

        with repeating(step):
            page.goto(api.url)
            expect(card(page, "viewer")).to_contain_text("reads files (≈ ")
            await_equal_rates(page, "files", "viewer")


@pytest.mark.full
@pytest.mark.java
@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_exactly_once_streams_application_is_caught_up(page, api, tmp_path, protocol):
    create_topics(api.bootstrap, partitions=2)
    application = Application(api.bootstrap, "counter", tmp_path, commit_interval_ms="100", group_protocol=protocol)
    with running(application):
        application.await_log("to RUNNING")
        page.goto(api.url)
        say(api.bootstrap, [f"word{number}" for number in range(20)])
        expect(card(page, OUTPUT)).to_contain_text("20 records")
        expect(card(page, "counter")).to_contain_text(re.compile(f"(caught up|lag 0).*reads .*{INPUT}"))
        expect(card(page, "counter")).not_to_have_class(RED)


def test_a_group_names_its_former_topic_and_a_preview_both_isolation_levels(page, api):
    create(api, "old", "new", partitions=1)
    write_transactions(api, "old", "abort", "commit")
    for topic in "old", "new":
        stopped_group(api, "moved", 0, topic=topic)
    with member(api, "moved", "new", group_protocol="consumer"):
        page.goto(api.url)
        expect(card(page, "moved")).to_contain_text(re.compile("lag 1.*formerly old"))
        page.goto(f"{api.url}/#groups")
        expect(page.get_by_role("row", name="moved")).to_contain_text("new, formerly old")
    page.goto(f"{api.url}/#group?name=moved")
    page.get_by_role("button", name="Reset offsets").click()
    page.keyboard.type("end")
    both = "The group will skip 2 records. If its consumers have isolation.level=read_committed, it will skip 1 record."
    expect(page.get_by_role("dialog")).to_contain_text(both)
    expect(page.get_by_role("cell", name="2 (1 with read_committed)")).to_be_visible()


def test_transactions_name_the_records_and_the_group_that_they_block(page, api):
    create(api, "t", partitions=1)
    older, other = begin(producer_of(api, "older"), "t"), producer_of(api, "other")
    begin(other, "t").commit_transaction(60)
    younger = begin(producer_of(api, "younger"), "t")
    with closing(Consumer(settings(api, "billing"))) as consumer:
        younger.send_offsets_to_transaction([TopicPartition("t", 0, 0)], consumer.consumer_group_metadata(), 60)
    page.goto(f"{api.url}/#transactions")
    expect(page.get_by_role("table", name="Transactions").locator("tbody tr")).to_contain_text(
        ["3 records", "1 record, and new consumers of group billing", "other"]
    )
    stopped_group(api, "late", 0, topic="t")
    page.goto(f"{api.url}/#group?name=late")
    page.get_by_role("button", name="Reset offsets").click()
    page.keyboard.type("end")
    expect(page.get_by_role("dialog")).to_contain_text("The group will skip up to 4 records.")
    older.abort_transaction(60)
