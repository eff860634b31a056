import pytest

from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.allocate_producer_ids import AllocateProducerIdsRequest
from tests.support.controller_nodes import ControllerNode, now


@pytest.fixture
def node(tmp_path):
    node = ControllerNode(tmp_path).start()
    node.bring_up(1)
    return node


def test_forwarded_request_is_handled_by_the_local_controller(node):
    request = AllocateProducerIdsRequest(broker_id=1, broker_epoch=node.epochs[1])
    response = now(node.link.forward(RequestContext(ApiKey.ALLOCATE_PRODUCER_IDS, 0), request))
    assert response.producer_id_len == 1000
    assert node.image.producer_ids.next_producer_id == response.producer_id_start + 1000


def test_handlers_are_imported_once(node):
    first = node.link.handler(ApiKey.CREATE_TOPICS)
    assert first is node.link.handler(ApiKey.CREATE_TOPICS)
    assert first.__name__ == "pykbroker.broker.handlers.controller.create_topics"


@pytest.mark.parametrize("api", [ApiKey.PRODUCE, ApiKey.JOIN_GROUP, 999, -1])
def test_non_controller_api_is_rejected(node, api):
    with pytest.raises(KafkaError) as caught:
        now(node.link.forward(RequestContext(api, 0), AllocateProducerIdsRequest()))
    assert caught.value.code == ErrorCode.INVALID_REQUEST


def test_link_allocates_consecutive_producer_id_blocks(node):
    first, _ = now(node.link.allocate_producer_ids())
    assert now(node.link.allocate_producer_ids()) == (first + 1000, 1000)


def test_unregistered_broker_gets_no_producer_ids(tmp_path):
    node = ControllerNode(tmp_path).start()
    with pytest.raises(KafkaError) as caught:
        now(node.link.allocate_producer_ids())
    assert caught.value.code == ErrorCode.STALE_BROKER_EPOCH
