"""How one response from the leader changes a follower's log."""

import errno
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

import pytest

from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.metadata.topics import RECOVERING
from pykbroker.broker.replica.fetcher.follower import Follower, Outcome
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.replica.topic_stats import TopicStats
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import EpochEndOffset, PartitionData
from pykbroker.protocol.sentinels import EARLIEST, LATEST
from tests.support.memory_replicas import partition_image
from tests.support.topic_logs import NOW, FailingFiles, batch, open_log

LEADER = 2


class Truncation:
    """Truncates the log directly, without writing checkpoints."""

    def truncations(self) -> AbstractContextManager[None]:
        return nullcontext()

    def truncate_to(self, log: UnifiedLog, offset: int) -> bool:
        return log.truncate_to(offset)

    def truncate_fully_and_start_at(self, log: UnifiedLog, offset: int) -> None:
        log.truncate_fully_and_start_at(offset)

    def save_start_offset(self, log: UnifiedLog) -> None:
        self.saved_start = log.log_start_offset


class FollowerSetup:
    """A follower in leader epoch 9, whose log has the given (base offset, record count, epoch) batches."""

    def __init__(self, folder: Path, *batches: tuple[int, int, int], high_watermark: int = 0) -> None:
        self.files = FailingFiles()
        self.log = open_log(folder / "t-0", files=self.files)
        for base_offset, count, epoch in batches:
            append_as_follower(self.log, records(base_offset, count, epoch), NOW)
        self.log.update_high_watermark(high_watermark)
        image = partition_image(LEADER, 9)._replace(replicas=(LEADER, 1), isr=(LEADER,))
        self.partition = Partition(self.log.topic_partition, image.directories[0], 1, self.log, image, TopicStats())
        self.partition.apply(image)
        self.truncation = Truncation()
        self.follower = Follower(self.partition, self.truncation)

    def take(self, data: bytearray | bytes = b"", high_watermark: int = 0, **fields: object) -> Outcome:
        fields.setdefault("log_start_offset", 0)
        return self.follower.take(PartitionData(records=data, high_watermark=high_watermark, **fields), NOW)

    def diverge(self, epoch: int, end_offset: int) -> tuple[int, int]:
        """Handles a diverging epoch response and returns (next fetch offset, last fetched epoch)."""
        assert self.take(diverging_epoch=EpochEndOffset(epoch=epoch, end_offset=end_offset)) is Outcome.CONTINUE
        assert self.follower.fetch_offset == self.log.log_end_offset
        return self.follower.fetch_offset, self.follower.last_fetched_epoch


def records(base_offset: int, count: int = 1, epoch: int = 9) -> bytearray:
    return batch((NOW,) * count, base_offset=base_offset, leader_epoch=epoch)


