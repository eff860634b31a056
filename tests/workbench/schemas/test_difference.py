import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF
from pykbroker.workbench.schemas.difference import ADDED, MAX_MATCHED_LINES, REMOVED, SAME, difference, lines_of


def record(*names: str) -> list[str]:
    fields = [{"name": name, "type": "int"} for name in names]
    return lines_of(AVRO, json.dumps({"type": "record", "name": "R", "fields": fields}))


def test_an_added_field_is_one_line() -> None:
    changes = [line for line in difference(record("a"), record("a", "b")) if line.sign != SAME]
    assert changes == [(ADDED, '    {"name": "b", "type": "int"}')]


def test_the_layout_keeps_digits_and_text_that_is_not_json() -> None:
    assert lines_of(JSON, '{"maximum":1.10,"enum":[],"title":"é"}') == ['{"maximum": 1.10, "enum": [], "title": "é"}']
    assert lines_of(PROTOBUF, "message A {\n}\n") == ["message A {", "}"]
    assert lines_of(AVRO, "[" * 100_000) == ["[" * 100_000]


def test_a_very_large_change_is_shown_as_a_replacement() -> None:
    old = [str(number) for number in range(MAX_MATCHED_LINES + 1)]
    assert [line.sign for line in difference(old, old[::-1])] == [REMOVED] * len(old) + [ADDED] * len(old)


@pytest.mark.slow
@given(st.lists(st.sampled_from("abc")), st.lists(st.sampled_from("abc")))
def test_a_difference_contains_both_versions(old: list[str], new: list[str]) -> None:
    lines = difference(old, new)
    assert [text for sign, text in lines if sign != ADDED] == old
    assert [text for sign, text in lines if sign != REMOVED] == new
