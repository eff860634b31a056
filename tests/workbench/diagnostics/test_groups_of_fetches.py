"""The rules find the group and the start of a fetching connection, from single requests."""

from types import SimpleNamespace

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestTopic
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.diagnostics.positions import EARLIEST, LATEST
from pykbroker.workbench.diagnostics.remote.facts import ActiveGroups, Committed, History, Result
from pykbroker.workbench.diagnostics.remote.group_log import Assignment
from pykbroker.workbench.diagnostics.remote.strangers import Strangers
from pykbroker.workbench.diagnostics.requests import Peer
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.state.model import Member
from tests.support.kit_client import Wire
from tests.support.waiting import eventually
from tests.workbench.diagnostics.test_recent_clients import commit, fetch, look_up_offset, write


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


def test_a_consumer_that_reconnects_at_each_seek_is_reported_as_stuck():
    with KafkaBroker(topics={"t": 1}) as kafka, Wire(kafka) as coordinator:
        write(kafka, 3)
        look_up_offset(coordinator, "g")
        assert commit(coordinator, 1) == 0
        look_up_offset(coordinator, "g")

        def fail_again():
            with Wire(kafka) as leader:
                fetch(leader, 1)
            kafka.clock.advance(seconds=2)
            return [(event.rule, event.group) for event in kafka.events()]

        assert eventually(fail_again) == [("stuck_record", "g")]


def test_another_leader_follows_a_consumer_that_reconnects():
    partition = TopicPartition("t", 0)
    member = Member("m", "app", "host", frozenset("t"), frozenset([partition]))
    values = {
        History: SimpleNamespace(assignments=[Assignment("g", member, 0)]),
        ActiveGroups: [SimpleNamespace(name="g", members=[member])],
        Committed: {partition: 1},
    }
    facts = SimpleNamespace(get=lambda query, at: Result(at, values[type(query)]), forget=lambda _: None)
    strangers = Strangers()

    def identify(port, *, has_namesake=False):
        peer = Peer("app", "host", port, "host", 9092, "PLAINTEXT", "")
        strangers.add(Start("", peer, partition, None, 1, None), 1, has_namesake=has_namesake)
        [(_, start)] = strangers.identify(facts)
        return start and (start.group, start.has_reconnected)

    assert [identify(1), identify(2), identify(3, has_namesake=True)] == [("g", False), ("g", True), None]
