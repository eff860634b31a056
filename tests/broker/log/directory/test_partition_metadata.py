"""The partition.metadata file, which holds the topic id."""

from pathlib import Path

import pytest

from pykbroker.broker.log.directory.partition_metadata import (
    CorruptPartitionMetadata,
    read_partition_metadata,
    write_partition_metadata,
)
from pykbroker.broker.log.files import Files
from pykbroker.ids import Uuid

TOPIC_ID = Uuid.parse("PEXy-nNgToGi2RBdUPHsjQ")


def test_file_format_matches_kafka(tmp_path: Path) -> None:
    write_partition_metadata(Files(), str(tmp_path), TOPIC_ID)
    assert (tmp_path / "partition.metadata").read_bytes() == b"version: 0\ntopic_id: PEXy-nNgToGi2RBdUPHsjQ"
    assert read_partition_metadata(Files(), str(tmp_path)) == TOPIC_ID


def test_missing_or_empty_file_has_no_topic_id(tmp_path: Path) -> None:
    assert read_partition_metadata(Files(), str(tmp_path)) is None
    (tmp_path / "partition.metadata").touch()
    assert read_partition_metadata(Files(), str(tmp_path)) is None


@pytest.mark.parametrize(
    "content",
    [
        "version: 0\n",
        "topic_id: PEXy-nNgToGi2RBdUPHsjQ\n",
        "version: 1\ntopic_id: PEXy-nNgToGi2RBdUPHsjQ\n",
        "version: 0\ntopic_id: short\n",
        "version: 0 topic_id: PEXy-nNgToGi2RBdUPHsjQ",
    ],
)
def test_error_for_a_corrupt_file_names_the_file(content: str, tmp_path: Path) -> None:
    (tmp_path / "partition.metadata").write_text(content)
    with pytest.raises(CorruptPartitionMetadata, match=r"partition\.metadata"):
        read_partition_metadata(Files(), str(tmp_path))
