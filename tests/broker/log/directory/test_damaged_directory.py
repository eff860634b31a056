"""Corrupting the small files of a log directory while the broker is down must not lose any record.

`pykbroker check-dir` reports the damage (tests/broker/raft/inspection/test_data_check.py). At startup the broker either
ignores the file or rejects the directory. The log start offset checkpoint is only truncated here, because Kafka and
pykbroker both trust a wrong start offset that is within the log. Set PYKBROKER_SEEDS=50 to run more cases.
"""

import os
from pathlib import Path
from random import Random

import pytest

from pykbroker.broker.log.directory.log_dir import LogDirError
from pykbroker.ids import TopicPartition
from tests.broker.log.golden_directories import GoldenDirectory
from tests.support.topic_logs import read_all

SEEDS = int(os.environ.get("PYKBROKER_SEEDS", "2"))
LOG_START = "log-start-offset-checkpoint"
NAMES = [
    "recovery-point-offset-checkpoint",
    "replication-offset-checkpoint",
    "cleaner-offset-checkpoint",
    LOG_START,
    "meta.properties",
    ".kafka_cleanshutdown",
]
Logs = dict[TopicPartition, list[bytes]]


def logs_of(golden: GoldenDirectory) -> Logs:
    try:
        return {log.topic_partition: [data for _, data in read_all(log)] for log in golden.load().manager.all()}
    finally:
        golden.manager.release()


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Logs:
    return logs_of(GoldenDirectory("clean", tmp_path_factory.mktemp("whole")))


def damage(path: Path, random: Random) -> None:
    data = bytearray(path.read_bytes())
    place = random.randrange(len(data))
    if path.name == LOG_START or random.random() < 0.3:
        del data[place:]
    else:
        data[place] ^= 1 << random.randrange(8)
    path.write_bytes(data)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("name", NAMES)
def test_no_record_is_lost(name: str, seed: int, whole: Logs, tmp_path: Path) -> None:
    golden = GoldenDirectory("clean", tmp_path)
    damage(golden.path / name, Random(seed))
    try:
        found = logs_of(golden)
    except LogDirError:
        assert name == "meta.properties"
        return
    assert found.keys() == whole.keys()
    for tp, batches in whole.items():
        assert found[tp][len(found[tp]) - len(batches) :] == batches, tp  # deleted records may reappear before them


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS - 1))
def test_no_record_is_lost_if_all_checkpoints_are_corrupt_after_a_kill(seed: int, tmp_path: Path) -> None:
    whole = logs_of(GoldenDirectory("killed", tmp_path / "whole"))
    golden = GoldenDirectory("killed", tmp_path / "damaged")
    for name in NAMES[:4]:
        if (golden.path / name).exists():
            damage(golden.path / name, Random(seed))
    found = logs_of(golden)
    for tp, batches in whole.items():
        assert found[tp][len(found[tp]) - len(batches) :] == batches, tp


def test_start_offset_after_a_known_log_end_is_ignored(
    whole: Logs, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """Kafka would delete the whole log. After a graceful shutdown, the recovery point shows where each log ends. No
    segment is missing, so the start offset must be wrong.
    """
    golden = GoldenDirectory("clean", tmp_path)
    path = golden.path / LOG_START
    lines = [f"{line}9" if line[:1].isalpha() else line for line in path.read_text().splitlines()]
    path.write_text("".join(f"{line}\n" for line in lines))
    found = logs_of(golden)
    assert "invalid log start offset" in caplog.text
    for tp, batches in whole.items():
        assert found[tp][len(found[tp]) - len(batches) :] == batches, tp


def test_start_offset_after_the_log_end_is_used_if_segments_are_missing(tmp_path: Path) -> None:
    """The segments were removed by hand. Offsets that were already assigned must not be reused."""
    golden = GoldenDirectory("clean", tmp_path)
    folder = golden.path / "trimmed-0"
    for path in sorted(folder.glob("*.log"))[1:]:
        path.unlink()
    first = sorted(folder.glob("*.log"))[0]
    (golden.path / LOG_START).write_text("0\n1\ntrimmed 0 900\n")
    golden.load()
    log = golden.manager.get(TopicPartition("trimmed", 0))
    assert log is not None
    assert (log.log_start_offset, log.log_end_offset) == (900, 900)
    assert not first.exists()
    golden.manager.release()
