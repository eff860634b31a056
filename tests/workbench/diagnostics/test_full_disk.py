"""The advice for a full disk frees space."""

import re
import shlex

import pytest

from pykbroker.cli.main import main
from pykbroker.events.disks import DiskFilling, DiskFull, StoredTopic
from pykbroker.workbench.diagnostics.rules.producers.full_disk import FullDisk
from tests.support import http_broker
from tests.support.waiting import eventually


def advised_commands(topic):
    largest = StoredTopic(topic, 1000, -1)
    events = DiskFull("data", largest), DiskFilling("data", 10, 1000, largest)
    texts = [list(FullDisk().on_event(event, None))[-1].text for event in events]
    return re.findall(r"`pykbroker ([^`]*)`", " ".join(texts))


@pytest.mark.slow
def test_the_advised_command_removes_the_files(tmp_path, monkeypatch):
    monkeypatch.setattr(http_broker, "COMMAND", [word for word in http_broker.COMMAND if word != "--ephemeral"])
    soon = "--set=log.initial.task.delay.ms=0", "--set=log.segment.delete.delay.ms=0"
    if_full, if_filling = advised_commands("orders")
    assert if_full == if_filling
    with http_broker.served(f"--data-dir={tmp_path}", "--topic=orders", *soon) as api:
        api.call("produce", topic="orders", value="x" * 1000)
        assert list(tmp_path.glob("orders-*"))
        assert main([*shlex.split(if_full), "--yes", "-b", api.bootstrap]) == 0
        eventually(lambda: not list(tmp_path.glob("orders-*")))


@pytest.mark.parametrize("topic", ["_schemas", "__consumer_offsets"])
def test_deleting_a_topic_of_the_broker_is_not_advised(topic):
    assert advised_commands(topic) == []


def test_a_full_disk_is_reported_with_the_largest_topic():
    *_, finding = FullDisk().on_event(DiskFull("data", StoredTopic("orders", 69, 604_800_000)), None)
    assert "is full; the largest topic, orders, takes 69 bytes and keeps records for 7 days" in finding.text