class TestStoring:
    def test_fetching_continues_at_the_log_end(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6))
        wanted = setup.follower.wanted(1000)
        assert wanted == (9, 5, 6, 0, 1000)
        assert setup.take(records(5, 2, 9), 6) is Outcome.CONTINUE
        assert setup.follower.wanted(1000) == (9, 7, 9, 0, 1000)
        assert (setup.log.high_watermark, setup.follower.lag) == (6, 0)

    def test_an_empty_response_moves_the_high_watermark(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4))
        assert (setup.follower.lag, setup.follower.is_in_sync) == (None, False)
        setup.take(b"", 99)
        assert (setup.log.high_watermark, setup.follower.lag, setup.follower.is_in_sync) == (3, 96, False)
        setup.take(b"", 3)
        assert setup.follower.is_in_sync

    def test_the_leaders_log_start_offset_is_adopted(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4))
        setup.take(b"", 3, log_start_offset=2)
        assert (setup.log.log_start_offset, setup.follower.wanted(1).log_start_offset) == (2, 2)
        assert setup.truncation.saved_start == 2

    def test_a_corrupt_batch_is_fetched_again(self, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
        setup = FollowerSetup(tmp_path)
        broken = records(0)
        broken[-1] ^= 1
        assert setup.take(broken, 1) is Outcome.RETRIED
        assert "Found invalid messages during fetch for partition t-0 offset 0" in caplog.text
        assert (setup.follower.fetch_offset, setup.log.log_end_offset, setup.log.high_watermark) == (0, 0, 0)
        assert setup.take(records(0), 1) is Outcome.CONTINUE

    def test_the_leaders_log_may_start_inside_a_batch(self, tmp_path: Path) -> None:
        """DeleteRecords moved the leader's start to 7. Its first batch begins at 5, and so does our segment."""
        setup = FollowerSetup(tmp_path)
        setup.log.truncate_fully_and_start_at(7)
        setup.follower = Follower(setup.partition, Truncation())
        assert setup.take(records(5, 5), 10, log_start_offset=7) is Outcome.CONTINUE
        assert (setup.log.log_start_offset, setup.log.log_end_offset, setup.log.segments[0].base_offset) == (7, 10, 5)

    def test_a_batch_that_overlaps_the_log_fails_the_partition(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4))
        assert setup.take(records(2, 5), 7) is Outcome.FAILED
        assert setup.log.log_end_offset == 3

    def test_an_unexpected_log_end_offset_fails_the_partition(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4))
        append_as_follower(setup.log, records(3), NOW)
        assert setup.take(records(3), 4) is Outcome.FAILED

    def test_a_write_error_fails_the_partition(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path)
        setup.files.failing["pwrite"] = errno.EIO
        assert setup.take(records(0), 1) is Outcome.FAILED

    def test_an_unexpected_exception_fails_the_partition(
        self, tmp_path: Path, caplog: pytest.LogCaptureFixture
    ) -> None:
        """As in Kafka, only this partition fails. The traceback is logged."""
        setup = FollowerSetup(tmp_path)
        setup.partition.listeners.append(lambda _: 1 / 0)
        assert setup.take(records(0), 1) is Outcome.FAILED
        assert caplog.records[-1].exc_info is not None

    def test_a_log_without_epochs_is_truncated_to_the_high_watermark(self, tmp_path: Path) -> None:
        """Without epochs, the log cannot be compared with the leader's."""
        setup = FollowerSetup(tmp_path, (0, 3, -1), (3, 2, -1), high_watermark=3)
        assert setup.follower.wanted(1) == (9, 3, -1, 0, 1)


class TestDiverging:
    def test_truncates_to_the_leaders_end_of_a_shared_epoch(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 1, 4), (4, 2, 6))
        assert setup.diverge(4, 3) == (3, 4)
        assert setup.log.leader_epochs.entries == [(4, 0)]

    def test_truncates_to_its_own_end_of_the_epoch_if_that_is_lower(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6))
        assert setup.diverge(4, 50) == (3, 4)

    def test_an_unknown_epoch_truncates_to_the_end_of_the_previous_one(self, tmp_path: Path) -> None:
        """KIP-279: the leader compares the logs again on the next fetch."""
        setup = FollowerSetup(tmp_path, (0, 3, 2), (3, 2, 6))
        assert setup.diverge(5, 4) == (3, 2)

    def test_an_epoch_older_than_the_log_truncates_everything(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6))
        assert setup.diverge(1, 0) == (0, -1)

    def test_truncates_below_the_high_watermark_after_an_unclean_election(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6), high_watermark=5)
        assert setup.diverge(4, 3) == (3, 4)
        assert setup.log.high_watermark == 3

    @pytest.mark.parametrize(
        ("high_watermark", "recovery_state", "is_reported"), [(5, 0, True), (0, RECOVERING, True), (3, 0, False)]
    )
    def test_only_an_unclean_election_is_reported_as_a_loss(
        self, tmp_path, caplog, high_watermark, recovery_state, is_reported
    ):
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6), high_watermark=high_watermark)
        setup.partition.apply(setup.partition.image._replace(leader_recovery_state=recovery_state))
        setup.diverge(4, 3)
        assert ("t-0 has lost offsets 3 to 4" in caplog.text) == is_reported

    def test_the_offsets_in_a_diverging_response_are_ignored(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6), high_watermark=2)
        diverging = EpochEndOffset(epoch=4, end_offset=3)
        setup.take(b"", 5, log_start_offset=2, diverging_epoch=diverging)
        assert (setup.log.high_watermark, setup.log.log_start_offset) == (2, 0)

    def test_a_truncation_error_after_a_lookup_fails_the_partition(self, tmp_path: Path) -> None:
        setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6))
        setup.files.failing["truncate"] = errno.EIO
        assert setup.take(diverging_epoch=EpochEndOffset(epoch=4, end_offset=3)) is Outcome.FAILED


