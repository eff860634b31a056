"""Decides which of a follower's precautionary copies of its metadata are kept. raft/quorum/origin.py writes them.

A copy is removed when each of its partitions, ACLs and SCRAM credentials is in the current metadata, was deleted by a
record in the log, or is in a newer copy that is kept. That is checked at each start, and after a new copy, as soon as
the node has caught up with the leader.
"""

from collections.abc import Hashable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import trio

from pykbroker.broker.log.directory.saved_copies import copies_in
from pykbroker.broker.metadata.snapshot_records import image_to_records
from pykbroker.broker.raft.quorum.origin import is_precaution
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.metadata_records import parse_record
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import MetadataPublisher
    from pykbroker.broker.raft.quorum.observer import Observer
    from pykbroker.broker.raft.replicated_log import ReplicatedLog
    from pykbroker.protocol.message import Message

LOG = get_logger("pykbroker.raft")
_MAX_NAMES: Final = 5
# A partition is its topic's id and its index. An ACL or a credential has the index 0.
_Item = tuple[Hashable, int]


class SavedMetadata:
    """Reviews the copies in the metadata log's directory. Call run() once the published image is current."""

    def __init__(self, observer: Observer, log: ReplicatedLog, publisher: MetadataPublisher) -> None:
        self._observer = observer
        self._log = log
        self._publisher = publisher
        self._needed_end = 0
        self._due = trio.Event()
        self._due.set()
        self._published = trio.Event()
        observer.on_saved = self._on_saved

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        self._published.set()
        self._published = trio.Event()

    def _on_saved(self, high_watermark: int) -> None:
        self._needed_end = high_watermark
        self._due.set()

    async def run(self) -> None:
        self._publisher.subscribe(self)
        while True:
            await self._due.wait()
            while self._publisher.newest.offset + 1 < self._needed_end:
                await self._published.wait()
            self._due = trio.Event()
            try:
                await self._review()
            except OSError as error:
                LOG.warning("Cannot check the saved metadata in %s: %s", self._log.directory, error)

    async def _review(self) -> None:
        if not copies_in(self._log.directory):
            return
        losses = await trio.to_thread.run_sync(find_losses, self._log.directory, self._publisher.newest)
        if self._observer.has_new_copy or self._due.is_set():
            return  # the image was not the leader's, and another review follows
        for path, loss in losses.items():
            if not loss:
                self._log.files.discard(path)
                LOG.info("Removed %s, because nothing in it is lost", path)
                continue
            LOG.warning(
                "%s has metadata that the cluster lacks: %s. If that was deleted while this node was away, delete the "
                "file. Otherwise the controllers have lost metadata. To return to the file's, stop all nodes, and move "
                "__cluster_metadata-0 away on each. Unpack the file into a new one on this node, and give the "
                "directories that end in -stray their old names on each broker, in place of any newer ones. Then "
                "continue with step 3 of the following. %s",
                path,
                loss,
                self._observer.advice.restore_controllers(),
            )


def find_losses(directory: str, image: MetadataImage) -> dict[str, str]:
    """Returns for each precautionary copy what only that copy has, or an empty text. Raises OSError."""
    from zipfile import BadZipFile

    losses = {}
    known = _Contents(image_to_records(image)).items
    deleted: set[Hashable] | None = None
    for copy in filter(is_precaution, reversed(copies_in(directory))):
        try:
            contents = _Contents(_records_of_copy(copy.path))
            missing = {item for item in contents.items - known if item[0] not in contents.deleted}
            if missing and deleted is None:
                deleted = deleted_in(Path(directory))
        except (BadZipFile, KafkaError, MalformedFrame) as error:
            LOG.warning("Keeping %s, because it cannot be compared with the metadata: %s", copy.path, error)
            continue
        missing = {item for item in missing if item[0] not in (deleted or ())}
        known |= missing
        names = sorted({contents.names.get(owner, f"topic id {owner}") for owner, _ in missing})
        more = f" and {len(names) - _MAX_NAMES} more" if len(names) > _MAX_NAMES else ""
        losses[copy.path] = ", ".join(names[:_MAX_NAMES]) + more
    return losses


def deleted_in(metadata_log: Path) -> set[Hashable]:
    """Returns the topic ids, ACL ids and credentials that records in the log delete.

    Reads the files, because only the event loop may use the open log. Raises OSError, KafkaError, MalformedFrame.
    """
    deleted: set[Hashable] = set()
    for segment in metadata_log.glob("*.log"):
        with suppress(FileNotFoundError):  # retention has deleted the segment
            deleted |= _Contents(_records(segment.read_bytes())).deleted
    return deleted


class _Contents:
    """The entities that some metadata records create and delete."""

    def __init__(self, records: Iterable[Message]) -> None:
        self.items: set[_Item] = set()
        self.deleted: set[Hashable] = set()
        self.names: dict[Hashable, str] = {}
        for record in records:
            self._add(record)

    def _add(self, record: Any) -> None:
        match type(record).__name__:
            case "TopicRecord":
                self.names[record.topic_id] = f"topic {record.name}"
            case "PartitionRecord":
                self.items.add((record.topic_id, record.partition_id))
            case "AccessControlEntryRecord":
                self.items.add((record.id, 0))
                self.names[record.id] = f"an ACL of {record.principal}"
            case "UserScramCredentialRecord":
                self.items.add(((record.name, record.mechanism), 0))
                self.names[record.name, record.mechanism] = f"a credential of {record.name}"
            case "RemoveTopicRecord":
                self.deleted.add(record.topic_id)
            case "RemoveAccessControlEntryRecord":
                self.deleted.add(record.id)
            case "RemoveUserScramCredentialRecord":
                self.deleted.add((record.name, record.mechanism))


def _records_of_copy(path: str) -> Iterator[Message]:
    from zipfile import ZipFile

    with ZipFile(native(path)) as archive:
        for name in archive.namelist():
            yield from _records(archive.read(name))


def _records(data: bytes) -> Iterator[Message]:
    """Yields the metadata records of a segment or a snapshot."""
    for header, at in iterate_batches(data):
        if not header.is_control:
            yield from (parse_record(record.value or b"")[0] for record in iterate_records(data, at))
