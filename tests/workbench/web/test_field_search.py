"""The brokers filter records without a schema while they scan. A search still finds what the filter alone finds."""

from itertools import count

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pykbroker.workbench.admin.records import decoded, scanner, search, write
from pykbroker.workbench.admin.records.search import MAX_STEP_WORK, Search
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.record import NewRecord
from tests.support import filter_inputs

pytestmark = pytest.mark.slow
_TOPICS = (f"t{number}" for number in count())


def topic_with(kafka, records):
    """Creates a topic with three partitions. The timestamp of each record is its index."""
    topic = next(_TOPICS)
    kafka.create_topic(topic, partitions=3)
    rows = [NewRecord(value, key, headers, n % 3, n) for n, (key, value, headers) in enumerate(records)]
    kafka._call(write.fill, topic, rows)
    return topic


def steps_of(kafka, question, where):
    steps = []
    while not steps or steps[-1].left:
        steps.append(step := kafka._call(decoded.filtered_step, question, where, decoded.Given()))
        assert len(step.records) <= question.limit
        assert step.searched or not step.left
        question = question._replace(low=step.high) if question.oldest_first else question._replace(high=step.low)
    return steps


def timestamps(steps):
    return [record.timestamp for step in steps for record in step.records]


@settings(max_examples=40, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    st.lists(filter_inputs.records, min_size=1, max_size=20),
    st.lists(filter_inputs.filters, min_size=4, max_size=4),
    st.builds(
        dict,
        text=st.sampled_from(["", "", "7"]),
        oldest_first=st.booleans(),
        limit=st.sampled_from([1, 3, 50]),
        cut=st.sampled_from([2, 4000]),
        work=st.sampled_from([1, MAX_STEP_WORK]),
    ),
)
def test_filtering_in_the_brokers_changes_no_result(kafka, monkeypatch, records, filters, options):
    monkeypatch.setattr(scanner, "_RUN_RECORDS", 2)
    monkeypatch.setattr(scanner, "_MAX_RECORDS_AFTER_MATCH", 1)
    question = Search(topic_with(kafka, records), **options)

    def outcome(where):
        steps = steps_of(kafka, question, where)
        found = [record for step in steps for record in step.records]
        resolved = {doubt for step in steps for doubt in step.resolved if doubt.startswith("field")}
        is_ordered = question.work == MAX_STEP_WORK
        return found if is_ordered else sorted(found), resolved, sum(step.searched for step in steps)

    for where in filters:
        with monkeypatch.context() as patch:
            patch.setattr(FieldFilter, "reads_any", lambda *_: True)  # as for a declared type
            expected = outcome(where)
        assert outcome(where) == expected


@pytest.mark.parametrize(
    ("where", "notice"),
    [
        ("N = 1", "No record has the field N. Did you mean n?"),
        ("s = A", "s holds a, not A. Case and spaces count."),
        ("s > 1", "s holds text that is not a number, which cannot be compared with 1."),
    ],
)
def test_notices_cover_the_records_that_a_broker_has_left_out(kafka, where, notice):
    topic = topic_with(kafka, [(None, b'{"n": 1, "s": "a"}', [])])
    [step] = steps_of(kafka, Search(topic), where)
    assert (step.records, [text for text, _ in step.notices]) == ([], [notice])


def test_a_step_with_the_compared_kind_resolves_the_notice_of_another_step(kafka):
    topic = topic_with(kafka, [(None, value, []) for value in (b'{"t": "Up"}', b'{"t": 1776}')])
    steps = steps_of(kafka, Search(topic, work=1), "t = Avatar")
    [(_, doubt)] = [notice for step in steps for notice in step.notices]
    assert any(doubt in step.resolved for step in steps)


def test_only_matching_records_leave_the_scanner(kafka, monkeypatch):
    topic = topic_with(kafka, [(None, b'{"n": %d}' % n, []) for n in range(600)])
    converted, convert = [], search.found_record
    monkeypatch.setattr(search, "found_record", lambda *given: converted.append(given) or convert(*given))
    assert timestamps(steps_of(kafka, Search(topic), "n > 300 and n < 304")) == [303, 302, 301]
    assert len(converted) == 3


def test_a_step_fills_its_limit_although_records_with_a_schema_do_not_match(kafka):
    records = [(None, b'{"n": 1}' if n < 3 else b"\0\0\0\0\x63", []) for n in range(30)]
    assert timestamps(steps_of(kafka, Search(topic_with(kafka, records), limit=3), "n = 1")[:1]) == [2, 1, 0]
