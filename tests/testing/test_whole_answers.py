"""The kit raises instead of returning a part, and what clear() has removed stays away."""

import pytest

from pykbroker.protocol.messages import offset_commit as commits
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin import shaken_waits
from tests.support.http_broker import HttpPort
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
KINDS = {"one": {}, "cluster": {"brokers": 3}, "process": {"process": True}}
each_kind = pytest.mark.parametrize("kind", KINDS)


@pytest.fixture(autouse=True)
def short_elections(monkeypatch):
    monkeypatch.setattr(shaken_waits, "ELECTION_SECONDS", 0.2)


def test_records_raises_while_a_partition_has_no_leader():
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("t", partitions=2)
        records = [kafka.produce("t", "x", partition=number) for number in (0, 1)]
        kafka.stop(kafka.leader("t", 1))
        with pytest.raises(LookupError, match="partition 1 of t has no leader"):
            kafka.records("t")
        for where in (None, bool):
            with pytest.raises(TimeoutError, match="partition 1 of t has no leader"):
                kafka.wait_for_records("t", where=where, timeout=0)
        assert kafka.records("t", 0) == records[:1]
        kafka.start()
        assert kafka.records("t") == records


@each_kind
def test_committed_raises_while_the_group_has_no_coordinator(kind):
    with KafkaBroker(topics={"t": 1}, **KINDS[kind]) as kafka:
        assert kafka.committed("g", "t") == {}
        with RawClient(kafka.bootstrap_servers.split(",")[0]) as client:
            eventually(lambda: not client.ask(FindCoordinatorRequest(key="g"), 3).error_code)
            found = client.ask(FindCoordinatorRequest(key="g"), 3)
        topics = [commits.OffsetCommitRequestTopic("t", partitions=[commits.OffsetCommitRequestPartition(0, 7)])]
        with RawClient(f"{found.host}:{found.port}") as client:
            request = commits.OffsetCommitRequest("g", -1, "", topics=topics)
            eventually(lambda: not client.ask(request, 5).topics[0].partitions[0].error_code)
        kafka.stop()
        with pytest.raises(LookupError, match="group 'g' has no coordinator"):
            kafka.committed("g", "t")
        kafka.start()
        assert kafka.committed("g", "t") == {0: 7}


@each_kind
def test_the_waits_name_a_stopped_broker(kind):
    with KafkaBroker(**KINDS[kind]) as kafka:
        kafka.stop()
        with pytest.raises(TimeoutError, match="group g: no running broker has it, broker 1 does not run"):
            kafka.wait_until_consumed("g", timeout=0)
        with pytest.raises(LookupError, match="broker 1 does not run"):
            kafka.wait_until_quiet(0)
        kafka.start()
        kafka.wait_until_quiet(0)


@each_kind
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_cleared_records_and_subjects_do_not_return(kind, end):
    with KafkaBroker(**KINDS[kind]) as kafka:
        kafka.create_topic("t", partitions=3, replicas=KINDS[kind].get("brokers", 1))
        kafka.register_schema("s", '"int"')
        for number in range(3):
            kafka.produce("t", "old", partition=number)
        getattr(kafka, end)()
        with pytest.raises(LookupError, match=r"is stopped.*call start\(\) first"):
            kafka.clear()
        kafka.start()
        assert len(kafka.records("t")) == 3
        kafka.clear()
        getattr(kafka, end)()
        kafka.start()
        assert kafka.records("t") == []
        assert get(kafka, "/subjects") == []
        assert kafka.register_schema("s", '"string"') == 2


def test_clear_lifts_a_full_disk_that_has_stopped_the_broker():
    with KafkaBroker(topics={"t": 1}) as kafka:
        kafka.produce("t", "old")
        kafka.full_disk()
        with pytest.raises(Exception, match="KAFKA_STORAGE_ERROR"):
            kafka.produce("t", "rejected")
        kafka.clear()
        assert kafka.records("t") == []


def test_a_full_disk_that_the_kits_own_write_has_met_is_reported_until_and_after_it_is_lifted(caplog):
    with KafkaBroker(topics={"t": 1}) as kafka:
        fault = kafka.full_disk()
        with pytest.raises(Exception, match="KAFKA_STORAGE_ERROR"):
            kafka.produce("t", "rejected")
        event = kafka.wait_for_event("full_disk")
        with pytest.raises(Exception, match="lift that fault"):
            kafka.start()
        fault.lift()
        assert [(each.text, each.resolved) for each in kafka.events()] == [(event.text, True)]
        kafka.produce("t", "accepted")
    assert "free some space" not in caplog.text


def test_the_report_has_the_full_disk_that_has_stopped_the_broker():
    with KafkaBroker(topics={"t": 1}) as kafka:
        kafka.full_disk()
        with pytest.raises(Exception, match="KAFKA_STORAGE_ERROR"):
            kafka.produce("t", "rejected")
        eventually(lambda: "why: The disk of" in (report := kafka.report()) and "broker 1 does not run" in report)


def get(kafka, path):
    status, body = HttpPort(kafka.schema_registry_url).ask(path, method="GET")
    assert status == 200, body
    return body


def test_schema_ids_keep_their_meaning_after_clear():
    outer = {"type": "record", "name": "Outer", "fields": [{"name": "inner", "type": "Inner"}]}
    written = []
    with KafkaBroker() as kafka:
        for kind, value in (("int", 1), ("string", "a"), ("boolean", True)):
            kafka.register_schema("inner", {"type": "record", "name": "Inner", "fields": [{"name": "x", "type": kind}]})
            number = kafka.register_schema(
                "outer", outer, references=[{"name": "Inner", "subject": "inner", "version": 1}]
            )
            latest = get(kafka, "/subjects/outer/versions/latest")
            assert (latest["version"], latest["id"]) == (1, number)
            datum = {"inner": {"x": value}}
            written.append((kafka.produce("t", datum, schema="outer").value, datum, latest["guid"]))
            HttpPort(kafka.schema_registry_url).ask("/config", {"compatibility": "NONE"}, method="PUT")
            assert get(kafka, "/config")["compatibilityLevel"] == "NONE"
            kafka.clear()
            assert get(kafka, "/subjects") == get(kafka, "/schemas") == []
            assert get(kafka, "/config")["compatibilityLevel"] == "BACKWARD"
        for data, datum, guid in written:
            assert kafka.produce("t", data).decoded == datum
            assert "Outer" in get(kafka, f"/schemas/guids/{guid}")["schema"]
