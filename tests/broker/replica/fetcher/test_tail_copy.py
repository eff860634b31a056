"""A follower saves records that may be committed before it truncates them, and only those."""

import errno
from zipfile import ZipFile

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log.directory.saved_copies import copies_in
from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.replica.fetcher.follower import Follower, Outcome
from pykbroker.broker.replica.fetcher.tail_copy import RETRY_PAUSE
from pykbroker.broker.replica.replication import Replication, ReplicationSettings
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import EpochEndOffset
from tests.broker.replica.fetcher.test_follower import FollowerSetup, Truncation, records
from tests.support.topic_logs import NOW

DIVERGING = EpochEndOffset(epoch=4, end_offset=3)


def saved(setup):
    contents = []
    for copy in copies_in(setup.log.directory):
        with ZipFile(copy.path) as archive:
            contents.append(b"".join(map(archive.read, archive.namelist())))
    return contents


def in_background(setup):
    copies = []
    setup.follower = Follower(setup.partition, Truncation(), lambda copy: copies.append(copy) or True)
    return copies


@pytest.mark.parametrize(
    ("high_watermark", "has_crashed", "tail_epoch", "is_saved"),
    [(4, False, 8, True), (3, False, 6, False), (0, True, 6, True), (0, True, 8, False)],
    ids=["committed", "graceful restart", "crash", "crash and ordinary failover"],
)
def test_what_is_saved(tmp_path, high_watermark, has_crashed, tail_epoch, is_saved):
    setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, tail_epoch), high_watermark=high_watermark)
    setup.partition.recovered_end = 5 * has_crashed
    assert setup.diverge(4, 3) == (3, 4)
    assert saved(setup) == [records(3, 2, tail_epoch)] * is_saved


def test_an_emptied_leader_has_all_segments_saved(tmp_path):
    setup = FollowerSetup(tmp_path, (0, 3, 4), high_watermark=3)
    setup.log.roll(NOW)
    append_as_follower(setup.log, records(3, 2, 6), NOW)
    copies = in_background(setup)
    setup.take(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)
    assert setup.follower.looked_up(0, 0) is Outcome.RETRIED
    copies[0].finish(copies[0].run())
    assert setup.follower.looked_up(0, 0) is Outcome.CONTINUE
    assert (setup.log.log_end_offset, saved(setup)) == (0, [records(0, 3, 4) + records(3, 2, 6)])


def test_a_follower_behind_the_leaders_log_start_saves_nothing(tmp_path):
    setup = FollowerSetup(tmp_path, (0, 3, 4), high_watermark=3)
    setup.take(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)
    setup.follower.looked_up(90, 0)
    setup.follower.looked_up(50, 0)
    assert (setup.log.log_start_offset, saved(setup)) == (50, [])


def test_the_truncation_waits_for_a_copy_that_covers_it(tmp_path):
    setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6), high_watermark=5)
    copies = in_background(setup)
    assert [setup.take(diverging_epoch=DIVERGING) for _ in range(2)] == [Outcome.RETRIED] * 2
    [copy] = copies
    copy.finish(copy.run())
    assert setup.take(diverging_epoch=EpochEndOffset(epoch=1, end_offset=0)) is Outcome.RETRIED
    assert setup.log.log_end_offset == 5
    copies[1].finish(copies[1].run())
    assert setup.diverge(1, 0) == (0, -1)


def test_a_log_without_epochs_waits_for_its_copy(tmp_path):
    setup = FollowerSetup(tmp_path, (0, 3, -1), high_watermark=3)
    append_as_follower(setup.log, records(3, 2, -1), NOW)
    setup.partition.recovered_end = 5
    [copy] = in_background(setup)
    setup.take(records(3), 4)
    assert (setup.follower.fetch_offset, setup.log.log_end_offset) == (3, 5)
    copy.finish(copy.run())
    setup.take(records(3), 4)
    assert (setup.log.log_end_offset, saved(setup)) == (3, [records(3, 2, -1)])


def test_nothing_is_deleted_while_the_disk_is_full(tmp_path, caplog):
    setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6), high_watermark=5)
    setup.files.failing["pwrite"] = errno.ENOSPC
    assert setup.take(diverging_epoch=DIVERGING) is Outcome.RETRIED
    assert (setup.log.log_end_offset, saved(setup)) == (5, [])
    assert "it keeps them and does not follow the leader" in caplog.text
    setup.files.failing.clear()
    setup.log.clock.advance(RETRY_PAUSE)
    assert setup.diverge(4, 3) == (3, 4)
    assert saved(setup) == [records(3, 2, 6)]


@pytest.mark.parametrize("is_retired", [False, True])
@pytest.mark.parametrize(
    ("min_isr", "acks", "is_saved"),
    [(3, 1, True), (3, 0, True), (3, -1, False), (2, 1, False)],
    ids=["acks=1", "acks=0", "never acknowledged", "ordinary failover"],
)
def test_a_leader_below_the_minimum_isr_saves_what_it_has_acknowledged(tmp_path, is_retired, min_isr, acks, is_saved):
    setup = FollowerSetup(tmp_path, (0, 3, 4), high_watermark=3)
    partition, log = setup.partition, setup.log
    log.update_config(TopicConfig.build(BrokerConfig(), {"min.insync.replicas": str(min_isr)}))
    replication = Replication(1, log.clock, Truncation(), ReplicationSettings())
    image = partition.image._replace(leader=1, leader_epoch=10, replicas=(1, 2, 3), isr=(1, 2, 3))
    partition.apply(image, replication)
    partition.append(records(0, 2), acks, NOW)
    partition.apply(image._replace(isr=(1, 2)), replication)
    if is_retired:
        partition.retire()  # a stop without a controlled shutdown
    partition.apply(image._replace(leader=2, leader_epoch=11, isr=(2,)), replication)
    setup.follower = Follower(partition, Truncation())
    assert setup.diverge(4, 3) == (3, 4)
    assert (len(saved(setup)), partition.acknowledged_end) == (is_saved, 3 * is_saved)
