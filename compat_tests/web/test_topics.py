"""The views Topics and Topic."""

import json
import re
import time
from contextlib import contextmanager
from itertools import count
from subprocess import PIPE, Popen

import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from playwright.sync_api import expect

from pykbroker.record.batch import stamp
from pykbroker.record.builder import build_batch
from pykbroker.record.compression import Codec
from pykbroker.workbench.serde import saved_topic
from tests.support.http_broker import COMMAND, Served, served
from tests.workbench.serde.test_avro import DATUM, ORDER, SHOWN, encoded
from tests.workbench.web.test_topics import binary

pytestmark = pytest.mark.own_broker
NAMES = (f"t{number}" for number in count())
SCRIPT = "<script>alert(1)</script>"


@pytest.fixture(scope="module")
def quiet():
    with served() as broker:
        yield broker


@pytest.fixture
def topic(quiet):
    quiet.call("topics/create", name=(name := next(NAMES)), partitions=1)
    return name


def press(place, name):
    place.get_by_role("button", name=name, exact=True).click()


def submit(page, action, **fields):
    dialog = page.get_by_role("dialog")
    for name, text in fields.items():
        dialog.locator(f"[name={name}]").fill(text)
    press(dialog, action)


def offsets(page):
    return page.locator(".records button[aria-expanded]")


def values(page):
    return page.locator("td.records-value")


def lines(broker, topic, numbers):
    broker.call("records/produce_file", topic=topic, name="a.txt", content="\n".join(f"n{one}" for one in numbers))


@contextmanager
def on_disk(folder):
    """Yields a broker on `folder`. Kills it at the end, because a graceful shutdown would flush thousands of logs."""
    command = [*(one for one in COMMAND if one != "--ephemeral"), "--stop-with-stdin", "--data-dir", folder]
    with Popen(command, stdin=PIPE, stdout=PIPE, text=True) as process:
        try:
            yield Served(process)
        finally:
            process.kill()


@pytest.fixture(scope="module")
def large(tmp_path_factory):
    """Yields a broker whose topic `hay` has the record "needle", followed by ten million others."""
    folder = tmp_path_factory.mktemp("large")
    with on_disk(folder) as broker:
        broker.call("topics/create", name="hay", partitions=1)
        broker.call("records/produce", topic="hay", value="needle")
    batch = build_batch([(None, b"straw", [], int(time.time() * 1000))] * 10_000, codec=Codec.ZSTD)
    with next(folder.rglob("hay-0/*.log")).open("ab") as segment:
        for offset in range(1, 10_000_000, 10_000):
            stamp(batch, 0, offset, 0)
            segment.write(batch)
    with on_disk(folder) as broker:
        yield broker


def test_topic_is_created_filled_and_deleted_through_the_page(page, quiet):
    page.goto(f"{quiet.url}/#topics")
    press(page, "Create topic")
    submit(page, "Create", name="notes", configs="retention.ms")
    expect(page.get_by_role("dialog")).to_contain_text("is not name=value")
    submit(page, "Create", configs=" retention.ms = 3600000\n\n")
    expect(page.get_by_text("retention 1 h")).to_be_visible()
    expect(page.get_by_text("No records yet")).to_be_visible()
    press(page, "Produce")
    submit(page, "Produce", key=SCRIPT, value=SCRIPT, headers=f"{SCRIPT}={SCRIPT}")
    offsets(page).click()
    expect(page.locator("dd")).to_have_text([SCRIPT] * 3)
    expect(page.locator("dt")).to_have_text(["Key", "Value", f"Header {SCRIPT}"])
    offsets(page).click()
    press(page, "Produce")
    page.get_by_label("Tombstone").check()
    submit(page, "Produce", key="k")
    press(page, "Produce from a file")
    file = {"name": "a.csv", "mimeType": "text/csv", "buffer": "7;Zoë\r\n".encode("cp1252")}
    page.locator("[name=file]").set_input_files(file)
    page.get_by_role("checkbox", name="No header row").check()
    page.locator("[name=column_names]").fill("id,name")
    page.locator("[name=key]").last.fill("id")
    page.get_by_role("dialog").get_by_role("button", name="Produce").click()
    expect(page.get_by_role("dialog")).to_contain_text("CSV UTF-8")
    submit(page, "Produce", encoding="cp1252")
    expect(values(page)).to_have_text(['{"id": "7", "name": "Zoë"}', "tombstone", SCRIPT])
    admin = AdminClient({"bootstrap.servers": quiet.bootstrap})
    for deleted in admin.delete_records([TopicPartition("notes", 0, 3)]).values():
        deleted.result(30)
    expect(page.get_by_text("3 records were deleted")).to_be_visible()
    press(page, "Produce from a file")
    dump = b'{"topic":"t","partition":0,"offset":0,"ts":-1,"key":"\xff","payload":"from kcat"}'
    page.locator("[name=file]").set_input_files({"name": "a.json", "mimeType": "text/plain", "buffer": dump})
    submit(page, "Produce")
    expect(values(page)).to_have_text(["from kcat"])
    press(page, "Delete topic")
    submit(page, "Delete")
    expect(page.get_by_role("heading", level=1)).to_have_text("Topics")
    expect(page.get_by_role("link", name="notes")).to_have_count(0)


