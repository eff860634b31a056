"""The kit reads a topic in several pieces, and keeps the arrival order across them."""

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records import read


@pytest.mark.slow
@pytest.mark.parametrize("brokers", [1, 3])
def test_pieces_keep_the_order_of_arrival(brokers, monkeypatch):
    monkeypatch.setattr(read, "MAX_PIECE_WORK", 1)  # Each piece then holds a single read.
    with KafkaBroker(brokers=brokers) as kafka:
        topic = kafka.create_topic(partitions=3)
        written = [
            kafka.produce(topic, bytes(5000), partition=number * number // 7 % 3, timestamp=1000 - number)
            for number in range(40)
        ]
        assert kafka.records(topic) == written
        assert kafka.wait_for_records(topic, 40) == written


@pytest.mark.slow
def test_save_fails_if_a_partition_has_no_leader(tmp_path):
    with KafkaBroker(brokers=2) as kafka:
        topic = kafka.create_topic(partitions=2)
        kafka.stop(1)
        with pytest.raises(LookupError, match="has no leader"):
            kafka.save(topic, tmp_path / "saved")
    assert not (tmp_path / "saved").exists()
