"""`pykbroker demo` as a process: its commands, its puzzles in a browser, and its cleanup."""

import os
import re
import select
import socket
import sys
from contextlib import contextmanager
from subprocess import PIPE, STDOUT, Popen, run

import pytest
from playwright.sync_api import expect

from tests.support.waiting import eventually

pytestmark = [pytest.mark.full, pytest.mark.own_broker]
COMMAND = [sys.executable, "-m", "pykbroker", "demo"]
RED = re.compile(r"\bbad\b")


class Demo:
    """Types commands into the demo's terminal and reads its output."""

    def __init__(self, process, keyboard):
        self.process, self.keyboard = process, keyboard
        self.greeting = self._until_prompt()
        self.url = re.search(r"Page +(\S+)", self.greeting)[1]

    def type(self, line):
        os.write(self.keyboard, f"{line}\n".encode())
        return self._until_prompt()

    def _until_prompt(self):
        shown = b""
        while not shown.endswith(b"demo> "):
            assert select.select([self.process.stdout], [], [], 100)[0], shown
            shown += (more := self.process.stdout.read(4096))
            assert more, shown
        assert not re.search(rb"Traceback|Error|ERROR|WARN|Gave up", shown), shown
        return shown.decode()


def environment(folder):
    """Returns an environment that keeps all files in `folder`, with broker variables that the demo must ignore."""
    own = dict.fromkeys(("TMPDIR", "XDG_DATA_HOME", "KAFKA_LOG_DIRS"), str(folder))
    foreign = {"KAFKA_MESSAGE_MAX_BYTES": "10", "CLUSTER_ID": "none", "PYKBROKER_HTTP_TOKEN": "secret"}
    return os.environ | own | foreign | {"PYKBROKER_RUNTIME_DIR": str(folder / "running")}


def leftovers(folder):
    return [one for one in folder.rglob("*") if one.name not in ("running", "members")]


@contextmanager
def running(folder):
    keyboard, terminal = os.openpty()
    with Popen(COMMAND, stdin=terminal, stdout=PIPE, stderr=STDOUT, bufsize=0, env=environment(folder)) as process:
        try:
            yield Demo(process, keyboard)
        finally:
            process.kill()
            os.close(keyboard)
            os.close(terminal)


@pytest.fixture(scope="module")
def demo(tmp_path_factory):
    with running(folder := tmp_path_factory.mktemp("demo")) as demo:
        yield demo
        os.write(demo.keyboard, b"quit\n")
        assert demo.process.wait(60) == 0
    assert not leftovers(folder)


def card(page, name):
    return page.locator("li.card").filter(has=page.get_by_role("link", name=name, exact=True))


def test_shipping_falls_behind_and_catches_up(page, demo):
    page.goto(demo.url)
    for name in ("shop", "orders", "billing", "inventory", "shipping"):
        expect(card(page, name)).not_to_have_class(RED)
    assert "shipping has stopped" in demo.type("stop shipping")
    expect(card(page, "shipping")).to_have_class(RED)
    assert re.search(r"is [1-9]\d* records? behind.*has caught up", demo.type("start shipping"), re.DOTALL)
    expect(card(page, "shipping")).not_to_have_class(RED)


def test_a_new_service_replays_all_orders(page, demo):
    written = int(re.search(r"wrote (\d+) to orders", demo.type("status").replace(",", ""))[1])
    answer = demo.type("replay").replace(",", "")
    assert int(re.search(r"caught up: (\d+) record", answer)[1]) >= written
    page.goto(re.search(r"http\S+", answer)[0])
    expect(page.get_by_role("link", name="analytics-1").first).to_be_visible()


def test_products_have_a_schema_and_are_found_by_their_enum(page, demo):
    page.goto(f"{demo.url}/#topic?name=products&text=food")
    expect(page.locator("td.records-key")).to_have_text(["honey", "tea"])
    expect(page.get_by_role("link", name="products-value")).to_be_visible()


