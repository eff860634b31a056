"""The rule by which records are counted, and the counting in a broker's logs."""

from random import Random

import pytest

from pykbroker.record.batch import unpack_header
from pykbroker.record.builder import SimpleRecord, build_batch
from pykbroker.record.control import end_transaction_batch
from pykbroker.workbench.state.counting import Tally, headers_of
from pykbroker.workbench.state.lag import Lag, unread
from pykbroker.workbench.state.model import Contents, Count, Group, Offsets, Partition, Topic
from pykbroker.workbench.state.progress import Progress

RECORD = SimpleRecord(None, b"x", (), 0)
PLAIN = unpack_header(build_batch([RECORD]))
TRANSACTIONAL = unpack_header(build_batch([RECORD], producer_id=1, is_transactional=True))
MARKER = unpack_header(
    end_transaction_batch(commit=True, timestamp=0, producer_id=1, producer_epoch=0, coordinator_epoch=0)
)


def random_log(random):
    """Returns the headers, the aborted transactions, the offsets of the committed records, and those of all."""
    headers, aborted, readable, written, open_by_producer, offset = [], [], [], [], {}, 0
    for step in range(43):
        producer = random.randrange(3) if step < 40 else step - 40
        offset += random.choice([0, 0, 0, 2])  # compaction has removed a batch
        if producer in open_by_producer and (step >= 40 or random.random() < 0.5):
            first, records = open_by_producer.pop(producer)
            if random.random() < 0.5:
                aborted.append((producer, first, offset))
            else:
                readable += records
            headers.append(MARKER._replace(base_offset=offset, producer_id=producer))
        else:
            span, is_plain = random.randint(1, 4), step >= 40 or not producer
            kept = random.sample(range(offset, offset + span), random.choice([span, span, random.randint(0, span)]))
            (readable if is_plain else open_by_producer.setdefault(producer, (offset, []))[1]).extend(kept)
            written += kept
            header = PLAIN if is_plain else TRANSACTIONAL._replace(producer_id=producer)
            headers.append(header._replace(base_offset=offset, last_offset_delta=span - 1, record_count=len(kept)))
        offset = headers[-1].next_offset
    return headers, aborted, readable, written


def test_a_count_is_never_too_low_and_is_called_exact_only_if_it_is():
    for seed in range(60):
        random = Random(seed)
        headers, aborted, readable, written = random_log(random)
        start, end = random.randrange(10), headers[-1].next_offset
        tally = Tally(start)
        while tally.end < end:
            read = [header for header in headers if header.next_offset > tally.end][: random.randint(1, 20)]
            tally.take(read, [(producer, first) for producer, first, last in aborted if last >= tally.end])
            tally.drop_before(start := start + random.randrange(3))
            for offset in range(start, end + 1):
                count, true = tally.count(offset, end, end), sum(own >= offset for own in readable)
                assert count.records == true if count.is_exact else count.records >= true, (seed, offset)
            low, high = sorted(random.randint(start, end) for _ in range(2))
            for count, records in zip(tally.contents(low, end, high)[1:], (readable, written), strict=True):
                true = sum(low <= own < high for own in records)
                assert count.records == true if count.is_exact else count.records >= true, (seed, low, high)
        assert all(tally.count(header.base_offset, end, end).is_exact for header in headers if header[0] >= start)


def test_records_in_and_after_an_open_transaction_are_held_back():
    tally = Tally(0)
    tally.advance(4, 4)
    assert str(tally.count(0, 4, 9)) == "4 records (and up to 5 held back by an open transaction)"
    assert str(tally.count(0, 9, 9)) == "up to 9 records"


def test_headers_are_read_only_as_far_as_they_can_be_trusted():
    first, second = (bytes(build_batch([RECORD] * 3, base_offset=offset)) for offset in (0, 3))
    assert len(headers_of(first + second)) == 2
    assert len(headers_of(first + second[:-1])) == len(headers_of(first[:-1])) == 1
    assert len(headers_of(second + first)) == 1
    assert len(headers_of(first + second[:16] + b"\1" + second[17:])) == 1


@pytest.mark.parametrize(
    ("counts", "expected"),
    [
        ({}, Count(19, False)),
        ({0: Count(23)}, Count(19)),
        ({0: Count(12)}, Count(12, False)),
        ({4: Count(10)}, Count(10)),
        ({4: Count(10, True, 2)}, Count(12, False)),
    ],
)
def test_unread_records_are_exact_only_if_the_gaps_are_known(counts, expected):
    assert unread(4, Offsets(0, 24, 23, counts=counts)) == expected


@pytest.mark.parametrize(
    ("records", "reported", "expected"),
    [(20, 8, Count(8)), (10, 20, Count(10)), (10, 8, Count(8, False)), (10, 15, Count(10, False)), (10, 0, Count(0))],
)
def test_without_its_state_a_share_groups_lag_is_exact_only_if_no_gap_can_be_finished(records, reported, expected):
    progress = Progress(4, is_known=False)
    counted = dict.fromkeys(progress.unfinished, Contents(20, Count(records), Count(records)))
    assert progress.unread(counted, None, reported) == expected


def test_a_lag_that_was_not_counted_is_shown_as_an_upper_bound():
    topic = Topic("t", False, {0: Partition(1, [1], [1], Offsets(0, 24, 23))})
    assert str(Lag.of(Group("g", "classic", "Empty", [], [], {"t": {0: 4}}), {"t": topic})) == "up to 19 behind"
