"""Record searches in real logs, compared with a plain list of the records."""

import time
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest
import trio

from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.ids import TopicPartition
from pykbroker.record.builder import build_batch
from pykbroker.record.control import end_transaction_batch
from pykbroker.workbench.admin.records import reader, scanner
from pykbroker.workbench.admin.records.search import MAX_STEP_WORK, Search, step
from tests.broker.log.test_legacy_logs import LINES, records_of, stored
from tests.support.topic_logs import NOW, append, batch, open_log
from tests.support.work_meter import WorkMeter


def fake_cluster(logs, brokers=2):
    """Returns a fake cluster, whose brokers take turns to lead the partitions."""
    image = SimpleNamespace(topics={"t": SimpleNamespace(id="id", partitions=logs)})
    for number, log in enumerate(logs):
        log.topic_partition = TopicPartition("t", number)

    def inside(broker):
        replicas = SimpleNamespace(
            find=lambda _, number: SimpleNamespace(log=logs[number], is_leader=number % brokers == broker)
        )
        return SimpleNamespace(broker=SimpleNamespace(image=image, replicas=replicas, clock=time))

    async def call_all(probe, search):
        return {broker: await probe(inside(broker), search) for broker in range(brokers)}

    return SimpleNamespace(brokers=SimpleNamespace(call_all=call_all))


def find_all(logs, brokers=2, **options):
    async def run(search):
        records = []
        for _ in range(300):
            found = await step(fake_cluster(logs, brokers), search)
            assert len(found.records) <= search.limit * (brokers if search.is_limit_per_broker else 1)
            records += found.records
            if not found.left:
                return records
            assert found.searched
            search = search._replace(low=found.high) if search.oldest_first else search._replace(high=found.low)
        pytest.fail("the search crawls")

    return trio.run(run, Search("t", **options))


@pytest.fixture
def log(tmp_path):
    return open_log(tmp_path / "t-0")


@pytest.fixture(scope="module", params=range(2))
def irregular_logs(request, tmp_path_factory):
    """Logs with every codec, many segments, offset gaps within and between batches, and a log start inside a batch."""
    random, folder, logs, rows = Random(request.param), tmp_path_factory.mktemp("ragged"), [], []
    for number in range(3):
        log, now, own = open_log(folder / f"t-{number}", segment_bytes=100_000), NOW, []
        for _ in range(25):
            base = log.log_end_offset + random.choice([0, 0, 3, 100_000])
            offsets = sorted(random.sample(range(base, base + 40), random.choice([1, 2, 20])))
            records = [
                (b"k%d" % random.randrange(12), b"v" * random.choice([5, 4000]), [], now := now + random.randrange(9))
                for _ in offsets
            ]
            fields = {"offsets": offsets, "last_offset": base + 39, "codec": random.randrange(5), "leader_epoch": 0}
            append_as_follower(log, build_batch(records, base_offset=base, **fields), 0, NOW)
            if random.random() < 0.2:
                log.roll(NOW, log.log_end_offset)
            own += [(one[3], number, offset, one[0]) for one, offset in zip(records, offsets, strict=True)]
        log.update_high_watermark(log.log_end_offset)
        log.increment_log_start_offset(own[10][2])
        logs.append(log)
        rows += own[10:]
    return logs, sorted(rows)


@pytest.mark.slow
@pytest.mark.parametrize("oldest_first", [False, True])
@pytest.mark.parametrize(
    ("key", "limit", "work"), [(None, 17, MAX_STEP_WORK), (b"k1", 5, MAX_STEP_WORK), (b"k1", 50, 1)]
)
def test_a_paged_search_returns_every_record_once(irregular_logs, oldest_first, key, limit, work):
    logs, rows = irregular_logs
    records = find_all(logs, key=key, limit=limit, work=work, oldest_first=oldest_first)
    found = [(one.timestamp, one.partition, one.offset, one.key.data) for one in records]
    expected = [row for row in rows if key in (None, row[3])]
    assert sorted(found) == expected
    if work == MAX_STEP_WORK:
        assert found == (expected if oldest_first else expected[::-1])


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "work"), [(17, MAX_STEP_WORK), (50, 1), (5000, MAX_STEP_WORK)])
def test_reading_to_the_end_keeps_the_order_of_each_partition(irregular_logs, limit, work):
    logs, rows = irregular_logs
    records = find_all(logs, limit=limit, work=work, oldest_first=True, is_limit_per_broker=True)
    by_partition = sorted(records, key=lambda record: record.partition)
    assert [(one.partition, one.offset) for one in by_partition] == sorted(row[1:3] for row in rows)


