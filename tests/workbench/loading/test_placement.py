"""A load puts each key into one partition, with its records in their order, or else it is rejected."""

import tracemalloc
from contextlib import nullcontext

import pytest

from pykbroker.workbench.loading import keys as key_samples
from pykbroker.workbench.loading.key_order import KeyOrder
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.loading.placement import Placement
from pykbroker.workbench.loading.target_keys import TargetKeys
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.options import COMMAND, COPY, KIT
from pykbroker.workbench.serde.partitioners import BY_NAME, CRC32, FNV1A, MURMUR2
from pykbroker.workbench.serde.record import NewRecord, Record
from pykbroker.workbench.serde.saved_topic import SavedTopic
from pykbroker.workbench.serde.temporary import sorting, spool

KEYS = [b"key-%d" % number for number in range(60)]
CUSTOM = [(key, number % 6) for number, key in enumerate(KEYS)]
ASKS_FOR_HASH = "set --partitioner to java or librdkafka or sarama"
REPARTITIONED = "the saved topic has 3 partitions, so its records are partitioned again"


def hashed(partitioner, keys=KEYS, partitions=6):
    return [(key, partitioner.partition(key, partitions)) for key in keys]


STRAY = [(KEYS[0], (CRC32.partition(KEYS[0], 6) + 1) % 6), *hashed(CRC32, KEYS[1:30])]


def read_into(keys, places, value=b""):
    """Lets `keys` read a topic that has these keys in these partitions. Returns the number of records read."""
    logs, count = {}, 0
    for key, number in places:
        log = logs.setdefault(number, [])
        log.append(Record("t", number, len(log), key, value, [], 0))
    for starts, ends in keys.windows({number: (0, len(log)) for number, log in logs.items()}):
        for number, start in starts.items():
            keys.add(logs[number][start : ends[number]])
            count += ends[number] - start
    return count


def load(records, present=(), *, before=6, after=6, front_end=COMMAND, declared=None, kind=None, **options):
    """Returns the records as they are written, and all warnings as one text. `kind` is "dump" or "handwritten"."""
    warnings, saved = [], SavedTopic("s", before, {}, records, is_dump=bool(kind), is_handwritten=kind == "handwritten")
    placement = Placement(saved, "t", after, LoadOptions(**options), front_end, warnings.append, WriteRules(declared))
    list(placement.file.passing(records))
    placement.check(lambda keys: read_into(keys, present))
    written = list(placement.placed(placement.ordered(records)))
    return written, "\n".join([*warnings, *placement.warnings()])


def place(places, *arguments, **options):
    written, warnings = load([NewRecord(b"", key, [], number) for key, number in places], *arguments, **options)
    return [(record.key, record.partition) for record in written], warnings


@pytest.mark.parametrize("partitioner", BY_NAME.values(), ids=BY_NAME)
@pytest.mark.parametrize("after", [2, 6, 7])
def test_new_keys_follow_the_partitioner_of_the_topic(partitioner, after):
    present = hashed(partitioner, KEYS[:30], after)
    assert place(hashed(MURMUR2), present, after=after, by_key=True) == (hashed(partitioner, KEYS, after), "")


def test_a_front_end_that_partitions_again_by_itself_follows_the_topic_too():
    assert place(hashed(MURMUR2, KEYS, 2), hashed(CRC32, KEYS[:30]), before=2, front_end=KIT)[0] == hashed(CRC32)


def test_the_file_chooses_among_the_hashes_that_the_few_keys_of_the_topic_fit():
    present = [min(set(hashed(CRC32)) & set(hashed(FNV1A)) - set(hashed(MURMUR2)))]
    assert place(hashed(CRC32, KEYS, 3), present, before=3) == (hashed(CRC32), REPARTITIONED)
    with pytest.raises(ValueError, match=ASKS_FOR_HASH):  # the topic rules out the default
        place(hashed(CRC32, KEYS, 1), present, before=1)


@pytest.mark.parametrize(
    ("places", "present"),
    [(CUSTOM, []), (hashed(MURMUR2), hashed(CRC32, KEYS[:3])), (hashed(CRC32), CUSTOM[:30])],
    ids=["no hash fits the file", "a few keys of the topic contradict the file", "no hash fits the topic"],
)
def test_a_hash_that_is_not_evident_must_be_named(places, present):
    with pytest.raises(ValueError, match=f"No record was written; {ASKS_FOR_HASH}"):
        place(places, present, by_key=True)
    expected = present + hashed(CRC32, KEYS[len(present) :])
    assert place(places, present, partitioner="librdkafka") == (expected, "")


