import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.handlers.controller.allocate_producer_ids import handle
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.allocate_producer_ids import AllocateProducerIdsRequest, AllocateProducerIdsResponse
from tests.support.controller_nodes import ControllerNode, now


@pytest.fixture
def node(tmp_path):
    node = ControllerNode(tmp_path).start()
    node.bring_up(1)
    return node


def allocate(node, **fields):
    request = AllocateProducerIdsRequest(**{"broker_id": 1, "broker_epoch": node.epochs[1], **fields})
    return now(handle(node.controller, RequestContext(67, 0), request))


def test_allocates_consecutive_blocks_of_a_thousand_ids(node):
    first = allocate(node).producer_id_start
    assert allocate(node) == AllocateProducerIdsResponse(producer_id_start=first + 1000, producer_id_len=1000)


@pytest.mark.parametrize(("setting", "is_zero"), [("producer.ids", True), ("timing", False)])
def test_the_first_id_is_zero_only_on_request(tmp_path, setting, is_zero):
    node = ControllerNode(tmp_path)
    node.config.has_kafka_producer_ids = BrokerConfig({f"pykbroker.kafka.{setting}": "true"}).has_kafka_producer_ids
    node.start().bring_up(1)
    assert (allocate(node).producer_id_start == 0) == is_zero


def test_no_block_is_given_twice_after_a_restart(node):
    first = allocate(node).producer_id_start
    again = node.again()
    again.epochs = node.epochs
    second = allocate(again).producer_id_start
    assert second > first + 1000, "the log may be a copy that lacks a block"
    assert allocate(again).producer_id_start == second + 1000


def test_a_stale_broker_epoch_is_rejected(node):
    with pytest.raises(KafkaError) as caught:
        allocate(node, broker_epoch=node.epochs[1] - 1)
    assert caught.value.code == ErrorCode.STALE_BROKER_EPOCH
    assert node.image.producer_ids.next_producer_id == -1
