"""Searches a leader's metadata for the random ids in this node's snapshot. origin.py decides when that is needed.

Each topic, ACL and start of a node gets a random id. If the snapshot is from the leader's log, the leader has all its
ids in the records below the snapshot's end, or in an older snapshot. A log of another origin lacks some of them.
"""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.errors import MalformedFrame
from pykbroker.ids import Uuid
from pykbroker.protocol.metadata_records import FRAME_VERSION, parse_record
from pykbroker.protocol.persisted.metadata.access_control_entry_record import AccessControlEntryRecord
from pykbroker.protocol.persisted.metadata.register_broker_record import RegisterBrokerRecord
from pykbroker.protocol.persisted.metadata.register_controller_record import RegisterControllerRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from pykbroker.record.batch import crc_is_valid, iterate_batches
from pykbroker.record.reader import iterate_records

if TYPE_CHECKING:
    from pykbroker.record.batch import Buffer

# The field with the id, by the first two bytes of a framed record.
_ID_FIELDS = {
    bytes((FRAME_VERSION, TopicRecord.API_KEY)): "topic_id",
    bytes((FRAME_VERSION, AccessControlEntryRecord.API_KEY)): "id",
    bytes((FRAME_VERSION, RegisterBrokerRecord.API_KEY)): "incarnation_id",
    bytes((FRAME_VERSION, RegisterControllerRecord.API_KEY)): "incarnation_id",
}


class IdSearch:
    """`missing` has the ids that were not found yet. All methods raise MalformedFrame, KafkaError, OSError."""

    def __init__(self, own_snapshot: str) -> None:
        self.missing = set(_ids(snapshot.read(own_snapshot).values))

    def scan(self, batches: Buffer) -> int:
        """Searches the whole batches of a log or a snapshot, and returns the offset after the last one."""
        end = 0
        for header, at in iterate_batches(batches):
            if not crc_is_valid(batches, at):
                raise MalformedFrame(f"the leader sent a corrupt batch at offset {header.base_offset}", at)
            if not header.is_control:
                self.missing.difference_update(_ids(record.value or b"" for record in iterate_records(batches, at)))
            end = header.next_offset
        return end


class SnapshotScan:
    """A download of the leader's snapshot that is only searched, and changes no file. See SnapshotDownload."""

    def __init__(self, search: IdSearch, snapshot_id: SnapshotId) -> None:
        self.snapshot_id = snapshot_id
        self._search = search
        self._data = bytearray()

    @property
    def position(self) -> int:
        return len(self._data)

    def add(self, data: Buffer) -> None:
        self._data += data

    def finish(self) -> None:
        self._search.scan(self._data)


def _ids(values: Iterable[bytes]) -> Iterator[Uuid]:
    for value in values:
        if field := _ID_FIELDS.get(value[:2]):
            yield getattr(parse_record(value)[0], field)
