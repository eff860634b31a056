"""Events about snapshots."""

from typing import NamedTuple


class SnapshotRestored(NamedTuple):
    """This is the broker's first start with the data of a snapshot."""