class TestErrors:
    @pytest.mark.parametrize(
        "code",
        [
            ErrorCode.UNKNOWN_LEADER_EPOCH,
            ErrorCode.NOT_LEADER_OR_FOLLOWER,
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            ErrorCode.UNKNOWN_TOPIC_ID,
            ErrorCode.INCONSISTENT_TOPIC_ID,
            ErrorCode.KAFKA_STORAGE_ERROR,
        ],
    )
    def test_transient_errors_are_retried(self, tmp_path: Path, code: int) -> None:
        setup = FollowerSetup(tmp_path)
        assert setup.take(error_code=code) is Outcome.RETRIED

    def test_a_fenced_epoch_waits_for_new_metadata(self, tmp_path: Path) -> None:
        assert FollowerSetup(tmp_path).take(error_code=ErrorCode.FENCED_LEADER_EPOCH) is Outcome.FENCED


class TestLookingUp:
    def out_of_range(self, tmp_path: Path, *batches: tuple[int, int, int]) -> FollowerSetup:
        setup = FollowerSetup(tmp_path, *batches)
        assert setup.take(error_code=ErrorCode.OFFSET_OUT_OF_RANGE) is Outcome.CONTINUE
        assert (setup.follower.lookup, setup.follower.is_ready(99.0)) == (LATEST, False)
        return setup

    def test_truncates_to_a_shorter_leader_log(self, tmp_path: Path) -> None:
        setup = self.out_of_range(tmp_path, (0, 3, 4), (3, 2, 6))
        assert setup.follower.looked_up(3, 0) is Outcome.CONTINUE
        assert setup.follower.wanted(1) == (9, 3, 4, 0, 1)
        assert (setup.follower.is_ready(99.0), setup.follower.lag) == (True, 0)

    def test_restarts_at_a_leader_log_start_past_its_own_end(self, tmp_path: Path) -> None:
        setup = self.out_of_range(tmp_path, (0, 3, 4))
        assert setup.follower.looked_up(90, 0) is Outcome.CONTINUE
        assert setup.follower.lookup == EARLIEST
        assert setup.follower.looked_up(50, 0) is Outcome.CONTINUE
        assert setup.follower.wanted(1) == (9, 50, -1, 50, 1)
        assert (setup.log.log_start_offset, setup.follower.lag) == (50, 40)

    def test_continues_if_the_offset_is_in_range_by_now(self, tmp_path: Path) -> None:
        setup = self.out_of_range(tmp_path, (0, 3, 4))
        setup.follower.looked_up(90, 0)
        setup.follower.looked_up(0, 0)
        assert setup.follower.wanted(1) == (9, 3, 4, 0, 1)
        assert setup.follower.lag == 87

    def test_a_lookup_error_is_retried_unless_the_epoch_is_fenced(self, tmp_path: Path) -> None:
        setup = self.out_of_range(tmp_path, (0, 3, 4))
        setup.follower.looked_up(90, 0)
        assert setup.follower.looked_up(-1, ErrorCode.NOT_LEADER_OR_FOLLOWER) is Outcome.RETRIED
        assert setup.follower.lookup == LATEST, "both questions again: there may be another leader"
        assert setup.follower.looked_up(-1, ErrorCode.FENCED_LEADER_EPOCH) is Outcome.FENCED

    def test_a_truncation_error_fails_the_partition(self, tmp_path: Path) -> None:
        setup = self.out_of_range(tmp_path, (0, 3, 4), (3, 2, 6))
        setup.files.failing["truncate"] = errno.EIO
        assert setup.follower.looked_up(3, 0) is Outcome.FAILED


def test_a_log_that_cannot_be_truncated_is_not_followed(tmp_path: Path) -> None:
    setup = FollowerSetup(tmp_path, (0, 3, 4))
    setup.log.leader_epochs.clear()
    setup.log.update_high_watermark(0)
    setup.files.failing["truncate"] = errno.EIO
    with pytest.raises(KafkaError):
        Follower(setup.partition, Truncation())
