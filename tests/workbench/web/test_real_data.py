"""The kit's operations that delete or move data, called over HTTP."""

import re

import pytest

from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord
from tests.support import http_broker
from tests.support.http_broker import served

pytestmark = pytest.mark.slow


def test_persistent_data_rejects_advance_clock_and_logs_what_clear_deletes(tmp_path, monkeypatch):
    monkeypatch.setattr(http_broker, "COMMAND", [word for word in http_broker.COMMAND if word != "--ephemeral"])
    with (tmp_path / "log").open("w") as log, served("--data-dir", str(tmp_path / "data"), stderr=log) as api:
        for topic in ("a", "a", "b"):
            api.call("produce", topic=topic, value="a")
        status, error = api.ask("/api/advance_clock", {"seconds": 30 * 86_400})
        assert (status, "--ephemeral" in error["message"]) == (400, True)
        kit = api.call("kits")["id"]
        api.call(f"kits/{kit}/produce", topic="a", value="a")
        api.call(f"kits/{kit}/advance_clock", seconds=30 * 86_400)
        assert api.call(f"kits/{kit}/records", topic="a") == []
        assert len(api.call("records", topic="a")) == 2
        api.call("clear")
    assert re.search(r"WARN.*clear.* deleted 2 records of a; 1 record of b\.", (tmp_path / "log").read_text())


def test_ephemeral_data_is_deleted_without_a_warning(tmp_path):
    with (tmp_path / "log").open("w") as log, served(stderr=log) as api:
        api.call("produce", topic="a", value="a")
        api.call("advance_clock", seconds=30 * 86_400)
        assert api.call("records", topic="a") == []
        api.call("produce", topic="a", value="a")
        api.call("clear")
    assert "persistent data" not in (tmp_path / "log").read_text()


def test_a_topic_is_loaded_saved_and_deleted(tmp_path):
    record = {"value": "a" * 2_600_000, "headers": [[{"base64": "/w=="}, "1"]]}
    with (tmp_path / "log").open("w") as log, served(stderr=log) as api:
        assert api.ask("/api/load", {"topic": "t", "records": [], "settings": {"retention.mss": 1}})[0] == 422
        assert api.call("load", topic="t", records=[record], settings={"message.format.version": "3.0"}) == 1
        text = api.call("save", topic="t")
        assert api.call("records/save", topic="t")["lines"] == text
        assert api.call("records/find", topic="t", cut=100)["records"][0]["headers"][0][0] == "\ufffd"
        api.call("delete_topic", topic="t")
        assert api.call("topics") == []
    [loaded] = saved_topic.stream(text.splitlines(keepends=True))[1]
    assert (len(loaded.value), loaded.headers) == (2_600_000, [(b"\xff", b"1")])
    assert "Left out the config message.format.version of t" in (tmp_path / "log").read_text()


def test_uploaded_saved_topic_round_trips_on_a_multi_process_cluster():
    record = NewRecord(b"a" * 2_600_000, None, [(b"\xff", b"1")], 0, 5)
    cut = saved_topic.head_line("t", 1, {"retention.ms": "-1"}) + saved_topic.record_line(record)
    with served("--brokers", "2") as api:
        api.call("topics/create", name="t", partitions=1, replicas=1, configs={"retention.ms": -1})
        status, error = api.ask("/api/records/produce_file", {"topic": "t", "name": "a", "content": cut})
        assert (status, "the file is incomplete" in error["message"]) == (400, True)
        assert api.call("records/produce_file", topic="t", name="a", content=cut + saved_topic.END_LINE) == 1
        assert api.call("records/save", topic="t")["lines"] == cut + saved_topic.END_LINE