def test_an_upload_of_expired_records_is_rejected_and_offers_the_current_time(page, quiet, topic):
    quiet.call("topics/configure", name=topic, configs={"retention.ms": "1d"})
    page.goto(f"{quiet.url}/#topic?name={topic}")
    press(page, "Produce from a file")
    dump = b'{"topic":"t","partition":0,"offset":0,"ts":1000,"key":null,"payload":"old"}'
    page.locator("[name=file]").set_input_files({"name": "a.json", "mimeType": "text/plain", "buffer": dump})
    page.get_by_role("dialog").get_by_role("button", name="Produce").click()
    expect(page.get_by_role("dialog")).to_contain_text("set retention.ms=-1 in Edit configs")
    page.get_by_role("checkbox", name="the current time now").check()
    submit(page, "Produce")
    expect(values(page)).to_have_text(["old"])


def test_an_upload_takes_timestamps_from_a_field(page, quiet, topic):
    quiet.call("topics/configure", name=topic, configs={"retention.ms": "-1"})
    page.goto(f"{quiet.url}/#topic?name={topic}")
    press(page, "Produce from a file")
    rows = {"name": "a.csv", "mimeType": "text/plain", "buffer": b"id,at\n1,1592222400"}
    page.locator("[name=file]").set_input_files(rows)
    page.locator("[name=timestamp_field]").fill("at")
    page.get_by_role("dialog").get_by_role("button", name="Produce").click()
    expect(page.get_by_role("dialog")).to_contain_text("at=seconds")
    submit(page, "Produce", units="at=seconds")
    expect(page.get_by_role("region", name="Records")).to_contain_text("2020")


def test_values_are_shown_in_each_format_and_large_ones_expand(page, quiet, topic):
    long = "x" * 50_000 + "end"
    for value in (long, binary(encoded(ORDER, DATUM)), '{"id":9223372036854775807,"a":[1.10,{}]}'):
        quiet.call("records/produce", topic=topic, value=value)
    page.goto(f"{quiet.url}/#topic?name={topic}")
    expect(values(page).first.locator(".blue")).to_have_text(["9223372036854775807", "1.10", "{}"])
    expect(values(page).nth(1)).to_contain_text("fe ff ff")
    offsets(page).last.click()
    press(page, "Show more")
    expect(page.locator("dd").last).to_have_text(long)
    with page.expect_download() as download:
        press(page, "Download value")
    assert download.value.path().read_text() == long
    page.get_by_label("Show as").select_option("hex")
    expect(values(page).first).to_contain_text("7b 22 69 64")
    page.get_by_label("Show as").select_option("avro")
    press(page.get_by_role("region", name="Records").locator("> .tools"), "Set Avro schema")
    submit(page, "Apply", schema="{")
    expect(page.get_by_role("dialog")).to_contain_text("not JSON")
    file = {"name": "order.avsc", "mimeType": "text/plain", "buffer": f"// Zoë\n{json.dumps(ORDER)}".encode("latin-1")}
    page.locator("[name=schema_file]").set_input_files(file)
    submit(page, "Apply")
    expect(page.get_by_role("dialog")).to_contain_text("line 1 is not UTF-8")
    page.locator("[name=schema_file]").set_input_files(file | {"buffer": f"// Zoë\n{json.dumps(ORDER)}".encode()})
    submit(page, "Apply")
    expect(values(page).nth(1)).to_have_text(SHOWN)
    page.reload()
    expect(values(page).nth(1)).to_have_text(SHOWN)


