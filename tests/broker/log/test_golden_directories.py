"""Loads data directories that Kafka wrote, and compares offsets, records and files with Kafka's."""

from itertools import product
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.index.offset_index import OffsetIndex
from pykbroker.broker.log.index.time_index import TimeIndex
from pykbroker.broker.log.index.transaction_index import TransactionIndex
from pykbroker.broker.log.leader_epochs import FILE_NAME
from pykbroker.broker.log.producer.snapshot import read_snapshot
from pykbroker.broker.log.time_search import TimestampOffset
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.record.batch import iterate_batches
from tests.broker.log.golden_directories import STATES, GoldenDirectory, read_committed, records_of
from tests.support.topic_logs import open_log

INDEX_BYTES = 16384
# The cleaner rewrote these logs, so their batches no longer show how they were appended.
COMPACTED = ("compacted", "__")
PRODUCER_FIELDS = (
    "producer_id",
    "producer_epoch",
    "last_sequence",
    "last_timestamp",
    "coordinator_epoch",
    "current_txn_start_offset",
)


@pytest.fixture(scope="module", params=product(["4.4.0", "4.3.1"], STATES), ids="-".join)
def opened(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> GoldenDirectory:
    version, state = request.param
    return GoldenDirectory(state, tmp_path_factory.mktemp(state), version).load()


@pytest.mark.slow
def test_offsets_match_what_kafka_served(opened: GoldenDirectory) -> None:
    for tp, log, served in opened.partitions():
        found = (log.log_start_offset, log.high_watermark, log.last_stable_offset)
        assert found == (served["log_start_offset"], served["high_watermark"], served["last_stable_offset"]), tp


def test_records_match_what_kafka_served(opened: GoldenDirectory) -> None:
    for tp, log, served in opened.partitions():
        if "records" not in served:
            continue
        found = records_of(log)
        assert [plain(record) for record in found] == [
            (each["offset"], each["timestamp"], each["key"], each["value"], each.get("headers", []))
            for each in served["records"]
        ], tp
        assert read_committed(log) == served["read_committed_offsets"], tp


def plain(record: Any) -> tuple[Any, ...]:
    headers = [[name, hex_or_none(value)] for name, value in record.headers]
    return record.offset, record.timestamp, hex_or_none(record.key), hex_or_none(record.value), headers


def hex_or_none(value: bytes | None) -> str | None:
    return None if value is None else value.hex()


def test_offsets_for_times_match_what_kafka_served(opened: GoldenDirectory) -> None:
    for tp, log, served in opened.partitions():
        for asked in served.get("offset_for_time", []):
            found = log.offset_for_timestamp(asked["timestamp"])
            assert found_as_served(found) == (asked["offset"], asked["found_timestamp"]), (tp, asked)
        largest = served["max_timestamp"]
        assert found_as_served(log.offset_of_max_timestamp()) == (largest["offset"], largest["timestamp"]), tp


def found_as_served(found: TimestampOffset | None) -> tuple[int, int]:
    return (-1, -1) if found is None else (found.offset, found.timestamp)


def test_producers_match_what_kafka_served(opened: GoldenDirectory) -> None:
    """The manifest can predate the shutdown. Producers that have been idle since 2023 expire when the log is loaded."""
    for tp, log, served in opened.partitions():
        if "active_producers" not in served:
            continue
        oldest = opened.clock.wall_ms() - log.producer_state.expiration_ms
        expected = [
            tuple(each[field] for field in PRODUCER_FIELDS)
            for each in served["active_producers"]
            if each["last_timestamp"] > oldest or each["current_txn_start_offset"] >= 0
        ]
        found = [
            (p.producer_id, p.epoch, p.last_sequence, p.last_timestamp, p.coordinator_epoch, p.first_offset)
            for p in log.producer_state.active()
        ]
        assert sorted(found) == sorted(expected), tp


def test_indexes_and_snapshots_match_the_manifest(tmp_path: Path) -> None:
    """Reads every index and producer snapshot of a cleanly stopped Kafka."""
    golden = GoldenDirectory("clean", tmp_path)
    for name, described in golden.segment_files(".index"):
        assert absolute(OffsetIndex(*index_of(golden, name))) == described["entries"], name
    for name, described in golden.segment_files(".timeindex"):
        index = TimeIndex(*index_of(golden, name))
        assert [[stamp, index.base_offset + delta] for stamp, delta in index] == described["entries"], name
    for name, described in golden.segment_files(".txnindex"):
        entries = TransactionIndex(Files(), str(golden.path / name), base_offset(name)).entries
        assert [each._asdict() for each in entries] == [without(each, "version") for each in described["aborted"]]
    for name, described in golden.segment_files(".snapshot"):
        assert [snapshot_entry(each) for each in read_snapshot(Files(), str(golden.path / name))] == (
            described["producers"]
        ), name


def index_of(golden: GoldenDirectory, name: str) -> tuple[Files, str, int, int]:
    return Files(), str(golden.path / name), base_offset(name), INDEX_BYTES


def absolute(index: OffsetIndex) -> list[list[int]]:
    return [[index.base_offset + delta, position] for delta, position in index]


def base_offset(name: str) -> int:
    return int(name.rsplit("/", 1)[1].split(".")[0])


def without(fields: dict[str, Any], name: str) -> dict[str, Any]:
    return {key: value for key, value in fields.items() if key != name}


def snapshot_entry(entry: Any) -> dict[str, Any]:
    last = entry.batches[-1] if entry.batches else None
    of_last = {"last_sequence": last.last_sequence, "offset_delta": last.offset_delta} if last else {}
    return {
        "producer_id": entry.producer_id,
        "producer_epoch": entry.epoch,
        "last_timestamp": entry.last_timestamp,
        "coordinator_epoch": entry.coordinator_epoch,
        "current_txn_first_offset": entry.first_offset,
        "last_offset": last.last_offset if last else -1,
    } | of_last


def contents(directory: Path) -> dict[str, bytes]:
    return {
        str(path.relative_to(directory)): path.read_bytes() for path in sorted(directory.rglob("*")) if path.is_file()
    }


@pytest.mark.slow
def test_a_clean_directory_is_left_as_it_was(tmp_path: Path) -> None:
    """After a load and a clean shutdown, all names and bytes are unchanged, except the order of checkpoint lines."""
    golden = GoldenDirectory("clean", tmp_path)
    before = contents(golden.path)
    golden.load()
    partitions = list(golden.partitions())
    golden.manager.shutdown(broker_epoch=12)
    after = contents(golden.path)
    assert set(after) - set(before) <= {".lock"}
    # As in Kafka, loading deletes snapshots at the log start, so earlier producers are forgotten.
    gone = {"retained-0/00000000000000000092.snapshot", "trimmed-0/00000000000000000029.snapshot"}
    assert set(before) - set(after) == gone
    # An epoch that starts at the log end has no record. It is removed until the partition has a leader again.
    empty = {f"{tp}/{FILE_NAME}" for tp, log, _ in partitions if log.log_end_offset == 0}
    for name in set(before) - gone - empty:
        content = before[name]
        if name.endswith("-offset-checkpoint"):
            assert sorted(after[name].splitlines()) == sorted(content.splitlines()), name
        else:
            assert after[name] == content, name


@pytest.mark.slow
def test_recovery_rebuilds_the_indexes_that_kafka_wrote(tmp_path: Path) -> None:
    """Deletes all indexes of a killed Kafka. Those of sealed segments must be rebuilt byte for byte.

    compacted-txn is skipped: the cleaner removed its aborted transactions, so Kafka could not rebuild that index
    either.
    """
    golden = GoldenDirectory("killed", tmp_path)
    wanted = {}
    for suffix in (".index", ".timeindex", ".txnindex"):
        for name, described in golden.segment_files(suffix):
            if described["bytes"] < INDEX_BYTES - 12 and not name.startswith(("__cluster_metadata", "compacted-txn")):
                wanted[name] = (golden.path / name).read_bytes()
            (golden.path / name).unlink()
    (golden.path / "recovery-point-offset-checkpoint").unlink()
    golden.load()
    for name, content in wanted.items():
        assert (golden.path / name).read_bytes() == content, name


@pytest.mark.slow
@pytest.mark.parametrize("state", STATES[:2])
def test_appending_writes_the_files_that_kafka_wrote(state: str, tmp_path: Path) -> None:
    """Appends each uncompacted log again batch by batch, and compares segments, indexes and snapshots."""
    golden = GoldenDirectory(state, tmp_path / "golden")
    compared = 0
    for name in sorted({name.split("/")[0] for name, _ in golden.segment_files(".log")}):
        if not name.startswith(COMPACTED):
            log = appended_again(golden, name, tmp_path / "ours")
            if state == "clean":
                log.close()
            compared += compare(golden, name, log)
    assert compared > 40


def appended_again(golden: GoldenDirectory, name: str, into: Path) -> UnifiedLog:
    paths = sorted((golden.path / name).glob("*.log"))
    config = golden.config(name.rpartition("-")[0])
    log = open_log(into / name, log_start_offset=int(paths[0].stem), **vars(config))
    for path in paths:
        data = path.read_bytes()
        for header, position in iterate_batches(data):
            append_as_follower(log, bytearray(data[position : position + header.size_in_bytes]), 0)
    return log


def compare(golden: GoldenDirectory, name: str, log: UnifiedLog) -> int:
    """Compares the files that Kafka had finished, and returns their number. Skips a killed broker's active indexes."""
    wanted = contents(golden.path / name)
    ours = contents(Path(log.directory))
    if golden.state == "killed":
        active = f"{log.active.base_offset:020d}"
        wanted = {file: content for file, content in wanted.items() if file in (active + ".log",) or active not in file}
    snapshots = {file for file in wanted if file.endswith(".snapshot")}
    # If the log's start was deleted, only Kafka's own snapshots know the earlier producers.
    skipped = {FILE_NAME, "partition.metadata"} | (snapshots if int(min(wanted)[:20]) else set())
    for file in set(wanted) - skipped:
        assert ours[file] == wanted[file], (name, file)
    return len(set(wanted) - skipped)
