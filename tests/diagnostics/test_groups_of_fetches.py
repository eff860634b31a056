"""The rules find the group and the start of a fetching connection, from single requests."""

import pytest

from pykbroker.diagnostics.positions import EARLIEST, LATEST
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestTopic
from pykbroker.testing import KafkaBroker
from tests.diagnostics.test_recent_clients import look_up_offset
from tests.support.kit_client import Wire


@pytest.mark.parametrize("ends", [[LATEST], [EARLIEST, LATEST]])
@pytest.mark.parametrize("lists_elsewhere", [False, True])
def test_a_start_at_the_end_is_reported_however_the_client_lists_offsets(ends, lists_elsewhere):
    with KafkaBroker(topics={"t": 2}) as kafka, Wire(kafka) as coordinator, Wire(kafka) as leader:
        kafka.produce("t", "old", partition=0)  # the other partition stays empty
        look_up_offset(coordinator, "billing")
        coordinator.ask(OffsetFetchRequest("billing", [OffsetFetchRequestTopic("t", [0, 1])]), 5)
        for end in ends:
            topics = [ListOffsetsTopic("t", [ListOffsetsPartition(number, timestamp=end) for number in (0, 1)])]
            (coordinator if lists_elsewhere else leader).ask(ListOffsetsRequest(replica_id=-1, topics=topics), 5)
        partitions = [FetchPartition(0, fetch_offset=1), FetchPartition(1, fetch_offset=0)]
        leader.ask(FetchRequest(topics=[FetchTopic("t", partitions=partitions)]), 12)
        kafka.events()
        kafka.clock.advance(seconds=6)
        assert [(event.rule, event.group) for event in kafka.events()] == [("starts_at_end", "billing")]