def test_live_tail_pauses_for_an_open_record_and_paging_skips_nothing(page, quiet, topic):
    lines(quiet, topic, range(10))
    page.goto(f"{quiet.url}/#topic?name={topic}")
    offsets(page).first.click()
    lines(quiet, topic, range(10, 130))
    expect(page.get_by_text("130 records")).to_be_visible()
    expect(offsets(page)).to_have_count(10)
    offsets(page).first.click()
    expect(page.get_by_text("skipped 70 records")).to_be_visible()
    lines(quiet, topic, range(130, 135))
    expect(values(page).first).to_have_text("n134")
    for button, low, high in (("Older", 35, 85), ("Older", 0, 35), ("Newer", 35, 85), ("Live", 85, 135)):
        press(page, button)
        expect(values(page)).to_have_text([f"n{one}" for one in reversed(range(low, high))])
    page.get_by_label("From").fill("soon")
    expect(page.get_by_text("is not a position")).to_be_visible()
    page.get_by_label("From").fill("133")
    expect(values(page)).to_have_text(["n133", "n134"])
    press(page, "Live")
    expect(page.get_by_label("From")).to_be_empty()


def test_a_click_on_a_row_opens_its_record_unless_it_selects_text(page, quiet, topic):
    lines(quiet, topic, range(3))
    page.goto(f"{quiet.url}/#topic?name={topic}")
    values(page).last.drag_to(values(page).last, source_position={"x": 4, "y": 15})
    assert page.evaluate("String(getSelection())").strip() == "n0"
    expect(page.locator("dd")).to_have_count(0)
    values(page).nth(1).click()
    expect(page.locator("dd").last).to_have_text("n1")
    expect(offsets(page).nth(1)).to_be_focused()
    values(page).nth(1).click()
    lines(quiet, topic, [3])
    expect(values(page)).to_have_text(["n3", "n2", "n1", "n0"])


def test_transactions_are_marked_and_only_committed_records_saved(page, quiet, topic):
    producer = Producer({"bootstrap.servers": quiet.bootstrap, "transactional.id": topic, "log_level": 0})
    producer.init_transactions(30)
    for value, end in (("a", producer.commit_transaction), ("b", producer.abort_transaction), ("c", producer.flush)):
        producer.begin_transaction()
        producer.produce(topic, value)
        producer.flush(30)
        end(30)
    page.goto(f"{quiet.url}/#topic?name={topic}")
    expect(values(page)).to_have_text(["open transaction c", "aborted b", "a"])
    press(page, "Download records")
    with page.expect_download() as download:
        submit(page, "Download")
    assert [one.value for one in saved_topic.read(download.value.path()).records] == [b"a"]
    page.goto(f"{quiet.url}/#now")
    expect(page.locator(f'[data-key="topics {topic}"]')).to_contain_text("held back by an open transaction")
    page.goto(f"{quiet.url}/#topic?name={topic}")
    producer.commit_transaction(30)
    expect(values(page)).to_have_text(["c", "aborted b", "a"])


def test_topic_with_ten_million_records_can_be_browsed_and_searched(page, large):
    page.goto(f"{large.url}/#topic?name=hay")
    expect(offsets(page).first).to_have_text("10,000,000")
    expect(offsets(page)).to_have_count(50)
    page.get_by_label("From").fill("5,000,123")
    expect(offsets(page).first).to_have_text("5,000,123")
    assert large.call("records/find", topic="hay", text="needle", quick=True)["searched"] < 1_000_000
    is_broken = True  # blocks the search after its first step, so that there is time to stop it
    page.route(
        "**/find", lambda way: way.abort() if is_broken and way.request.post_data_json.get("high") else way.continue_()
    )
    page.goto(f"{large.url}/#topic?name=hay&text=NEEDLE")
    expect(page.get_by_text(re.compile(r"Searched .* of 10 million"))).to_be_visible()
    press(page, "Stop search")
    expect(page.get_by_text("Nothing found so far")).to_be_visible()
    press(page, "Continue search")
    is_broken = False
    expect(values(page)).to_have_text(["needle"])
    page.unroute_all(behavior="ignoreErrors")