def test_the_keys_that_the_topic_has_need_no_hash():
    assert place(hashed(CRC32), CUSTOM, by_key=True) == (CUSTOM, "")


def test_one_stray_key_does_not_hide_the_partitioner():
    assert place(hashed(MURMUR2), STRAY, by_key=True) == (STRAY + hashed(CRC32, KEYS[30:]), "")


def test_a_key_that_the_topic_has_in_two_partitions_follows_the_hash():
    present = [(KEYS[0], (CRC32.partition(KEYS[0], 6) + 1) % 6), *hashed(CRC32)]
    assert place(hashed(MURMUR2), present, by_key=True)[0] == hashed(CRC32)


@pytest.mark.parametrize(
    ("present", "options", "advice", "advised"),
    [
        (hashed(CRC32), {}, "--by-key follows the topic", {"by_key": True}),
        (hashed(CRC32, KEYS[30:]), {}, "--by-key follows the topic", {"by_key": True}),
        (hashed(CRC32, KEYS[30:33]), {}, f"--by-key .*, if you also {ASKS_FOR_HASH}", {"partitioner": "librdkafka"}),
        (hashed(CRC32), {"partitioner": "sarama"}, "--partitioner librdkafka", {"partitioner": "librdkafka"}),
        (
            hashed(CRC32, KEYS[30:]),
            {"partitioner": "sarama"},
            "--partitioner librdkafka",
            {"partitioner": "librdkafka"},
        ),
        (hashed(CRC32, KEYS[30:]), {"declared": "java"}, "--partitioner librdkafka", {"partitioner": "librdkafka"}),
        ([], {"declared": "librdkafka"}, "--by-key follows the partitioner", {"by_key": True}),
        (STRAY, {"partitioner": "java"}, "--by-key without --partitioner", {"by_key": True, "partitioner": None}),
    ],
)
def test_a_load_that_would_split_keys_is_rejected_with_advice_that_works(present, options, advice, advised):
    with pytest.raises(ValueError, match=f"No record was written; {advice}"):
        place(hashed(MURMUR2, KEYS[:30]), present, **options)
    expected = STRAY if present == STRAY else hashed(CRC32)
    assert place(hashed(MURMUR2, KEYS[:30]), present, **options | advised)[0] == expected[:30]


def test_a_split_is_found_after_the_keys_that_are_kept_in_memory(monkeypatch):
    monkeypatch.setattr(key_samples, "_MAX_FILE_KEYS", 5)
    with pytest.raises(ValueError, match="already has 1 of the keys"):
        place(CUSTOM, [(KEYS[-1], 0)])


def test_the_option_overrides_the_declaration():
    assert place(hashed(MURMUR2), declared="librdkafka", partitioner="sarama") == (hashed(FNV1A), "")


def test_an_empty_topic_gets_the_hash_of_the_file():
    assert place(hashed(CRC32, KEYS, 3), before=3) == (hashed(CRC32), REPARTITIONED)


def test_a_file_of_one_partition_gets_the_hash_of_java():
    assert place(hashed(CRC32, KEYS, 1), before=1, by_key=True) == (hashed(MURMUR2), "")


def test_a_dump_keeps_its_numbers_or_is_rejected():
    assert place(hashed(CRC32), kind="dump") == (hashed(CRC32), "")
    assert place(CUSTOM, after=7, kind="dump") == (CUSTOM, "")
    with pytest.raises(ValueError, match="suggest a topic with 3 partitions, but t has 6"):
        place(fewer := hashed(CRC32, KEYS, 3), before=3, kind="dump")
    assert place(fewer, fewer, before=3, kind="dump") == (fewer, ""), "the topic confirms each number"


def test_a_record_written_by_hand_gets_the_partition_that_it_names():
    places = [(KEYS[0], None), (KEYS[0], 5), (None, 2), *((key, None) for key in KEYS[1:])]
    expected = [(KEYS[0], 5), (KEYS[0], 5), (None, 2), *hashed(MURMUR2, KEYS[1:])]
    assert place(places, kind="handwritten") == (expected, "")
    with pytest.raises(ValueError, match=r"t has no partition 5: .* --by-key"):
        place(places, after=3, kind="handwritten")
    assert place(places, after=3, kind="handwritten", by_key=True)[0][3:] == hashed(MURMUR2, KEYS[1:], 3)


