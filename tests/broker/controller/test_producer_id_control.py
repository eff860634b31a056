import random

import pytest

from pykbroker.broker.controller.producer_id_control import BLOCK_SIZE, MAX_PRODUCER_ID, allocate_producer_ids
from pykbroker.broker.metadata.image import MetadataImage, ProducerIdsImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.persisted.metadata.register_broker_record import RegisterBrokerRecord
from tests.broker.metadata.history import replay

FRESH = replay(MetadataImage.empty("c"), [RegisterBrokerRecord(broker_id=1, broker_epoch=5)])
IMAGE = FRESH._replace(producer_ids=ProducerIdsImage(0))
RNG = random.Random(1)


def test_new_clusters_start_at_different_random_producer_ids():
    firsts = [allocate_producer_ids(FRESH, 1, 5, random.Random(seed))[1].first for seed in range(1000)]
    assert len(set(firsts)) == len(firsts)
    assert all(first % BLOCK_SIZE == 0 for first in firsts)
    assert min(firsts) >= 0
    assert max(firsts) < 2**51  # leaves room for later blocks, since some clients store ids as doubles


def test_the_second_block_of_a_fresh_cluster_follows_the_first():
    records, first = allocate_producer_ids(FRESH, 1, 5, RNG)
    _, second = allocate_producer_ids(replay(FRESH, records), 1, 5, RNG)
    assert second.first == first.first + BLOCK_SIZE


def test_blocks_are_consecutive():
    image, firsts = IMAGE, []
    for _ in range(3):
        records, block = allocate_producer_ids(image, 1, 5, RNG)
        firsts.append(block.first)
        assert block.size == BLOCK_SIZE == 1000
        image = replay(image, records)
    assert firsts == [0, 1000, 2000]
    assert image.producer_ids.next_producer_id == 3000


def test_record_names_the_requesting_broker():
    [record], _ = allocate_producer_ids(IMAGE, 1, 5, RNG)
    assert (record.broker_id, record.broker_epoch, record.next_producer_id) == (1, 5, 1000)


@pytest.mark.parametrize(("broker", "epoch"), [(1, 4), (1, 6), (2, 5)])
def test_allocation_requires_the_current_broker_epoch(broker, epoch):
    with pytest.raises(KafkaError) as caught:
        allocate_producer_ids(IMAGE, broker, epoch, RNG)
    assert caught.value.code == ErrorCode.STALE_BROKER_EPOCH


def test_exhausted_producer_ids_do_not_wrap_around():
    last = IMAGE._replace(producer_ids=ProducerIdsImage(MAX_PRODUCER_ID - BLOCK_SIZE))
    records, block = allocate_producer_ids(last, 1, 5, RNG)
    assert block.first + block.size == MAX_PRODUCER_ID
    with pytest.raises(KafkaError) as caught:
        allocate_producer_ids(replay(last, records), 1, 5, RNG)
    assert caught.value.code == ErrorCode.UNKNOWN_SERVER_ERROR


def test_two_controllers_that_continue_one_copy_of_the_log_hand_out_different_ids() -> None:
    records, old = allocate_producer_ids(FRESH, 1, 5, RNG)
    copy, inherited = replay(FRESH, records), old.first + 1000
    firsts = {allocate_producer_ids(copy, 1, 5, RNG, inherited_id=inherited)[1].first for _ in range(2)}
    assert len(firsts) == 2
    assert min(firsts) > inherited
    assert allocate_producer_ids(copy, 1, 5, RNG, from_zero=True, inherited_id=inherited)[1].first == inherited