def test_only_billing_deduplicates_an_order_that_is_sent_twice(demo):
    answer = demo.type("twice")
    assert "billing got it twice and acted once" in answer
    assert "inventory got it twice and acted twice" in answer


@pytest.mark.parametrize(
    ("number", "group", "diagnosis"),
    [
        (1, "newsletter", "began at the end of signups and skips 12 older records"),
        (2, "packing", "has 2 members for 1 partition of pickups"),
        (3, "refunds", "came too late for 12 records of returns-0: records are removed after 2 days"),
    ],
    ids=["1", "2", "3"],
)
def test_the_page_solves_a_puzzle(page, demo, number, group, diagnosis):
    page.goto(f"{demo.url}/#events")
    symptom = demo.type(f"puzzle {number}")
    assert "gets nothing" in symptom
    assert not re.search("offset|partition|retention", symptom)

    page.get_by_role("link", name="Now", exact=True).click()
    expect(card(page, group)).to_have_class(RED)
    card(page, group).get_by_role("link", name=group, exact=True).click()

    expect(page.get_by_role("heading", level=1)).to_have_text(group)
    expect(page.get_by_role("main")).to_contain_text(diagnosis)

    assert re.search(rf"Now {group}-1 has got [1-9]", demo.type(f"mend {number}"))
    page.go_back()
    expect(card(page, group)).not_to_have_class(RED)


def test_killed_broker_loses_no_order_and_causes_no_diagnosis(page, demo):
    answer = demo.type("kill broker")
    assert "had a copy of partition 0, and leads it" in answer
    assert "finds none missing" in answer
    assert "2 of 3 brokers run" in demo.type("status")
    assert "is down already" in demo.type("kill broker")
    assert "each has a full copy" in demo.type("start broker")
    page.goto(demo.url)
    for name in ("orders", "billing", "inventory", "shipping"):
        expect(card(page, name)).not_to_have_class(RED)
    events = page.request.get(f"{demo.url}/api/events").json()
    of_puzzles = "starts_at_end", "idle_member", "missed_records", "expired_on_arrival"
    assert [one for one in events if one["rule"] not in of_puzzles] == []
    assert "orders" not in [one["topic"] for one in events]


@pytest.mark.parametrize(
    ("line", "answer"),
    [
        ("  START   Billing. ", "billing is already running"),
        ("stpo shipping", "Did you mean `stop shipping`?"),
        ("stop", "There are shop, billing, inventory, shipping"),
        ("puzzle7", "`puzzle 3`"),
        ("kill broker 9", "`kill broker 3`"),
        ("mend 1", "nothing to fix"),
        ("code", "shop.py"),
        ("?", "`stop shipping`"),
    ],
)
def test_sloppy_or_wrong_input_gets_a_helpful_reply(demo, line, answer):
    assert answer in demo.type(line)


def test_utf_16_script_runs_and_an_unknown_command_sets_the_exit_code(tmp_path):
    script = "Send an order twice\r\n\r\ndance\r\n".encode("utf-16")
    done = run(COMMAND, input=script, capture_output=True, env=environment(tmp_path), timeout=120, check=False)
    assert (done.returncode, done.stderr, leftovers(tmp_path)) == (1, b"", [])
    assert b"clicks Buy twice" in done.stdout
    assert done.stdout.count(b"Unknown command") == 1


def test_killed_demo_leaves_no_files(tmp_path):
    with running(tmp_path) as demo:
        assert leftovers(tmp_path)
        demo.process.kill()
    # The supervisor removes the directory after all brokers have exited.
    eventually(lambda: not list(tmp_path.glob("pykbroker-*")))
    assert not leftovers(tmp_path)


def test_port_in_use_is_reported(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        done = run([*COMMAND, "--port", port], input=b"", capture_output=True, env=environment(tmp_path), check=False)
    [line] = done.stderr.decode().splitlines()
    assert (done.returncode, leftovers(tmp_path)) == (1, [])
    assert port in line
