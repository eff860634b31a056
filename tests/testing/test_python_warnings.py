"""The kit has a fixed set of Python warnings. No new notice is one, because `-W error` would fail old tests."""

import ast
from collections import Counter

import pytest

from pykbroker.serde import file_records, saved_topic, schema_file
from pykbroker.serde.field_filter import FieldFilter
from pykbroker.serde.filtering.notice import Notice
from pykbroker.testing import notices
from pykbroker.testing.api.filling import WARNING_KINDS
from pykbroker.testing.python_warnings import OF_DUMPS, OF_FILTERS, OF_SCHEMAS
from tests.support.brokers import ROOT

pytestmark = pytest.mark.filterwarnings("error")
ADVICE = "use notices.show() instead: a new Python warning fails users' tests under -W error"
DAY, TIME = {"type": "int", "logicalType": "date"}, {"type": "long", "logicalType": "timestamp-millis"}


def fill(kafka, tmp_path, text, kind=None, **options):
    if kind:
        fields = [{"name": name, "type": kind} for name in "ab"]
        kafka.register_schema("t-value", {"type": "record", "name": "Row", "fields": fields})
    (file := tmp_path / "a.csv").write_text(text)
    return kafka.fill("t", file, schema=kind and "t-value", **options)


@pytest.mark.parametrize(
    ("text", "options", "notice"),
    [
        ("region,<18,>65\nnorth,1,2", {}, "'<18' looks like data"),
        ("id,Sales 2026\nanna,bob", {}, "it has a date"),
        ("name,Unit Price\nanna,tea\nBob,Coffee", {}, "looks like names"),
        ("name,score\nanna,absent\nbob,5\ncarl,", {}, "looks like names"),
        ("a,b\n03/31/2026,02.03.2026", {"kind": DAY}, "because another column has"),
        ("a,b\n2026-01-05 14:00 CET,2026-07-05 14:00 CEST", {"kind": TIME, "time_zone": "+01:00"}, "both CET and CEST"),
    ],
)
def test_a_file_that_once_loaded_silently_gets_a_notice_in_the_log(kafka, tmp_path, caplog, text, options, notice):
    assert fill(kafka, tmp_path, text, **options) == text.count("\n")
    assert [record.levelname for record in caplog.records if notice in record.getMessage()] == ["WARNING"]


@pytest.mark.parametrize(
    "text",
    [
        "region,18\nnorth,1",
        "# a,b\n1,2",
        "Sales,March 2026\nanna,bob",
        "a,<18\n\nanna,bob\ncarl,dora",
        "a,<18\nname,unit\nanna,5",
    ],
)
def test_a_released_warning_stays_one(kafka, tmp_path, text):
    with pytest.warns(UserWarning, match="line 1 is used as the header"):
        fill(kafka, tmp_path, text)


def test_a_new_kind_of_notice_is_logged(kafka, tmp_path, monkeypatch, caplog):
    def records_of(file, suffix, key, options, **_):
        options.warn("new kind", "a later notice")
        return []

    monkeypatch.setattr(file_records, "records_of", records_of)
    fill(kafka, tmp_path, "a\n1")
    assert "a.csv: a later notice" in caplog.text


@pytest.fixture
def summary(monkeypatch):
    """Returns the lines for pytest's summary, and keeps them out of this suite's."""
    monkeypatch.setattr(notices, "_LINES", lines := [])
    return lines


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
    monkeypatch.setattr(saved_topic, "read", lambda path, topic, warn: warn(notice) or read(path, topic, warn))
    kafka.save("t", tmp_path / "t.kafka")
    kafka.load(tmp_path / "t.kafka")


def plant_in_schema(kafka, monkeypatch, tmp_path, notice):
    monkeypatch.setattr(schema_file, "_text", lambda text, warn: warn(notice) or text)
    kafka.register_schema("s", '"long"')


@pytest.mark.parametrize(
    ("plant", "released"), [(plant_in_filter, OF_FILTERS), (plant_in_dump, OF_DUMPS), (plant_in_schema, OF_SCHEMAS)]
)
def test_only_a_released_notice_is_a_warning(kafka, tmp_path, summary, plant, released):
    kafka.produce("t", {"a": 1})
    with pytest.MonkeyPatch.context() as patch:
        plant(kafka, patch, tmp_path, "a later notice")
    with pytest.MonkeyPatch.context() as patch, pytest.warns(UserWarning, match=released[0]) as caught:
        plant(kafka, patch, tmp_path, released[0])
    assert [warning.filename for warning in caught] == [__file__]
    assert [line.rpartition(": ")[2] for line in summary] == ["a later notice"]


def test_no_kind_of_warning_is_added():
    assert [len(kinds) for kinds in (WARNING_KINDS, OF_FILTERS, OF_DUMPS, OF_SCHEMAS)] == [32, 19, 15, 4], ADVICE


def test_no_released_warning_has_lost_its_phrase():
    files = [*ROOT.glob("pykbroker/serde/**/*.py"), ROOT / "pykbroker/testing/api/schemas.py"]
    source = "".join(file.read_text("utf-8") for file in files)
    assert [phrase for phrase in OF_FILTERS + OF_DUMPS + OF_SCHEMAS if phrase not in source] == []


@pytest.mark.slow
def test_no_other_code_issues_a_warning():
    def is_warning(node):
        if isinstance(node, ast.ImportFrom):
            return node.module == "warnings"
        return isinstance(node, ast.Attribute) and (
            node.attr in ("issue_config_time_warning", "warn_explicit")
            or (node.attr == "warn" and ast.unparse(node.value).endswith(("warnings", "item", "node")))
        )

    places = Counter()
    for file in (ROOT / "pykbroker").rglob("*.py"):
        if "warn" in (text := file.read_text(encoding="utf-8")):
            places.update(file.name for node in ast.walk(ast.parse(text)) if is_warning(node))
    released = {"filling.py": 1, "inspection.py": 2, "python_warnings.py": 1, "containers.py": 1}
    assert places == released | {"saved_topic.py": 1}, ADVICE
