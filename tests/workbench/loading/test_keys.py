"""The partitioners and the partition counts that explain some keys."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.workbench.loading import keys
from pykbroker.workbench.loading.keys import FileKeys, KeyCheck
from pykbroker.workbench.serde.partitioners import PARTITIONERS
from pykbroker.workbench.serde.record import NewRecord
from tests.support.work_meter import WorkMeter

MAX_KEYS = 15


@pytest.mark.slow
@given(
    st.integers(1, 4),
    st.sampled_from(PARTITIONERS),
    st.lists(st.tuples(st.integers(0, 20), st.sampled_from((0,) * 30 + (1,))), min_size=1, max_size=60),
)
def test_the_result_is_that_of_hashing_every_record(partitions, partitioner, records):
    check, seen, matching = KeyCheck(partitions), set(), set(PARTITIONERS)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(keys, "_MAX_HASHED_KEYS", MAX_KEYS)
        for number, shift in records:
            key = b"key-%d" % number
            partition = (partitioner.partition(key, partitions) + shift) % partitions
            check.add(key, partition)
            if len(seen) < MAX_KEYS:
                seen.add(key)
                matching = {own for own in matching if own.partition(key, partitions) == partition}
            assert set(check.matching) == matching


def test_a_repeated_key_is_not_hashed_again():
    check, meter = KeyCheck(1), WorkMeter()
    check.add(b"k" * 100, 0)
    with meter.counting():
        check.add(b"k" * 100, 0)
    assert meter.lines < 10


def keys_of(places):
    file = FileKeys()
    list(file.passing(NewRecord(b"", key, [], number) for key, number in places))
    return file


@pytest.mark.parametrize("partitioner", PARTITIONERS, ids=lambda own: own.librdkafka_name)
@pytest.mark.parametrize(("partitions", "dumped"), [(6, 4), (12, 4), (50, 1), (97, 30)])
def test_the_keys_of_some_partitions_show_the_count(partitioner, partitions, dumped):
    places = [(key := b"%d" % number, partitioner.partition(key, partitions)) for number in range(2000)]
    file = keys_of((key, number) for key, number in places if number == dumped)
    fewest = next(count for count in range(dumped + 1, 1000) if partitions % count == 0)
    assert file.fewest_partitions(dumped + 1) == {partitioner: fewest}


def test_one_key_does_not_lead_to_a_large_count():
    counts = [keys_of([(b"%d" % number, 2)]).fewest_partitions(3).values() for number in range(100)]
    assert max(count for own in counts for count in own) <= 16
