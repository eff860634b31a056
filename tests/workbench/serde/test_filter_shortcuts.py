"""Each shortcut of the field filter gives the results and the notices of the general path."""

import json
from collections import OrderedDict

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.workbench.serde.data_types import NO_TYPES, TopicTypes, parse_type
from pykbroker.workbench.serde.decoding import decode
from pykbroker.workbench.serde.filtering import comparison, field_filter, plain
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from tests.support import filter_inputs
from tests.workbench.serde.test_decoding import lookup

LONG = parse_type("long")
TYPES = st.sampled_from([NO_TYPES, NO_TYPES, NO_TYPES, TopicTypes(key=LONG), TopicTypes(value=LONG)])
RECORDS = st.lists(filter_inputs.records, min_size=1, max_size=6)


def without_plain_dicts(value):
    """Returns objects as a subclass of dict, for which Path takes no shortcut."""
    if isinstance(value, dict):
        return OrderedDict({name: without_plain_dicts(item) for name, item in value.items()})
    return list(map(without_plain_dicts, value)) if isinstance(value, list) else value


def matches_without_shortcuts(where, key, value, headers, types):
    def decoded(is_key):
        data, declared = key if is_key else value, types.of(is_key=is_key)
        result = decode(data, headers, lookup, is_key=is_key, is_typed=True, declared=declared)
        return result if result.has_schema else result._replace(value=without_plain_dicts(result.value))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(comparison, "_EXACT_NUMBERS", ())
        return where.accepts(key, value, headers, decoded)


@pytest.mark.slow
@settings(max_examples=150)
@given(st.lists(filter_inputs.filters, min_size=8, max_size=8), RECORDS, TYPES)
def test_shortcuts_change_no_match_and_no_notice(texts, records, types):
    for text in texts:
        fast, general = FieldFilter(text), FieldFilter(text)
        for record in records:
            assert fast.matches(*record, lookup, types) == matches_without_shortcuts(general, *record, types)
            assert (fast.notices(), fast.resolved()) == (general.notices(), general.resolved())
        assert fast.examined == general.examined


@pytest.mark.slow
@given(filter_inputs.filters, RECORDS, st.integers(0, 6))
def test_merged_findings_give_the_notices_of_one_filter(text, records, split):
    text = text.partition(" and ")[0]  # a later condition sees some records only while it has a doubt
    whole, merged = FieldFilter(text), FieldFilter(text)
    for share in (records[:split], records[split:]):
        part = FieldFilter(text)
        for record in share:
            assert part.matches_plain(*record) == whole.matches_plain(*record)
        merged.merge(part.findings())

    def summary(where):
        """Leaves out the text of a doubt about the literal, which may quote any of the records."""
        return [doubt if doubt == "literal-0" else text for text, doubt in where.notices()], where.resolved()

    assert summary(merged) == summary(whole)


def test_ordinary_json_does_not_use_the_general_decoder(monkeypatch):
    monkeypatch.delattr(field_filter, "decode")
    monkeypatch.delattr(plain, "without_schema")
    value = b'{"a": {"b": 1.10}}\n'
    assert FieldFilter("a.b = 1.1").matches((7).to_bytes(8), value, [("h", b"x")], lookup, TopicTypes(key=LONG))


@pytest.mark.slow
@settings(max_examples=300)
@given(filter_inputs.valid_scalars, st.data())
def test_a_quoted_value_equals_only_the_same_text(stored, data):
    own = json.loads(stored) if stored.startswith('"') else None
    text = data.draw(st.sampled_from([own or stored[:50], "7", "007", "7.0", "0", "true", "null", "2026", "2026-03"]))
    for field, template in ("a", '{"a":%s}'), ("a[*]", '{"a":[%s]}'):
        record = None, (template % stored).encode(), []
        for operator, expected in ("=", own == text), ("!=", own != text):
            where = FieldFilter(f"{field} {operator} {json.dumps(text)}")
            assert where.matches(*record, lookup) == matches_without_shortcuts(where, *record, NO_TYPES) == expected
