"""partition.metadata: which topic id a partition's directory belongs to. (PartitionMetadataFile, KIP-516)"""

from pykbroker.broker.log.files import Files
from pykbroker.ids import Uuid

FILE_NAME = "partition.metadata"


class CorruptPartitionMetadata(Exception):
    """partition.metadata exists but has no valid topic id."""


def write_partition_metadata(files: Files, directory: str, topic_id: Uuid) -> None:
    """Writes partition.metadata without fsync, since the metadata log also has the topic id. Raises OSError."""
    text = f"version: 0\ntopic_id: {topic_id}"
    files.write_atomically(f"{directory}/{FILE_NAME}", text.encode(), sync=False)


def read_partition_metadata(files: Files, directory: str) -> Uuid | None:
    """Returns the topic id, or None if the file is missing or empty. Raises CorruptPartitionMetadata."""
    path = f"{directory}/{FILE_NAME}"
    try:
        text = files.read_bytes(path).decode("utf-8", "replace")
    except FileNotFoundError:
        return None
    if not text:
        return None
    fields = dict(line.split(": ", 1) for line in text.splitlines() if ": " in line)
    try:
        if fields["version"] != "0":
            raise ValueError(f"unknown version {fields['version']}")
        return Uuid.parse(fields["topic_id"])
    except KeyError as missing:
        raise CorruptPartitionMetadata(f"{path}: {missing} is missing") from None
    except ValueError as error:
        raise CorruptPartitionMetadata(f"{path}: {error}") from None