def test_records_written_by_hand_follow_the_hash_of_the_topic():
    assert place([(key, None) for key in KEYS], hashed(CRC32, KEYS[:30]), kind="handwritten") == (hashed(CRC32), "")


def test_an_empty_key_gets_one_partition_and_no_key_gets_none():
    places, _ = place([(b"", 0), (None, 0), (b"", 1)], [(b"", 3), *hashed(CRC32)], by_key=True)
    assert places == [(b"", 3), (None, None), (b"", 3)]


@pytest.mark.parametrize(
    ("places", "present", "is_rejected"),
    [
        (hashed(MURMUR2), [], True),
        (hashed(MURMUR2, KEYS[30:]), hashed(CRC32, KEYS[:30]), True),
        ([*hashed(CRC32), (None, 1), (b"", 2)], [], False),
        (hashed(MURMUR2, KEYS[:2]), hashed(MURMUR2, KEYS[:2]), False),
    ],
    ids=["empty topic", "new keys", "declared hash", "the topic's keys"],
)
def test_kept_partitions_must_follow_the_declared_partitioner(places, present, is_rejected):
    with pytest.raises(ValueError, match="declared partitioner CRC32") if is_rejected else nullcontext():
        assert place(places, present, declared="librdkafka") == (places, "")


def test_a_copy_has_no_options_and_so_advises_a_load():
    with pytest.raises(ValueError, match=r"declared partitioner CRC32.* use save\(\) and load\(\)$"):
        place(hashed(MURMUR2), declared="librdkafka", front_end=COPY)


def test_a_declared_partitioner_places_the_records_with_a_warning_if_the_topic_has_too_few_partitions():
    places, warnings = place(hashed(MURMUR2), after=2, declared="librdkafka")
    assert (places, "partitioned again" in warnings) == (hashed(CRC32, KEYS, 2), True)


def test_a_restore_reports_the_keys_that_its_file_has_in_several_partitions():
    places = [(b"a", 0), (b"b", 0), (b"a", 1), (b"a", 2)]
    written, warnings = place(places, after=None)
    assert (written, "has 1 key in several partitions, and the records keep them" in warnings) == (places, True)


def test_only_the_records_of_a_split_key_change_places(monkeypatch):
    monkeypatch.setattr(spool, "_BLOCK_BYTES", 250)
    rows = [(b"other", 0, 99), (b"a", 0, 5), (b"a", 0, 3), (b"other", 0, 1), (None, 0, 0), (b"a", 1, 4), (b"a", 1, 6)]
    records = [NewRecord(b"v", key, [("h", b"")], number, time, 1) for key, number, time in rows]
    written, _ = load(records, partitioner="java")
    assert [record._replace(partition=None) for record in written] == [
        records[index]._replace(partition=None) for index in (0, 5, 1, 3, 4, 2, 6)
    ]


def test_split_keys_are_found_without_keeping_all_keys_in_memory(monkeypatch):
    monkeypatch.setattr(spool, "_BLOCK_BYTES", 10_000)
    monkeypatch.setattr(sorting, "MAX_RUN_BYTES", 500_000)
    numbers = [*range(10_000), 7, 9]  # 7 stays in its partition
    records = (NewRecord(b"v", b"%1000d" % number, [], place % 3) for place, number in enumerate(numbers))
    tracemalloc.start()
    try:
        assert KeyOrder(records).split == {b"%1000d" % 9}
        assert tracemalloc.get_traced_memory()[1] < 8_000_000  # the keys have 10 MB
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize(
    ("partitioner", "value", "is_thorough", "most"),
    [(CRC32, b"", True, 5000), (None, b"", False, 5000), (CRC32, bytes(1 << 20), True, 48)],
    ids=["proven", "kept partitions", "large records"],
)
def test_only_the_newest_records_of_a_large_topic_are_read(partitioner, value, is_thorough, most):
    places = hashed(partitioner) if partitioner else [(key, number % 6) for number, key in enumerate(KEYS)]
    keys = TargetKeys(6, is_thorough=is_thorough)
    assert (read_into(keys, places * 100, value) <= most, keys.is_complete) == (True, False)


def test_old_keys_are_found_if_no_partitioner_explains_the_newest():
    present = [(b"old", (MURMUR2.partition(b"old", 6) + 1) % 6), *[(b"k", number % 6) for number in range(6000)]]
    assert place([(b"old", 0)], present, by_key=True)[0] == present[:1]