@pytest.mark.full
def test_ten_thousand_topics_are_paged_and_filtered(page, large):
    admin = AdminClient({"bootstrap.servers": large.bootstrap, "log_level": 0})
    for first in range(0, 10_000, 2000):
        topics = [NewTopic(f"many-{number:04}", 1) for number in range(first, first + 2000)]
        for made in admin.create_topics(topics, request_timeout=120).values():
            made.result()
    page.goto(f"{large.url}/#topics?match=many")
    expect(page.get_by_text("1 to 100 of 10,000")).to_be_visible()
    links = page.locator("tbody a")
    expect(links).to_have_count(100)
    press(page, "Next")
    expect(links.first).to_have_text("many-0100")
    page.get_by_label("Topic name").fill("9999")
    expect(links).to_have_text(["many-9999"])
    page.goto(f"{large.url}/#topic?name=Many_7421")
    expect(page.get_by_text("Did you mean many-7421")).to_be_visible()


def test_topic_views_show_live_traffic(page, busy):
    page.goto(f"{busy.url}/#topics?sort=rate")
    expect(page.locator("tbody tr")).to_contain_text([re.compile(r"clicks.*/s.*analytics"), re.compile("billing")])
    page.goto(f"{busy.url}/#topic?name=order")
    expect(page.locator(".sentences")).to_contain_text("mailer")
    page.locator(".empty").get_by_role("link", name="orders").click()
    expect(page.get_by_text("produced by shop")).to_be_visible()
    expect(values(page).first).not_to_have_text(values(page).first.inner_text())
    page.get_by_text("Partitions and configs").click()
    expect(page.get_by_role("table", name="Partitions").locator("tbody tr")).to_have_count(3)
    page.goto(f"{busy.url}/#topic?name=orders&key=c-1&at=start")
    expect(values(page).first).to_contain_text('{"id": 1, "customer": "c-1"')
    offsets(page).first.press("Enter")
    expect(page.get_by_text("past this offset: billing")).to_be_visible()
    page.set_viewport_size({"width": 375, "height": 700})
    assert page.evaluate("document.documentElement.scrollWidth") <= 375


def test_what_is_shown_can_be_pasted_into_the_search(page, quiet, topic):
    for number, name in enumerate(("Ann", 'Jörg "AT&T"')):
        value = json.dumps({"name": name}).replace("&", r"\u0026")
        quiet.call("records/produce", topic=topic, key=f'{{"id":{number}}}', value=value)
    page.goto(f"{quiet.url}/#topic?name={topic}")
    expect(values(page)).to_have_text([r'{"name": "Jörg \"AT&T\""}', '{"name": "Ann"}'])
    timestamp, _, _, key, value, _ = page.locator(".records tbody tr").first.get_by_role("cell").all_text_contents()
    for name, text in ("text", value), ("key", key), ("at", timestamp):
        page.locator(f"[name={name}]").fill(text)
        expect(offsets(page)).to_have_text(["1"])
        page.locator(f"[name={name}]").fill("")
        expect(offsets(page)).to_have_text(["1", "0"])


def test_the_address_keeps_the_turned_page(page, quiet, topic):
    lines(quiet, topic, range(52))
    page.goto(f"{quiet.url}/#topic?name={topic}")
    expect(offsets(page)).to_have_count(50)
    press(page, "Older")
    expect(offsets(page)).to_have_text(["1", "0"])
    page.reload()
    expect(offsets(page)).to_have_text(["1", "0"])
    page.get_by_label("Contains text").fill("n51")
    expect(offsets(page)).to_have_text(["51"])
    assert "older" not in page.url
    press(page, "Live")
    press(page, "Newer")
    expect(page.get_by_text("No newer records match.")).to_be_visible()
