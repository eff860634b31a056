"""The notices of a filter or a dump are no Python warnings, because `-W error` would fail correct tests."""

import pytest

from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.filtering.notice import Notice
from tests.support.kit_notices import captured_notices

pytestmark = pytest.mark.filterwarnings("error")


@pytest.fixture
def summary():
    with captured_notices() as lines:
        yield lines


def test_cut_json_beside_the_awaited_record_gets_one_notice(kafka, summary):
    kafka.produce("dead-letters", b'{"id": 1, "item": "te')
    record = kafka.produce("dead-letters", {"id": 2})
    for _ in range(2):
        assert kafka.wait_for_records("dead-letters", where="id = 2") == [record]
    [line] = summary
    assert "gets_one_notice: where='id = 2': Records that are not valid JSON" in line
    assert kafka.notices() == []


def plant_in_filter(kafka, monkeypatch, tmp_path, notice):
    monkeypatch.setattr(FieldFilter, "notices", lambda _: [Notice(notice)])
    kafka.wait_for_records("t", where="a = 1")


def plant_in_dump(kafka, monkeypatch, tmp_path, notice):
    read = saved_topic.read
    monkeypatch.setattr(saved_topic, "read", lambda *given, **named: given[2](notice) or read(*given, **named))
    kafka.save("t", tmp_path / "t.kafka")
    kafka.load(tmp_path / "t.kafka")


@pytest.mark.parametrize("plant", [plant_in_filter, plant_in_dump])
def test_a_notice_of_a_call_goes_to_the_summary(kafka, monkeypatch, tmp_path, summary, plant):
    kafka.produce("t", {"a": 1})
    plant(kafka, monkeypatch, tmp_path, "a notice")
    assert [line.rpartition(": ")[2] for line in summary] == ["a notice"]
