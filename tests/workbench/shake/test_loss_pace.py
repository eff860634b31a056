"""Which input records the loss check hands out, and when."""

from math import inf

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.record.batch import iterate_batches
from pykbroker.record.builder import build_batch
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.shake.loss_check.pace import MAX_SINGLE_RECORDS, Pace

FIRST, SECOND = TopicPartition("orders", 0), TopicPartition("orders", 1)


def batch(start, count, **options):
    return bytes(build_batch([(None, b"tea", [], 1)] * count, base_offset=start, **options))


FIVE = batch(0, 5)


class Consumer:
    def __init__(self, **options):
        self.commits, self.written = {}, 0
        self.pace = Pace(2, lambda *key: self.commits.get(key, -1), lambda: self.written, **options)

    def fetch(self, offset, now, records=FIVE, *, partition=FIRST, group="g", aborted=()):
        part = self.pace.allowed([group], partition, offset, records, aborted, now)
        offsets = (each.offset for _, position in iterate_batches(part) for each in iterate_records(part, position))
        return [each for each in offsets if each >= offset]


@pytest.mark.parametrize(
    "records", [FIVE, batch(0, 5, codec=1), batch(0, 1) + batch(1, 4)], ids=["batch", "gzip", "two"]
)
def test_a_consumer_that_fetches_ahead_gets_the_next_record_after_a_shrinking_pause(records):
    consumer = Consumer()
    fetches = [(0, 0), (1, 1.9), (1, 2), (2, 2.9), (2, 3), (3, 3.5)]
    assert [consumer.fetch(offset, now, records) for offset, now in fetches] == [[0], [], [1], [], [2], [3]]
    assert consumer.pace.has_held_back


def test_a_write_and_a_commit_end_the_pause_and_do_not_shorten_the_next():
    consumer = Consumer()
    consumer.fetch(0, 0)
    consumer.commits["g", FIRST], consumer.written = 1, 1
    assert (consumer.fetch(1, 0), consumer.fetch(2, 1.9)) == ([1], [])


def test_a_commit_alone_does_not_end_the_pause_because_the_write_may_follow():
    consumer = Consumer()
    consumer.written = 7
    consumer.fetch(0, 0)
    consumer.commits["g", FIRST] = 1
    assert (consumer.fetch(1, 1.9), consumer.fetch(1, 2)) == ([], [1])


def test_records_without_output_shorten_only_the_pause_after_a_commit():
    consumer = Consumer()
    for offset, now in enumerate([0, 2, 3, 3.5]):
        consumer.commits["g", FIRST] = offset
        assert consumer.fetch(offset, now) == [offset]
    assert (consumer.fetch(4, 5.4), consumer.fetch(4, 5.5)) == ([], [4])


def test_partitions_share_a_pause_and_groups_do_not():
    consumer = Consumer()
    consumer.fetch(0, 0)
    assert (consumer.fetch(0, 0, partition=SECOND), consumer.fetch(0, 0, group="other")) == ([], [0])


def test_after_a_rejection_records_are_only_delivered_again():
    consumer = Consumer()
    consumer.fetch(0, 0)
    consumer.fetch(1, 2)
    consumer.pace.is_stopped, consumer.commits["g", FIRST] = True, 2
    assert [consumer.fetch(offset, 99) for offset in (2, 0, 1)] == [[], [0, 1], [1]]
    assert consumer.fetch(0, 99, partition=SECOND) == []


def test_aborted_records_need_no_turn():
    aborted = batch(0, 2, producer_id=7, producer_epoch=0, base_sequence=0, is_transactional=True)
    assert Consumer().fetch(0, 0, aborted + batch(2, 3), aborted=[(7, 0)]) == [0, 1, 2]


def test_a_large_batch_is_filled_with_whole_responses():
    consumer, records = Consumer(), batch(0, MAX_SINGLE_RECORDS + 3)
    sizes = [len(consumer.fetch(offset, offset * 2, records)) for offset in range(MAX_SINGLE_RECORDS + 1)]
    assert sizes == [1] * MAX_SINGLE_RECORDS + [2]


def test_the_last_record_waits_for_a_whole_pause():
    consumer, records = Consumer(), batch(0, 3)
    fetches = [(0, 0), (1, 2), (2, 3.9), (2, 4)]
    assert [consumer.fetch(offset, now, records) for offset, now in fetches] == [[0], [1], [], [2]]


def test_only_the_last_record_waits_for_a_longer_pause():
    consumer, records = Consumer(last_pause=7), batch(0, 3)
    assert [consumer.fetch(offset, now, records) for offset, now in [(0, 0), (1, 2), (2, 8.9)]] == [[0], [1], []]
    assert consumer.pace.busy_since == inf
    assert consumer.fetch(2, 9, records) == [2]
    assert consumer.pace.busy_since == 2


def test_a_single_record_is_not_held_back():
    consumer = Consumer()
    assert consumer.fetch(0, 0, batch(0, 1)) == [0]
    assert not consumer.pace.has_held_back


def test_the_delay_counts_from_the_first_fetch_with_records():
    consumer = Consumer(delay=1)
    assert [consumer.fetch(0, now) for now in (10, 10.9, 11)] == [[], [], [0]]
