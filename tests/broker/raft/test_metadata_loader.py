"""The loader turns committed batches into metadata images, including transactions and snapshots."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from pykbroker.broker.metadata.delta import MetadataDelta, ReplayError
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.raft.metadata_loader import MetadataLoader
from pykbroker.broker.raft.metadata_log import LoadedBatch
from pykbroker.broker.raft.replicated_log import ReplicatedLog
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId, render
from pykbroker.protocol.message import Message
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.protocol.persisted.metadata.abort_transaction_record import AbortTransactionRecord
from pykbroker.protocol.persisted.metadata.begin_transaction_record import BeginTransactionRecord
from pykbroker.protocol.persisted.metadata.end_transaction_record import EndTransactionRecord
from pykbroker.protocol.persisted.metadata.remove_topic_record import RemoveTopicRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from pykbroker.record.builder import SimpleRecord, build_batch
from tests.broker.metadata.history import uuid
from tests.broker.raft.test_replicated_log import open_log
from tests.support.metadata_logs import setting


class Follower:
    """A log with its loader. Records each published update as (offset before, offset after)."""

    def __init__(self, folder: Path) -> None:
        self.log: ReplicatedLog = open_log(folder)
        self.publisher = MetadataPublisher("c")
        self.loader = MetadataLoader(self.log, self.publisher)
        self.updates: list[tuple[int, int]] = []
        self.deltas: list[MetadataDelta] = []
        self.publisher.subscribe(self)

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        self.updates.append((delta.base.offset, image.offset))
        self.deltas.append(delta)

    def append(self, *records: Message) -> None:
        entries = [SimpleRecord(None, frame_record(record, 0), (), 5) for record in records]
        batch = build_batch(entries, base_offset=self.log.end_offset, leader_epoch=1)
        self.log.append_as_follower(batch, 1)

    def commit(self) -> bool:
        self.log.commit(self.log.end_offset)
        return self.loader.catch_up()

    def install(self, end_offset: int, *records: Message) -> None:
        download = self.log.start_download(SnapshotId(end_offset, 1))
        download.add(b"".join(render([frame_record(each, 0) for each in records], epoch=1, timestamp=1, now_ms=1)))
        download.finish()

    @property
    def settings(self) -> dict[str, str]:
        return dict(self.publisher.image.configs.resources.get((2, "t"), {}))


@pytest.fixture
def follower(tmp_path: Path) -> Follower:
    return Follower(tmp_path)


def test_what_was_committed_together_is_published_together(follower: Follower) -> None:
    follower.append(setting("a", "1"))
    follower.append(setting("b", "2"), setting("a", "3"))
    assert not follower.loader.catch_up()
    assert follower.commit()
    assert (follower.updates, follower.settings) == ([(-1, 2)], {"a": "3", "b": "2"})
    assert not follower.commit()
    follower.append(setting("c", "4"))
    assert follower.commit()
    assert follower.updates[1:] == [(2, 3)]


def test_a_transaction_is_published_when_it_has_ended(follower: Follower) -> None:
    follower.append(BeginTransactionRecord(name="x"))
    follower.append(setting("a"))
    assert not follower.commit()
    assert not follower.loader.is_current
    follower.append(setting("b"))
    assert not follower.commit()
    follower.append(EndTransactionRecord())
    assert follower.commit()
    assert (follower.updates, sorted(follower.settings), follower.loader.is_current) == ([(-1, 3)], ["a", "b"], True)


def test_an_aborted_transaction_changes_nothing_but_the_offset(follower: Follower) -> None:
    follower.append(setting("a"))
    follower.append(BeginTransactionRecord(name="x"), setting("b"))
    assert not follower.commit()
    follower.append(AbortTransactionRecord())
    assert follower.commit()
    assert (follower.updates, sorted(follower.settings)) == ([(-1, 3)], ["a"])


def test_snapshot_delta_includes_what_the_snapshot_no_longer_has(follower: Follower) -> None:
    follower.append(TopicRecord(name="t", topic_id=uuid(1)), TopicRecord(name="u", topic_id=uuid(2)), setting("a", "1"))
    follower.commit()
    follower.install(40, TopicRecord(name="u", topic_id=uuid(2)), TopicRecord(name="v", topic_id=uuid(3)))
    assert follower.loader.catch_up()
    assert follower.updates[1:] == [(2, 39)]
    delta = follower.deltas[1]
    assert (delta.changed_topics, list(delta.deleted_topics)) == ({uuid(3)}, [uuid(1)])
    assert delta.changed_configs == {(2, "t")}
    assert sorted(follower.publisher.image.topics.by_name) == ["u", "v"]


def test_snapshot_discards_an_open_transaction(follower: Follower) -> None:
    follower.append(BeginTransactionRecord(name="x"), setting("a"))
    follower.commit()
    follower.install(40, setting("b"))
    follower.loader.catch_up()
    follower.append(setting("c"))
    follower.commit()
    assert (sorted(follower.settings), follower.publisher.image.offset) == (["b", "c"], 40)


def test_current_means_published_up_to_the_high_watermark(follower: Follower) -> None:
    assert not follower.loader.is_current
    follower.append(setting("a"))
    follower.log.commit(1)
    assert not follower.loader.is_current
    follower.loader.catch_up()
    assert follower.loader.is_current


def test_loading_only_a_snapshot_is_not_current(follower: Follower) -> None:
    """Otherwise a starting broker would treat its replicas of newer topics as strays."""
    follower.install(40, setting("a"))
    follower.loader.catch_up()
    assert not follower.loader.is_current
    follower.append(setting("b"))
    follower.commit()
    assert (sorted(follower.settings), follower.loader.is_current) == (["a", "b"], True)


def test_loader_is_not_current_until_the_leader_has_a_high_watermark(tmp_path: Path) -> None:
    """A new leader has no high watermark until its followers fetch. A restarting broker may have only a snapshot."""
    Follower(tmp_path).install(40, setting("a"))
    again = Follower(tmp_path)
    again.append(setting("b"))
    again.log.commit(-1)
    again.loader.catch_up()
    assert (again.log.high_watermark, again.loader.is_current) == (40, False)
    again.log.commit(41)
    again.loader.catch_up()
    assert (again.log.high_watermark, again.loader.is_current) == (41, True)


def test_record_that_cannot_be_replayed_raises(follower: Follower) -> None:
    follower.append(RemoveTopicRecord(topic_id=uuid(9)))
    with pytest.raises(ReplayError):
        follower.commit()


def test_a_snapshot_that_replaces_the_image_at_the_same_offset_is_reported() -> None:
    log = SimpleNamespace(committed=lambda: [LoadedBatch(5, 1, 0, [], is_snapshot=True)])
    loader = MetadataLoader(log, MetadataPublisher(""))
    assert [loader.catch_up(), loader.catch_up()] == [True, True]
