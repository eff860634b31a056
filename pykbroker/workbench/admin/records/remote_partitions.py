"""The offsets of the partitions whose leaders were started separately."""

from collections.abc import Iterable
from functools import partial
from typing import Final

import trio

from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.remote_log import END, LIST_VERSION, RemoteLog
from pykbroker.workbench.admin.rpc.other_nodes import OtherNodes
from pykbroker.workbench.state.model import Offsets

LOG: Final = get_logger("pykbroker.http")


def led_by(local: LocalBroker, leader: int, topic: str) -> list[int]:
    image = local.broker.image.topics.get(topic)
    return [] if image is None else [number for number, state in image.partitions.items() if state.leader == leader]


def log_at(local: LocalBroker, leader: int, topic: str, number: int, *, committed: bool) -> RemoteLog:
    return RemoteLog(partial(local.part(OtherNodes).ask, leader), TopicPartition(topic, number), committed=committed)


@broker_call(timeout=60.0)
async def remote_offsets(
    local: LocalBroker, leader: int, topics: list[str], committed: bool
) -> list[tuple[str, int, Offsets]]:
    """Returns the offsets that a leader reports before its first failure. The callers show the others as unknown."""
    rows = []
    try:
        for topic in topics:
            for number in led_by(local, leader, topic):
                rows.append((topic, number, await log_at(local, leader, topic, number, committed=committed).offsets()))
    except (BrokerUnavailable, KafkaError) as error:
        LOG.debug("The offsets on broker %d are unknown: %s", leader, error)
    return rows


@broker_call
async def remote_ends(local: LocalBroker, leaders: list[int], topics: list[str]) -> list[tuple[str, int, int]]:
    """Returns the topic, number and high watermark of each partition whose leader reports it."""
    rows: list[tuple[str, int, int]] = []

    async def ask(leader: int) -> None:
        if not (wanted := [_ends_of(topic, numbers) for topic in topics if (numbers := led_by(local, leader, topic))]):
            return
        try:
            response = await local.part(OtherNodes).ask(leader, ListOffsetsRequest(-1, 0, wanted), LIST_VERSION)
        except BrokerUnavailable as error:
            LOG.debug("The offsets on broker %d are unknown: %s", leader, error)
            return
        for topic in response.topics:
            rows.extend((topic.name, row.partition_index, row.offset) for row in topic.partitions if not row.error_code)

    async with trio.open_nursery() as nursery:
        for leader in leaders:
            nursery.start_soon(ask, leader)
    return rows


def _ends_of(topic: str, numbers: Iterable[int]) -> ListOffsetsTopic:
    return ListOffsetsTopic(topic, [ListOffsetsPartition(number, timestamp=END) for number in numbers])
