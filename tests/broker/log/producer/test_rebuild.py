"""Rebuilds producer state from a snapshot and the batches after it."""

from pathlib import Path

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.producer.rebuild import catch_up
from pykbroker.broker.log.producer.state import ProducerStateManager
from tests.support.topic_logs import append, batch, open_log


def test_batches_after_the_snapshot_are_replayed_up_to_the_end(tmp_path: Path) -> None:
    log = open_log(tmp_path / "t-0", segment_bytes=300)
    for sequence in range(8):
        append(log, batch(producer_id=5, producer_epoch=0, base_sequence=sequence), origin="client")
    producers = ProducerStateManager(Files(), log.directory, log.topic_partition, 2**31 - 1)
    catch_up(producers, log.segments, 6)
    assert producers.producers[5].last_sequence == 5
    assert producers.map_end_offset == 6
    catch_up(producers, log.segments, log.log_end_offset)
    assert producers.producers[5].last_sequence == 7
