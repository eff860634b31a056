"""The note about stray partitions whose topic is in the metadata again."""

from pathlib import Path

import pytest

from pykbroker.broker.log.directory.partition_metadata import write_partition_metadata
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.node.stray_partitions import describe_strays
from pykbroker.ids import Uuid
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from pykbroker.record.builder import SimpleRecord, build_batch

TOPIC = Uuid.random()
STRAY = f"t-0.{32 * '0'}-stray"
# The batches of each segment, as (offset, leader epoch).
Segments = dict[int, list[tuple[int, int]]]


def write_log(folder: Path, segments: Segments) -> None:
    folder.mkdir()
    write_partition_metadata(Files(), str(folder), TOPIC)
    record = SimpleRecord(None, b"value", (), 5)
    for base, batches in segments.items():
        content = (build_batch([record], base_offset=offset, leader_epoch=epoch) for offset, epoch in batches)
        (folder / f"{base:020}.log").write_bytes(b"".join(content))


def note(folder: Path, live: Segments, **partition: list[int]) -> str | None:
    """Returns broker 1's note. Its stray partition begins at offset 5, in epoch 2."""
    write_log(folder / STRAY, {5: [(5, 2), (6, 2)]})
    write_log(folder / "t-0", live)
    delta = MetadataDelta(MetadataImage.empty())
    delta.replay(TopicRecord(name="t", topic_id=TOPIC))
    delta.replay(PartitionRecord(topic_id=TOPIC, partition_id=0, **{"replicas": [1, 2], "isr": [1], **partition}))
    return describe_strays([str(folder), str(folder / "other")], delta.apply(0, 0), 1, None)


@pytest.mark.parametrize(
    "live", [{0: []}, {0: [(0, 3)]}, {0: [(4, 3), (5, 3), (6, 3)]}], ids=["empty", "short", "other"]
)
def test_records_that_the_partition_lacks_are_reported(tmp_path: Path, live: Segments) -> None:
    assert f"Rename {tmp_path / STRAY} to t-0." in note(tmp_path, live, replicas=[1])


def test_a_replicated_partition_is_renamed_back_only_on_all_its_brokers(tmp_path: Path) -> None:
    assert "only if the brokers of all its replicas list it" in note(tmp_path, {0: []})
