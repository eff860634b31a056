"""WriteTxnMarkers with slow followers."""

import trio
from trio.testing import MockClock

from pykbroker.broker.handlers.broker.write_txn_markers import handle
from pykbroker.broker.request import RequestContext
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.write_txn_markers import WriteTxnMarkersRequest
from tests.broker.handlers.broker.test_write_txn_markers import marker
from tests.support.memory_replicas import NODE_ID, MemoryBroker, partition_image
from tests.support.requests.asker import Topic


async def test_an_unreplicated_marker_times_out(stand: MemoryBroker, autojump_clock: MockClock) -> None:
    """The coordinator will retry, so the partition keeps no waiter."""
    stand.create("t")
    followed = partition_image(NODE_ID, 0)._replace(replicas=(NODE_ID, 2), isr=(NODE_ID, 2))
    stand.set_partition("t", followed)
    asked = marker(Topic("t", Uuid.random()), 77_003, 0)
    ctx = RequestContext(ApiKey.WRITE_TXN_MARKERS, 2, received_at=trio.current_time())
    # The fixture implements the part of Services that this handler uses.
    response = await handle(stand, ctx, WriteTxnMarkersRequest(markers=[asked]))
    assert response.markers[0].topics[0].partitions[0].error_code == ErrorCode.REQUEST_TIMED_OUT
    assert trio.current_time() == ctx.received_at + stand.config.request_timeout_ms / 1000
    assert not stand.partition("t").waiters
