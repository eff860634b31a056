"""The page, the commands, `why` and the kit report the same lag, on one broker and in a cluster."""

import re
from contextlib import closing
from urllib.request import urlopen

import pytest
from confluent_kafka import Consumer, ShareConsumer

from compat_tests.cli.running import Commands
from compat_tests.lagging import EXPECTED, create_lagging_groups
from tests.support.http_broker import served
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker


@pytest.fixture(scope="module", params=[(), ("--brokers", "3")], ids=["one", "three"])
def api(request):
    with served(*request.param) as running:
        create_lagging_groups(running.bootstrap)
        # The last marker is written after abort_transaction() has returned.
        eventually(
            lambda: running.get("topics/describe", name="after-abort")["topic"]["records"], lambda actual: actual == 29
        )
        yield running


def in_text(text):
    behind, unknown = re.search(r"(\d+) behind", text), re.search(r"lag unknown in (\d+) partition", text)
    assert behind or "lag unknown" in text, text
    return behind and int(behind[1]), int(unknown[1]) if unknown else 0


def on_page(api, group):
    rows = api.get("groups", match=group)["groups"]
    return rows and (rows[0]["lag"], rows[0]["unknown_partitions"])


def detail(api, group):
    return api.get("groups/detail", name=group)


def in_why(api, group):
    return in_text(api.get("why", name=group)["about"][0])


def in_report(api, group):
    return in_text(re.search(rf"^group {group}: .*", api.call("report"), re.MULTILINE)[0])


@pytest.mark.parametrize("group", EXPECTED)
def test_every_front_end_reports_the_same_lag(api, capfd, group):
    # The page shows its latest sample.
    eventually(lambda: on_page(api, group), lambda lag: lag == EXPECTED[group])
    command = Commands(api.bootstrap, capfd).json(f"groups {group}")
    assert (command["lag"], command["unknown_partitions"]) == EXPECTED[group]
    assert in_why(api, group) == in_report(api, group) == EXPECTED[group]
    status, _ = api.ask("/api/wait_until_consumed", {"group": group, "timeout": 0})
    assert (status == 200) == (EXPECTED[group] == (0, 0))


def test_the_lag_of_a_group_without_any_commit_is_unknown_everywhere(api, capfd):
    settings = {"bootstrap.servers": api.bootstrap, "group.id": "new", "enable.auto.commit": False}
    with closing(Consumer(settings | {"auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe(["past-the-end"])
        assert consumer.poll(60).offset() == 0
        eventually(lambda: on_page(api, "new"), lambda actual: actual == (None, 1))
        cli = Commands(api.bootstrap, capfd)
        assert cli.json("groups new")["lag"] is None
        assert in_text(cli("groups new")) == in_why(api, "new") == in_report(api, "new") == (None, 0)


def test_a_share_group_has_the_same_lag_everywhere(api, capfd):
    with closing(ShareConsumer({"bootstrap.servers": api.bootstrap, "group.id": "sharing"})) as consumer:
        consumer.subscribe(["after-commit"])

        def has_joined():
            consumer.poll(0.1)
            return bool(on_page(api, "sharing") and detail(api, "sharing")["members"])

        eventually(has_joined)
    eventually(lambda: detail(api, "sharing")["members"], lambda actual: actual == [])
    api.call("groups/offsets", name="sharing", offsets={"after-commit": {"0": 4}})
    eventually(lambda: on_page(api, "sharing"), lambda actual: actual == (6, 0))
    assert Commands(api.bootstrap, capfd).json("groups sharing")["lag"] == 6
    assert in_why(api, "sharing") == in_report(api, "sharing") == (6, 0)


def test_metrics_keep_the_definition_of_kafka_exporter(api):
    with urlopen(f"{api.url}/metrics", timeout=60) as response:
        text = response.read().decode()
    lags = dict(re.findall(r'kafka_consumergroup_lag_sum\{consumergroup="([\w-]+)".*\} (-?\d+)', text))
    assert (lags["after-retention"], lags["after-commit"], lags["past-the-end"]) == ("90", "1", "-89")
