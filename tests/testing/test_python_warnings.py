"""The kit has a fixed set of Python warnings. New notices go to the log, because `-W error` would fail old tests."""

import ast
from collections import Counter

import pytest

from pykbroker.serde import file_records
from pykbroker.testing.api.filling import WARNING_KINDS
from tests.support.brokers import ROOT

pytestmark = pytest.mark.filterwarnings("error")
ADVICE = "log the notice instead: a new Python warning fails users' tests under -W error"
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


def test_no_kind_of_warning_is_added():
    assert len(WARNING_KINDS) == 32, ADVICE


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
    released = {"filling.py": 1, "inspection.py": 3, "schemas.py": 1, "waits.py": 1, "containers.py": 1}
    assert places == released | {"saved_topic.py": 1}, ADVICE
