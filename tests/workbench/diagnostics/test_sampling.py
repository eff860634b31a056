"""Which requests are sampled for the diagnostic rules, and the limits on their cost."""

import gc
import sys

import pytest

from pykbroker.protocol import fast_produce
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchResponse, FetchTopic
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestTopic
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.diagnostics import why_loop
from pykbroker.workbench.diagnostics.error_rows import error_rows
from pykbroker.workbench.diagnostics.fetch_outcomes import outcomes
from pykbroker.workbench.diagnostics.requests import SampledRequest, SampledResponse
from pykbroker.workbench.web.diagnostics.tail import Tail
from tests.support.kit_client import Wire, fetch, produce


async def why_of(kit):
    return kit.nodes.any().broker.why


@pytest.fixture
def kafka(monkeypatch):
    monkeypatch.setattr(why_loop, "INTERVAL", 3600)  # the test triggers each sweep itself
    with KafkaBroker() as broker:
        broker.create_topic("orders")
        yield broker


def noted(why):
    return [
        one.is_busy for _, one in why.journal.entries if isinstance(one, SampledRequest) and one.key == ApiKey.PRODUCE
    ]


@pytest.mark.slow
def test_a_busy_connection_is_sampled_after_each_sweep(kafka):
    why = kafka._call(why_of)
    with Wire(kafka) as wire:
        for first_requests in (32, 0):
            for _ in range(50):
                wire.ask(produce("orders"))
            assert noted(why) == [False] * first_requests + [False, True]
            kafka.events()


@pytest.mark.slow
def test_the_first_requests_of_all_connections_share_a_limit(kafka):
    why = kafka._call(why_of)
    for _ in range(10):
        with Wire(kafka) as wire:
            for _ in range(40):
                wire.ask(produce("orders"))
    assert len(noted(why)) == 128 + 10 * 2


@pytest.mark.slow
def test_watcher_gets_every_request_without_adding_to_the_journal(kafka):
    async def take(kit):
        return await Tail.of(kit.nodes.any().broker, "a").take()

    why = kafka._call(why_of)
    kafka._call(take)
    with Wire(kafka) as wire:
        for _ in range(50):
            wire.ask(produce("orders"))
        assert (len(kafka._call(take)["requests"]), noted(why)) == (50, [False] * 33 + [True])


def wide_fetch(topic, partitions):
    entries = [FetchPartition(number, partition_max_bytes=1000) for number in range(partitions)]
    return FetchRequest(topics=[FetchTopic(topic, partitions=entries)], session_epoch=-1, max_bytes=1000)


def fetch_responses(why):
    return [one for _, one in why.journal.entries if isinstance(one, SampledResponse) and one.key == ApiKey.FETCH]


def test_the_rules_do_not_decode_a_whole_fetch_without_errors(kafka, monkeypatch):
    decoded = []
    with Wire(kafka) as wire:
        wire.ask(produce("orders"))
        wire.ask(wide_fetch("orders", 1), 12)
        assert len(fetch_responses(kafka._call(why_of))) == 1
        for kind in (FetchRequest, FetchResponse):
            monkeypatch.setattr(kind, "decode", lambda *_, kind=kind: decoded.append(kind))
        kafka.events()
    assert not decoded


def test_the_rules_work_only_on_the_partitions_whose_offsets_have_moved(kafka):
    kafka.create_topic("wide", partitions=3)
    requests = [wide_fetch("wide", 3) for _ in range(3)]
    requests[1].topics[0].partitions.reverse()
    requests[2].topics[0].partitions[1].fetch_offset = 5
    offsets = []
    with Wire(kafka) as wire:
        for request in requests:
            wire.ask(request, 12)
            (sampled,) = fetch_responses(kafka._call(why_of))
            kafka.events()
            offsets.append([sorted(each.values()) for each in sampled.sampled_request.fetch_offsets])
    assert offsets == [[[0, 0, 0], [0, 0, 0]], [[0, 0, 0], []], [[0, 0, 5], [5]]]


@pytest.mark.parametrize("version", [4, 11, 12])
def test_the_rules_see_the_records_and_errors_of_a_fetch(kafka, version):
    with Wire(kafka) as wire:
        wire.ask(produce("orders"))
        size = len(wire.ask(wide_fetch("orders", 2), version).responses[0].partitions[0].records)
        (sampled,) = fetch_responses(kafka._call(why_of))
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    ((name, _, entries),) = outcomes(sampled).topics
    assert size
    assert (name, entries) == ("orders", [(0, 0, size), (1, unknown, 0)])
    assert [entry.code for entry in error_rows(sampled)] == [unknown]


@pytest.mark.full
def test_memory_stays_bounded_while_clients_groups_and_topics_come_and_go(kafka, caplog):
    caplog.set_level("ERROR")  # otherwise pytest would keep every log line in memory

    def blocks_after(numbers):
        for number in numbers:
            topic = f"topic-{number}"
            questions = [
                (MetadataRequest([MetadataRequestTopic(name=topic)], allow_auto_topic_creation=False), 12),
                (OffsetFetchRequest(f"group-{number}", [OffsetFetchRequestTopic("orders", [0])]), 7),
                (ListOffsetsRequest(-1, topics=[ListOffsetsTopic("orders", [ListOffsetsPartition(timestamp=-1)])]), 7),
                (produce(topic, "orders"), 12),
                (fetch(topic), 12),
            ]
            with Wire(kafka, f"client-{number}") as wire:
                wire.ask(*questions[number % len(questions)])
            if number % 200 == 199:
                kafka.events()
        kafka.clear()
        fast_produce._destination.cache_clear()  # this cache has a limit, but the first round does not reach it
        gc.collect()
        return sys.getallocatedblocks()

    kafka.coordinator("any")
    full = blocks_after(range(6000))
    assert blocks_after(range(6000, 10_000)) - full < 4000, "a block for each client is a leak"
    assert not caplog.records
