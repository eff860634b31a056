"""Disks that run out of space. Sizes are bytes."""

from typing import NamedTuple


class StoredTopic(NamedTuple):
    """`retention_ms`: negative for ever, None where the topic is only compacted."""

    name: str
    size: int
    retention_ms: int | None


class DiskFilling(NamedTuple):
    """Less is `free` than the logs of the directory have `grown` within the last hour."""

    directory: str
    free: int
    grown: int
    largest: StoredTopic | None


class DiskFull(NamedTuple):
    """A write has failed for lack of space, and the directory is offline."""

    directory: str
    largest: StoredTopic | None
