"""Parsing of mishap specs, trimming of batches, and the findings about duplicated, reordered and lost records."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.record.batch import crc_is_valid, parse_header
from pykbroker.record.builder import build_batch
from pykbroker.record.compression import Codec
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.shake.mishaps import NAMES
from pykbroker.workbench.shake.mishaps.delivery import first_record
from pykbroker.workbench.shake.mishaps.spec import Spec, address_of, is_addressed
from pykbroker.workbench.shake.mishaps.text import kind_of, parse
from pykbroker.workbench.shake.observation.evidence import Evidence, Stored
from pykbroker.workbench.shake.observation.findings import findings
from pykbroker.workbench.shake.observation.history import Delivery, History, Write

BILLS = TopicPartition("bills", 0)


@pytest.mark.parametrize("name", NAMES)
def test_each_mishap_has_a_reason_and_a_remedy(name):
    kind = kind_of(name)
    assert parse(name) == Spec(name)
    assert all(text.endswith(".") for text in (kind.WHY, kind.REMEDY))
    assert list(kind.plan(History())) == []


@pytest.mark.parametrize(
    ("typed", "text"),
    [
        (" evict-before-commit\tnth=01  group=mailer\n", "evict-before-commit group=mailer nth=1"),
        ('evict-before-commit group="my group"', "evict-before-commit group='my group'"),
        ("write-outage topic=#2 seconds=.50", "write-outage topic=#2 seconds=0.5"),
    ],
)
def test_a_mishap_spec_is_parsed_and_normalized(typed, text):
    assert parse(typed).text == text
    assert parse(text) == parse(typed)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "a mishap is a text such as"),
        (None, "a mishap is a text such as"),
        ("evict_before_commit", "did you mean 'evict-before-commit'"),
        ("flood", "use one of write-failed, "),
        ("small-fetches nth=2", "small-fetches has no option 'nth': it takes topic="),
        ("small-fetches topic = a", "topic has no value"),
        ("small-fetches topic=a topic=b", "given twice"),
        ("small-fetches topic='a", "a quote that is not closed"),
        ("small-fetches topic=#0", "is not a position"),
        ("write-rejected nth=0", "nth must be a whole number"),
        ("write-rejected nth=last", "nth must be a whole number"),
        ("write-outage seconds=3s", "seconds must be a number"),
        ("write-outage seconds=0", "seconds must be a number"),
    ],
)
def test_an_invalid_spec_is_rejected_with_the_cause(text, message):
    with pytest.raises(ValueError, match=message):
        parse(text)


@pytest.mark.parametrize(
    ("name", "address"),
    [
        ("orders.v2", "orders.v2"),
        ("decade", "decade"),
        ("t-3fa9c1", "#2"),
        ("t1703", "#2"),
        ("a b", "#2"),
        ("#1", "#2"),
    ],
)
def test_a_name_that_looks_generated_is_addressed_by_position(name, address):
    used = ["first", name]
    assert address_of(name, used, by_position=False) == address
    assert [is_addressed(address, each, used) for each in used] == [False, True]


def test_a_batch_is_cut_after_the_record_at_the_fetch_offset():
    rows = [(b"k", value, [("h", b"1")], 100 + number) for number, value in enumerate([b"a", b"b", b"c"])]
    producer = {"producer_id": 7, "producer_epoch": 1, "base_sequence": 10, "is_transactional": True}
    batch = bytes(build_batch(rows, base_offset=4, codec=Codec.GZIP, **producer))
    cut = first_record(batch, 5)
    header = parse_header(cut)
    assert list(iterate_records(cut)) == list(iterate_records(batch))[1:2]
    assert (header.next_offset, header.producer_id, header.is_transactional, crc_is_valid(cut)) == (6, 7, True, True)


def finding_texts(writes, stored, deliveries=()):
    """Returns the findings for a history. `writes` has (connection, value, error); `stored` has the log's values."""
    history = History(topics=["bills"], deliveries=list(deliveries))
    for connection, value, error in writes:
        data = bytes(build_batch([(None, value.encode(), [], 1)]))
        history.writes.append(Write(0, BILLS, connection, 1, 1, data, -1, False, error))
        history.written["bills"] += error is None
    records = [Record("bills", 0, offset, None, value.encode(), [], 1) for offset, value in enumerate(stored)]
    damage, unfinished = findings(Evidence(history, {"bills": Stored(1, records)}))
    return damage + unfinished


def test_equal_records_are_not_blamed_on_a_retry_without_a_failed_write():
    assert finding_texts([(0, "a", None)] * 2, "aa") == [
        "Offsets 0 and 1 of bills have the same key and value, written twice."
    ]


def test_reordering_is_reported_only_within_one_connection():
    assert finding_texts([(0, "a", "E"), (1, "b", None), (0, "a", None)], "ba") == []
    assert len(finding_texts([(0, "a", "E"), (0, "b", None), (0, "a", None)], "ba")) == 1


def test_a_record_that_was_accepted_and_deleted_is_not_lost():
    assert finding_texts([(0, "a", "E"), (0, "a", None)], "") == []
    assert finding_texts([(0, "a", "E")], "") == ["1 record for bills was rejected with E, and never written."]


def test_redelivery_is_reported_only_for_the_same_consumer():
    assert finding_texts([], "abcd", [Delivery(1, BILLS, connection, 0, 4, True) for connection in (0, 1)]) == []
    assert finding_texts([], "abcd", [Delivery(1, BILLS, 0, start, 4, True) for start in (0, 1)]) == [
        "Offsets 1 to 3 of bills were delivered twice to the same consumer."
    ]


def test_many_duplicates_are_summarized():
    values = "abcde" * 2
    assert finding_texts([(0, value, None) for value in values], values)[3:] == ["The same holds in 2 more cases."]
