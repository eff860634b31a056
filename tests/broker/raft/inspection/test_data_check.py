"""Checks whole data directories: Kafka's are valid, damage is found, and recoverable states are reported as such."""

import random
import shutil
from pathlib import Path

import pytest

from pykbroker.broker.log.inspection.report import Severity
from tests.broker.log.inspection.checking import Inspected
from tests.support.topic_logs import golden_directory

TORN = {
    "plain-0/00000000000000000111.log",
    "plain-1/00000000000000000099.log",
    "append-time-0/00000000000000000064.log",
    "recompressed-0/00000000000000000000.log",
    "default.config_topic-1-0/00000000000000000000.log",
    "txn-0/00000000000000000140.index",
    "txn-0/00000000000000000140.timeindex",
    "txn-0/00000000000000000140.txnindex",
    "big-index-0/00000000000000000000.index",
    "__consumer_offsets-1/00000000000000000000.log",
    "replication-offset-checkpoint",
}
# One file of each kind. Every bit of these files can be cross-checked against other data.
DAMAGED = [
    "__cluster_metadata-0/00000000000000000000.log",
    "__cluster_metadata-0/00000000000000000110-0000000001.checkpoint",
    "__cluster_metadata-0/quorum-state",
    "__consumer_offsets-0/00000000000000000000.log",
    "bootstrap.checkpoint",
    "compacted-0/00000000000000000430.log",
    "compacted-txn-0/00000000000000000101.snapshot",
    "plain-0/partition.metadata",
    "plain-0/leader-epoch-checkpoint",
    "recovery-point-offset-checkpoint",
    "log-start-offset-checkpoint",
    "trimmed-0/00000000000000000029.timeindex",
    "txn-0/00000000000000000084.log",
    "txn-0/00000000000000000084.index",
    "txn-0/00000000000000000084.timeindex",
    "txn-0/00000000000000000084.txnindex",
    "txn-0/00000000000000000084.snapshot",
    ".kafka_cleanshutdown",
]


@pytest.mark.slow
def test_clean_directory_has_no_findings(clean: Inspected) -> None:
    assert clean.check(is_deep=True) == []


@pytest.mark.slow
@pytest.mark.parametrize(("state", "version"), [("killed", "4.3.1"), ("clean", "4.4.0"), ("killed", "4.4.0")])
def test_directories_written_by_kafka_have_no_findings(tmp_path: Path, state: str, version: str) -> None:
    """Kafka 4.4.0 leaves the indexes of the metadata log preallocated, even after a graceful shutdown."""
    assert Inspected(golden_directory(state, tmp_path, version)[0]).check(is_deep=True) == []


@pytest.mark.slow
def test_torn_logs_need_recovery(torn: Inspected) -> None:
    """Exactly the damaged files are reported. A missing snapshot is not, because it is rebuilt silently."""
    findings = torn.check(is_deep=True)
    assert {finding.severity for finding in findings} == {Severity.RECOVERY}
    assert {str(Path(finding.path).relative_to(torn.path)) for finding in findings} == TORN


@pytest.mark.full
@pytest.mark.parametrize("name", DAMAGED)
def test_flipped_bits_and_truncations_are_detected(clean: Inspected, name: str) -> None:
    dice = random.Random(name)
    path = clean.file(name)
    whole = path.read_bytes()
    positions = range(len(whole)) if len(whole) < 10 else dice.sample(range(len(whole)), 6)
    for position in positions:
        clean.flip(name, position, 1 << dice.randrange(8))
        _assert_named(clean, path, position)
        path.write_bytes(whole)
    for _ in range(3):
        size = dice.randrange(1, len(whole))
        if name.endswith(".index") and size % 8 == 0:
            continue  # a sparse index that loses whole entries is still valid
        clean.cut(name, size)
        _assert_named(clean, path, size)
        path.write_bytes(whole)
    assert clean.check() == []


def _assert_named(inspected: Inspected, path: Path, position: int) -> None:
    """Asserts that a defect names `path` as its location or in its message. Either side of a mismatch may be blamed."""
    reported = [f"{finding.path} {finding.message}" for finding in inspected.check().defects]
    log_start = path.name == "log-start-offset-checkpoint" and any("leader-epoch" in line for line in reported)
    assert any(str(path) in line or path.name in line for line in reported) or log_start, (
        path.name,
        position,
        reported,
    )


@pytest.mark.slow
def test_two_directories_of_one_node_are_cross_checked(clean: Inspected, tmp_path: Path) -> None:
    """The second directory is new, and the broker has not registered it yet."""
    other = tmp_path / "other"
    other.mkdir()
    (other / ".kafka_cleanshutdown").write_bytes((clean.path / ".kafka_cleanshutdown").read_bytes())
    shutil.move(clean.path / "plain-1", other)
    for name in ("recovery-point-offset-checkpoint", "replication-offset-checkpoint"):
        clean.replace(name, "plain 1 128\n", "")
        clean.replace(name, "0\n25\n", "0\n24\n")
        (other / name).write_text("0\n1\nplain 1 128\n")
    text = (clean.path / "meta.properties").read_text()
    (other / "meta.properties").write_text(text)
    assert clean.check(other) == []
    (other / "meta.properties").write_text(text.replace("cluster.id=M", "cluster.id=N"))
    assert clean.check(other).only().kind == "meta.properties"
    (other / "meta.properties").write_text(text.replace("directory.id=O", "directory.id=P"))
    assert "registered" in clean.check(other).only().message
    (other / "meta.properties").write_text(text)
    shutil.copytree(other / "plain-1", clean.path / "plain-1")
    assert {"double", "checkpoint"} == {finding.kind for finding in clean.check(other)}


def test_missing_partition_is_a_defect(clean: Inspected) -> None:
    shutil.rmtree(clean.path / "plain-1")
    findings = clean.check().defects
    assert {finding.kind for finding in findings} == {"checkpoint", "missing"}


def test_directory_without_the_metadata_log_has_no_findings(clean: Inspected) -> None:
    """This is normal for a node with several directories. Checks that need the metadata are skipped."""
    shutil.rmtree(clean.path / "__cluster_metadata-0")
    assert clean.check() == []


@pytest.mark.slow
def test_missing_quorum_state_is_reported(clean: Inspected) -> None:
    (clean.path / "__cluster_metadata-0" / "quorum-state").unlink()
    assert clean.check().only().kind == "quorum state"
