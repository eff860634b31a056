from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from tests.workbench.serde.test_decoding import FRAMED, lookup

VALUE = b"""{"customer": {"id": 7, "name": "Ann and Bob"}, "price": 10.10, "total": "12.50", "big": 9007199254740993,
"fine": 0.10000000000000000001, "paid": true, "one": 1, "note": null, "zip": "01234", "tags": ["a", 2], "a.b": 1,
"items": [{"n": 1}, {"n": 5}], "day": "2026-03-01", "huge": 1e99999999999999999999}"""
CASES = [  # a filter that matches, and a similar one that does not
    ("customer.id = 7", "customer.id != 7"),
    ("customer.id==7.0", 'customer.id = "8"'),
    ("price > 10", "price > 10.1"),
    ("price <= 10.1", "price < 1e1"),
    ("total = 12.5", "total >= 100"),
    ("big = 9007199254740993", "big = 9007199254740992"),
    ("fine > 0.1", "fine = 0.1"),
    ("paid = true", "paid = 1"),
    ("one = 1", "one = true"),
    ("note = null", "note < 1"),
    ("missing.deep = null", "missing > 0"),
    ("zip = 01234", "zip = 1234"),
    ('customer.name = "Ann and Bob" AND one = 1', "customer.name = 'Ann and Bob' and one = 2"),
    ("customer.name contains Bob", "customer.name contains bob"),
    ("tags contains 2", "tags contains b"),
    ("customer contains id", "one contains 1"),
    ("items[1].n = 5 and items[-2].n = 1", "items[2].n = 5"),
    ("items[*].n > 4", "items[*].n > 5"),
    ('["a.b"] = 1 and "a.b" = 1', "a.b = 1"),
    ("day >= 2026-02-28", "day > 2026-03-01"),
    ("$key = k1 and $value.one = 1", "$key.id != 1"),
    ("huge != 1", "huge = 1"),
]


@pytest.mark.parametrize(("matching", "other"), CASES)
def test_filter_matches_only_if_its_conditions_hold(matching, other):
    assert FieldFilter(matching).matches(b"k1", VALUE, [], lookup)
    assert not FieldFilter(other).matches(b"k1", VALUE, [], lookup)


@pytest.mark.parametrize("name", ["avro", "json", "protobuf"])
def test_values_with_a_schema_are_decoded(name):
    assert FieldFilter("id = 7").matches(None, FRAMED[name][0], [], lookup)


@pytest.mark.parametrize("value", [None, b"text", b"\xff", b"\0\0\0\0\x63abc"])
def test_a_value_without_fields_does_not_match(value):
    assert not FieldFilter("id != 7").matches(None, value, [], lookup)


@pytest.mark.parametrize(
    ("value", "fault"),
    [
        (b'{"id": 7, "price": NaN}', "has NaN"),
        (b"[1, -Infinity]", "has -Infinity"),
        (b"{'id': 7}", "has a syntax error at character 2"),
        (b'{"id": 7, "name": "Jos\xe9"}', "is not UTF-8"),
        (b"[INFO] started", None),
    ],
)
def test_a_value_that_is_almost_json_is_reported(value, fault):
    own, merged = FieldFilter("id = 7"), FieldFilter("id = 7")
    assert [own.matches(None, data, [], lookup) for data in (b'{"id": 7}', value)] == [True, False]
    merged.merge(own.findings())
    for notices in own.notices(), merged.notices():
        assert [fault in notice.text for notice in notices] == ([True] if fault else [])


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("", "at its end: expected a field"),
        ("price", "at its end: expected one of ="),
        ("price in (1, 2)", "expected one of =.* `in` is not supported"),
        ("not id = 1", "at 'not id = 1': .* != 7. `not` is not supported"),
        ("a = 1 and NOT (b = 2)", "`NOT` is not supported"),
        ("not = ", "expected a number"),
        ("price >", "expected a number"),
        ("a = 1 or b = 2", "at 'or b = 2': expected `and`.* `or` is not supported"),
        ("a = 1 and", "expected a field"),
        ('a = "open', "a string in quotes"),
        (r'a = "\q"', "escapes"),
        ("a > null", "a number or a string after >"),
        ("a = 1e99999999999999999999", "exponent"),
        ("a[x] = 1", r"at '\[x\] = 1'"),
        (" and ".join(["a = 1"] * 21), "more than 20 conditions"),
        ("a" * 2001, "2,000 characters"),
    ],
    ids=range(16),
)
def test_a_syntax_error_says_where_and_what_is_expected(text, words):
    with pytest.raises(ValueError, match=words):
        FieldFilter(text)


@pytest.mark.slow
@given(st.lists(st.sampled_from([*"a.[]*0-'\"\\=<! ", "items", " and ", " contains ", "$key", "null", "1e9"])))
def test_any_text_parses_or_raises_value_error(parts):
    field_filter = None
    with suppress(ValueError):
        field_filter = FieldFilter("".join(parts))
    assert field_filter is None or field_filter.matches(b"k", VALUE, [], lookup) in (True, False)
