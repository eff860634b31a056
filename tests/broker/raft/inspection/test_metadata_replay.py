"""Replays the metadata log and compares it with its snapshots."""

from pathlib import Path

from pykbroker.broker.log.inspection.report import Report
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.raft.inspection.data_check import DataCheck
from pykbroker.broker.raft.inspection.metadata_replay import MetadataReplay
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId, find_snapshots
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from tests.broker.log.inspection.checking import Findings, Inspected
from tests.broker.raft.inspection.test_snapshot_check import LEVEL

LOG = "__cluster_metadata-0/00000000000000000000.log"
FOLDER = "__cluster_metadata-0"


def path_of(inspected: Inspected, snapshot_id: SnapshotId) -> Path:
    return inspected.path / FOLDER / snapshot_id.file_name


def test_snapshot_that_differs_from_the_log_is_reported(clean: Inspected) -> None:
    first = find_snapshots(str(clean.path / FOLDER))[0]
    path = path_of(clean, first)
    path.unlink()
    snapshot.write(str(path), [LEVEL], epoch=first.epoch, timestamp=0, now_ms=0)
    finding = clean.check().only()
    assert (finding.kind, finding.path, finding.offset) == ("metadata snapshot", str(path), first.end_offset)
    assert "topics" in finding.message


def test_snapshot_name_with_a_wrong_epoch_is_reported(clean: Inspected) -> None:
    first = find_snapshots(str(clean.path / FOLDER))[0]
    values = snapshot.read(str(path_of(clean, first))).values
    path_of(clean, first).unlink()
    other = first._replace(epoch=0)
    snapshot.write(str(path_of(clean, other)), values, epoch=0, timestamp=0, now_ms=0)
    assert "its name says epoch 0" in clean.check().only().message


def test_a_snapshot_from_before_the_log_start_is_not_compared_with_a_later_one() -> None:
    findings = []
    older, newer = MetadataImage.empty(), MetadataDelta(MetadataImage.empty())
    newer.replay(FeatureLevelRecord("metadata.version", 33))
    snapshots = {SnapshotId(82, 1): older, SnapshotId(83, 1): newer.apply(82, 1)}
    image = MetadataReplay(FOLDER, snapshots, Report(findings.append)).finish(83)
    assert (findings, image.features.metadata_version) == ([], 33)


def test_replay_resumes_at_the_snapshot_after_the_damage(clean: Inspected) -> None:
    """Otherwise every partition would be reported as unknown."""
    clean.flip(LOG, 500)
    findings = Findings()
    check = DataCheck([str(clean.path)], findings.report)
    check.run()
    assert [finding.kind for finding in findings] == ["checksum"]
    assert check.facts is not None
    assert "plain" in check.facts.topics


def test_damage_without_a_later_snapshot_ends_the_replay(clean: Inspected) -> None:
    for found in find_snapshots(str(clean.path / FOLDER)):
        path_of(clean, found).unlink()
    clean.flip(LOG, 500)
    findings = clean.check()
    assert {finding.kind for finding in findings} == {"checksum", "metadata log"}


def test_snapshot_ahead_of_the_log_is_reported(clean: Inspected) -> None:
    newest = find_snapshots(str(clean.path / FOLDER))[-1]
    beyond = SnapshotId(10_000, newest.epoch)
    path_of(clean, newest).rename(path_of(clean, beyond))
    assert "ahead of the log" in clean.check().only().message
