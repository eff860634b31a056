"""WriteTxnMarkers without partitions. These tests patch the handler, so they run only in memory."""

import pytest

from pykbroker.broker.handlers.broker import write_txn_markers
from pykbroker.broker.pending import SLICE
from pykbroker.protocol.messages.write_txn_markers import WritableTxnMarker, WritableTxnMarkerTopic
from tests.broker.handlers.broker.test_write_txn_markers import write
from tests.support.requests.asker import Asker


@pytest.mark.parametrize("topics", [0, 1])
def test_many_empty_markers_yield_to_other_tasks(
    coordinated: Asker, monkeypatch: pytest.MonkeyPatch, topics: int
) -> None:
    turns = []

    async def give_way() -> None:
        turns.append(None)

    monkeypatch.setattr(write_txn_markers, "give_way", give_way)
    empty = [WritableTxnMarkerTopic(name="nowhere", partition_indexes=[])] * topics
    assert write(coordinated, *[WritableTxnMarker(producer_id=1, topics=empty)] * SLICE) == {}
    assert len(turns) == 1 + topics
