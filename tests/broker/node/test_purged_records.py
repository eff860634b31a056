"""A snapshot has no record below a log start offset, and serves all others as the saved broker does."""

from pathlib import Path
from random import Random
from zipfile import ZipFile

import pytest

from pykbroker.broker.log.directory.checkpoints import LOG_START_OFFSET
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.node.snapshot.file import Snapshot, pack
from pykbroker.cli.main import main
from pykbroker.ids import ZERO_UUID, TopicPartition
from pykbroker.protocol.messages.describe_producers import DescribeProducersRequest, TopicRequest
from pykbroker.record.batch import iterate_frames
from pykbroker.record.builder import build_batch
from pykbroker.record.legacy_builder import compressed_set
from pykbroker.record.reader import BatchRecord, iterate_records
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, admin
from tests.support.requests.asker import Topic, produce
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import begun, stable_offsets
from tests.support.seeds import seeds
from tests.testing.test_snapshot import save

pytestmark = pytest.mark.slow
ORDERS = Topic("orders", ZERO_UUID)


def purge(kafka, offset, address=None):
    with Client([address or kafka.bootstrap_servers], {}) as client:
        assert list(admin.delete_records(client, {TopicPartition("orders", 0): offset}).values()) == [offset]


def packed_keys(path, prefix="orders-0/"):
    """Returns the keys of the data records in all files that may have batches."""
    with ZipFile(path) as archive:
        logs = [archive.read(name) for name in archive.namelist() if name.startswith(prefix) and ".log" in name]
    records = (record for log in logs for at, _ in iterate_frames(log) for record in iterate_records(log, at))
    return sorted(int(record.key) for record in records if record.key.isdigit())


def write_history(kafka, random):
    """Returns the offsets of the data records, each of which has its offset as its key."""
    asker, offsets, end, now = SocketAsker(kafka.bootstrap_servers), [], 0, MACHINE.time_ns() // 10**6
    with asker.client:
        producers = [begun(asker, f"writer-{number}") for number in range(2)]
        sequences, is_open = dict.fromkeys(producers, 0), set()
        for _ in range(30):
            producer, fields = random.choice([None, *producers]), {}
            if producer in is_open and random.random() < 0.4:
                assert producer.end(commit=random.random() < 0.5) == 0
                producer.ended()
                is_open.remove(producer)
                sequences[producer], end = 0, end + 1
                continue
            own = range(end, end + random.randint(1, 6))
            if producer:
                assert producer.add(ORDERS, 0) == 0
                is_open.add(producer)
                fields = dict(zip(("producer_id", "producer_epoch"), producer.identity, strict=True))
                fields |= {"base_sequence": sequences[producer], "is_transactional": True}
                sequences[producer] += len(own)
            values = [None, random.randbytes(20), random.randbytes(300)]
            records = [(b"%d" % at, random.choice(values), [], now - random.randrange(999)) for at in own]
            data = bytes(build_batch(records, codec=random.randrange(5), **fields))
            row = produce(asker, ORDERS, [(0, data)], transactional_id=producer and producer.id)[0]
            assert (row.error_code, row.base_offset) == (0, end)
            offsets, end = [*offsets, *own], own.stop
    return offsets, end


def served(kafka, start, end):
    asker = SocketAsker(kafka.bootstrap_servers)
    with asker.client:
        (described,) = asker.ask(DescribeProducersRequest(topics=[TopicRequest("orders", [0])]), 0).topics
        fetches = [stable_offsets(asker, ORDERS, 0, offset) for offset in range(start, end + 1)]
    records = [
        [(each.offset, each.key, each.value, each.timestamp) for each in kafka.records("orders", committed=committed)]
        for committed in (False, True)
    ]
    return records, fetches, sorted(map(repr, described.partitions[0].active_producers))


@pytest.mark.parametrize("is_killed", [False, True])
@pytest.mark.parametrize("seed", seeds(2))
def test_a_snapshot_has_exactly_the_records_from_the_log_start_offset_on(tmp_path, caplog, capsys, seed, is_killed):
    random, file = Random(f"{seed} {is_killed}"), tmp_path / "saved.zip"
    with KafkaBroker() as kafka:
        settings = {"index.interval.bytes": 200, "internal.segment.bytes": random.choice([3000, 10**6])}
        kafka.create_topic("orders", settings=settings)
        offsets, end = write_history(kafka, random)
        purge(kafka, start := end if random.random() < 0.2 else random.randrange(1, end))
        if random.random() < 0.5:
            kafka.clock.advance(seconds=1)  # the deleted segments are only renamed at first
        kafka.kill() if is_killed else kafka.stop()
        pack(f"{kafka._running._nodes.folder}/1", 0, str(file))
        expected = served(kafka.start(), start, end)
    kept = [offset for offset in offsets if offset >= start]
    assert packed_keys(file) == [record[0] for record in expected[0][0]] == kept
    caplog.clear()
    with KafkaBroker(snapshot=file) as kafka:
        assert served(kafka, start, end) == expected
        assert kafka.produce("orders", "next").offset == end
    assert "orders-0" not in caplog.text
    Snapshot(str(file)).unpack(str(tmp_path / "data"))
    assert main(["check-dir", "--deep", str(tmp_path / "data")]) == 0, capsys.readouterr()


def test_old_messages_deleted_segments_and_saved_copies_are_purged_too(tmp_path):
    (log := tmp_path / "data" / "orders-0").mkdir(parents=True)
    sets = [[BatchRecord(at, 1, b"%d" % at, b"", [], -1) for at in range(first, first + 3)] for first in (0, 3, 6, 9)]
    first, *later = (bytes(compressed_set(1, 1, records, None)) for records in sets)
    (log / f"{0:020}.log.deleted").write_bytes(first)
    (log / f"{3:020}.log").write_bytes(b"".join(later) + b"torn")
    for name in ("partition.metadata", "saved-6-0123abcd.zip", "saved-7-0123abcd.zip"):
        (log / name).touch()
    (log.parent / LOG_START_OFFSET).write_text("0\n1\norders 0 7\n", encoding="ascii")
    pack(str(log.parent), 0, file := str(tmp_path / "saved.zip"))
    assert packed_keys(file) == [7, 8, 9, 10, 11]
    with ZipFile(file) as archive:
        assert [name for name in archive.namelist() if "saved" in name] == ["orders-0/saved-7-0123abcd.zip"]


def test_a_replica_that_has_missed_the_purge_follows_the_leader_and_not_the_reverse(tmp_path):
    with KafkaBroker(brokers=2, topics=["orders"]) as kafka:
        for offset in range(4):
            kafka.produce("orders", "value", key=str(offset))
        leader = kafka.leader("orders")
        kafka.stop(follower := 3 - leader)
        purge(kafka, 2, kafka._running._nodes.all[leader].addresses["PLAINTEXT"])
        file = save(kafka, tmp_path / "behind.zip")
        folder = Path(kafka._running._nodes.folder)
        (folder / f"broker-{follower}" / LOG_START_OFFSET).write_text("0\n1\norders 0 3\n", encoding="ascii")
        pack(str(folder), 2, ahead := str(tmp_path / "ahead.zip"))
    assert packed_keys(file, f"broker-{follower}/orders-0/") == [2, 3]
    assert packed_keys(ahead, f"broker-{leader}/orders-0/") == [2, 3]
    with KafkaBroker(snapshot=file) as kafka:
        kafka.kill(leader)
        assert [record.offset for record in kafka.records("orders")] == [2, 3]