@pytest.mark.slow
def test_legacy_message_formats_are_searched(tmp_path):
    for number, line in enumerate(LINES):
        data = bytes.fromhex(line["hex"])
        found = find_all([stored(tmp_path / f"t-{number}", data)])
        assert [one.offset for one in found] == [one.offset for one in reversed(records_of(data))]


def test_each_record_has_the_state_of_its_transaction(log):
    def write(producer, sequence):
        append(log, batch(producer_id=producer, producer_epoch=0, base_sequence=sequence, is_transactional=True))

    ending = {"producer_id": 1, "producer_epoch": 0, "coordinator_epoch": 0, "timestamp": NOW}
    write(2, 0)
    for sequence, commit in enumerate((True, False, True)):
        write(1, sequence)
        append(log, end_transaction_batch(commit=commit, **ending))
    write(1, 3)
    append(log, batch())
    states = [one.transaction for one in find_all([log], oldest_first=True)]
    assert states == ["open", "committed", "aborted", "committed", "open", None]


def test_text_search_ignores_case_and_covers_key_value_and_headers(log):
    rows = [("MÜLLER".encode(), None, []), (None, rb'"M\u00fcller"', []), (None, b"", [("by", "müller".encode())])]
    append(log, build_batch([(*row, NOW) for row in (*rows, (b"x", b"\xffMiller", []))]))
    assert [one.offset for one in find_all([log], text="müller")] == [2, 1, 0]
    assert [one.offset for one in find_all([log], text="mILL")] == [3]
    append(log, batch(value=b'{"id":7,"n":1}'))
    assert [one.offset for one in find_all([log], text='"id": 7, "n"')] == [4]


def test_truncation_keeps_characters_whole_and_limits_the_headers(log):
    append(log, build_batch([(None, "€".encode() * 100, [("h", None)] * 1000, NOW)]))
    [record] = find_all([log], cut=100)
    assert (record.value.data.decode(), record.value.size, record.is_cut) == ("€" * 33, 300, True)
    assert len(record.headers) == 4


def test_few_other_records_are_decoded_and_reads_are_bounded(log, monkeypatch):
    hay, decoded, read = batch([NOW] * 1000), [], []
    for one in (*[hay] * 100, batch(value=b"needle"), *[hay] * 100):
        append(log, one)
    decode, read_region = scanner.iterate_payload, reader.read_region
    monkeypatch.setattr(scanner, "iterate_payload", lambda *given: decoded.append(given) or decode(*given))
    monkeypatch.setattr(reader, "read_region", lambda region: read.append(region.length) or read_region(region))
    assert len(trio.run(step, fake_cluster([log]), Search("t")).records) == 50
    assert sum(header.record_count for header, _ in decoded) < 50 + scanner._RUN_RECORDS
    assert read == [len(hay)]
    decoded.clear()
    assert [one.offset for one in find_all([log], text="needle")] == [100_000]
    assert len(decoded) == 1
    assert max(read) <= 2**20 + len(hay)


@pytest.fixture(scope="module")
def spread_logs(tmp_path_factory):
    """The same 1,200 records in 3 and in 40 partitions, between which their timestamps alternate."""

    def spread(partitions):
        folder = tmp_path_factory.mktemp("spread")
        logs = [open_log(folder / f"t-{number}") for number in range(partitions)]
        for number, log in enumerate(logs):
            for timestamp in range(NOW - 1200 + number, NOW, partitions):
                append(log, build_batch([(None, b"value", [], timestamp)]))
        return logs

    return spread(3), spread(40)


@pytest.mark.slow
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize(
    "options",
    [
        {"oldest_first": True, "is_limit_per_broker": True, "limit": 400},
        {"oldest_first": True, "is_limit_per_broker": True, "limit": 400, "traced_id": "value"},
        {"limit": 600},
    ],
    ids=["download", "trace", "search"],
)
def test_many_partitions_cost_at_most_twice_as_much_as_few(spread_logs, monkeypatch, options, brokers):
    async def in_this_thread(function):
        return function()

    monkeypatch.setattr(reader, "in_thread", in_this_thread)  # where the meter counts
    lines = []
    for logs in spread_logs:
        with (meter := WorkMeter()).counting(calls_only_in=str(Path(reader.__file__).parents[3] / "record")):
            # This work is not enough to read every partition once.
            records = find_all(logs, brokers, work=MAX_STEP_WORK // 32, **options)
        lines.append(meter.lines)
        times = [record.timestamp for record in records]
        assert sorted(times) == list(range(NOW - 1200, NOW))
        assert options.get("is_limit_per_broker") or times == sorted(times, reverse=True)
    assert lines[1] < 2 * lines[0]
