"""Reads the records that a broker has set aside in a saved-*.zip, for `pykbroker load`."""

from collections.abc import Callable, Iterator
from pathlib import Path

from pykbroker.broker.log.directory.log_dir import LogDirError, read_meta_properties
from pykbroker.broker.log.directory.saved_copies import copy_at, partition_of
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.batches import BadBytes, FoundBatch
from pykbroker.broker.log.inspection.copy_content import batches_of
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC, SCHEMAS_TOPIC
from pykbroker.errors import KafkaError
from pykbroker.record.reader import iterate_records
from pykbroker.text import words
from pykbroker.workbench.serde.dumps.origin import Origin
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic

_MAX_SHOWN = 3  # damaged places
_COMMIT = b"\0\0\0\1"  # the key of a commit marker


def read_copy(path: str, target: str | None, warn: Callable[[str], object]) -> SavedTopic:
    """Returns the copy as a dump of the partition in whose directory it is stored. Raises OSError, ValueError."""
    tp = partition_of(path)
    if tp is not None and tp.topic == CLUSTER_METADATA_TOPIC:
        raise ValueError("it holds the cluster's metadata, not the records of a topic")
    if tp is None and target is None:
        raise ValueError("it is not in its partition's directory, so give a topic")
    if target is None and copy_at(path).is_backup:
        raise ValueError("it is the backup of a repair that has lost no record. To load it anyway, give a topic")
    name, index = (target or "", None) if tp is None else tp
    records = _Records(path, index, warn)
    if tp is None:
        warn(f"{path} is not in its partition's directory, so the records may get other partitions")
    elif name == SCHEMAS_TOPIC and target in (None, name) and copy_at(path).is_unconfirmed:
        warn(f"{path}: its schemas replace any that have got the same subject and version since the crash")
    loss = "; ".join(records.losses[:_MAX_SHOWN])
    return SavedTopic(name, (index or 0) + 1, {}, records, is_dump=True, loss=loss, origin=_origin(path))


def _origin(path: str) -> Origin:
    """Returns the cluster of the copy's data directory, in which the records keep their partition."""
    try:
        properties = read_meta_properties(Files(), str(Path(path).absolute().parent.parent), adds_directory_id=False)
    except LogDirError:  # the copy is then checked like a dump of any cluster
        return Origin()
    return Origin(properties and properties.cluster_id)


class _Records:
    """The records of a copy, except those of transactions that it does not show as committed."""

    def __init__(self, path: str, partition: int | None, warn: Callable[[str], object]) -> None:
        self._path, self._partition = path, partition
        self._skipped: set[int] = set()  # base offsets
        self.losses: list[str] = []
        ongoing: dict[int, list[int]] = {}  # base offsets by producer id
        for batch in batches_of(path):
            if isinstance(batch, BadBytes):
                self.losses.append(f"{words.count(batch.length, 'damaged byte')} cannot be loaded: {batch.message}")
            elif (header := batch.header) is not None and header.is_control:
                offsets = ongoing.pop(header.producer_id, [])
                is_commit = any(record.key == _COMMIT for record in iterate_records(batch.data()))
                self._skipped.update([batch.base_offset] if is_commit else [batch.base_offset, *offsets])
            elif header is not None and header.is_transactional:
                ongoing.setdefault(header.producer_id, []).append(batch.base_offset)
        if ongoing:
            self._skipped.update(offset for offsets in ongoing.values() for offset in offsets)
            warn(
                f"{path}: the records of {words.count(len(ongoing), 'unfinished transaction')} are not loaded. "
                "`pykbroker dump-log --records` prints them"
            )

    def __iter__(self) -> Iterator[NewRecord]:
        for batch in batches_of(self._path):
            if isinstance(batch, FoundBatch) and batch.base_offset not in self._skipped:
                try:
                    for record in iterate_records(batch.data()):
                        timestamp = None if record.timestamp < 0 else record.timestamp
                        yield NewRecord(record.value, record.key, record.headers, self._partition, timestamp)
                except KafkaError as error:
                    raise ValueError(f"the batch at offset {batch.base_offset} is invalid: {error}") from error
