"""The sampled start of a Produce request is parsed in every version, even if it is truncated or corrupt."""

import random
import struct
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from pykbroker.broker.metadata.topics import TopicImage, TopicsImage
from pykbroker.ids import Uuid
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import build_batch
from pykbroker.workbench.capture.exchange import Arrival
from pykbroker.workbench.diagnostics.batches import stored_batch, stored_batches
from pykbroker.workbench.diagnostics.requests import SampledRequest, SampledResponse

TOPIC = TopicImage("orders", Uuid(b"0123456789abcdef"), {})
IMAGE = SimpleNamespace(topics=TopicsImage({TOPIC.id: TOPIC}, {TOPIC.name: TOPIC}))
VIEW = SimpleNamespace(broker=SimpleNamespace(image=IMAGE))


def frame(version, codec=0):
    records = bytes(build_batch([(b"k", b"value", [], 5), (None, None, [("h", b"")], 6)], codec=codec))
    rows = [PartitionProduceData(index=2, records=records)]
    request = ProduceRequest(topic_data=[TopicProduceData(name=TOPIC.name, topic_id=TOPIC.id, partition_data=rows)])
    return struct.pack(">hhih", 0, version, 1, -1) + bytes(version >= 9) + bytes(request.encode(version))


def answered(head, version):
    return SampledResponse(SampledRequest(Arrival(Mock(), memoryview(head), 0.0, 0, version, 1, None)))


def read(head, version):
    return stored_batch(answered(head, version), VIEW)


@pytest.mark.parametrize("version", [3, 8, 9, 12, 13])
def test_longer_sample_shows_more_records(version):
    whole = frame(version)
    found = [batch for end in range(len(whole) + 1) if (batch := read(whole[:end], version))]
    assert {batch.partition for batch in found} == {("orders", 2)}
    assert found[0].records == []
    assert found[-1].records == [(b"k", b"value", False), (None, b"", True)]


@pytest.mark.parametrize("version", [3, 9, 13])
def test_each_batch_of_a_request_is_read(version):
    rows = [PartitionProduceData(index, bytes(build_batch([(b"%d" % index, b"", [], 5)]))) for index in range(4)]
    topics = [TopicProduceData(name=TOPIC.name, topic_id=TOPIC.id, partition_data=one) for one in (rows[:3], rows[3:])]
    body = bytes(ProduceRequest(topic_data=topics).encode(version))
    head = struct.pack(">hhih", 0, version, 1, -1) + bytes(version >= 9) + body
    batches = stored_batches(answered(head, version), VIEW)
    assert [(one.partition.partition, one.records[0].key) for one in batches] == [(n, b"%d" % n) for n in range(4)]


@pytest.mark.full
@pytest.mark.parametrize("codec", range(5))
@pytest.mark.parametrize("version", [8, 13])
def test_corrupt_sample_does_not_raise(version, codec):
    whole, dice = frame(version, codec), random.Random(1)
    assert len(read(whole, version).records) == 2
    for position in range(4, len(whole)):
        for byte in (0, 1, 255, dice.randrange(256)):
            read(whole[:position] + bytes([byte]) + whole[position + 1 :], version)


def test_a_record_that_is_cut_off_shows_its_key_and_the_start_of_its_value():
    rows = [PartitionProduceData(2, bytes(build_batch([(b"k", b"v" * 5000, [], 5)])))]
    request = ProduceRequest(topic_data=[TopicProduceData(name=TOPIC.name, partition_data=rows)])
    head = struct.pack(">hhih", 0, 8, 1, -1) + bytes(request.encode(8))[:200]
    assert read(head, 8).records == [(b"k", b"v" * 16, True)]
