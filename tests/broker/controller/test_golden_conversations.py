"""Replays recorded requests of Kafka brokers against our controller, and compares the responses and records.

Kafka's controller writes NoOpRecords and ours does not, so broker epochs and offsets are translated.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.apis import SERVED_BY_CONTROLLER
from pykbroker.broker.controller.isr_control import Wanted, alter_partitions
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.features import default_levels
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.raft.formatting import write_bootstrap
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.message import Message
from pykbroker.protocol.metadata_records import parse_record
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records
from tests.broker.controller.wire import Wire
from tests.broker.raft.conversations import Exchange, exchanges
from tests.support.controller_nodes import ControllerNode
from tests.support.metadata_logs import NOW

STATIC, DYNAMIC = "kraft-controller-static", "kraft-controller-dynamic"
LATEST = "kraft-4.4-controller"
CONVERSATIONS = [(STATIC, 1), (DYNAMIC, 1), (DYNAMIC, 2), (LATEST, 1), (LATEST, 2)]
# The metadata.version of each recording. Kafka 4.3.1 supports at most level 30.
LEVELS = {STATIC: 30, DYNAMIC: 30, LATEST: 33}


def wire_of(folder: Path, name: str) -> Wire:
    """Connects to a new controller with the feature levels of the recorded cluster."""
    write_bootstrap(str(folder), default_levels(LEVELS[name]), NOW)
    return Wire(ControllerNode(folder, node_id=100).start())


def of(name: str, client: str, key: ApiKey) -> list[Exchange]:
    return [exchange for exchange in exchanges(name, client) if exchange.api_key == key]


@pytest.mark.parametrize("client", ["100", "1", "2"])
def test_api_versions_and_features_match_kafka(tmp_path: Path, client: str) -> None:
    wire = wire_of(tmp_path, LATEST)
    for exchange in of(LATEST, client, ApiKey.API_VERSIONS):
        ours: Any = wire.ask(exchange.request, 5)
        theirs: Any = exchange.response
        ranges = {row.api_key: (row.min_version, row.max_version) for row in theirs.api_keys}
        assert {row.api_key: (row.min_version, row.max_version) for row in ours.api_keys} == {
            int(key): ranges[key] for key in SERVED_BY_CONTROLLER
        }
        assert by_name(ours.supported_features) == by_name(theirs.supported_features)
        assert ours.finalized_features_epoch > 0
        finalized = [row for row in theirs.finalized_features if row.name != "kraft.version"]
        assert by_name(ours.finalized_features) == by_name(finalized)


def by_name(rows: Any) -> list[Any]:
    return sorted(rows, key=lambda row: str(row.name))


@pytest.mark.parametrize(("name", "broker"), CONVERSATIONS)
def test_first_fetch_of_an_observer_returns_the_leader_as_in_kafka(tmp_path: Path, name: str, broker: int) -> None:
    wire = wire_of(tmp_path, name)
    first = of(name, f"raft-client-{broker}", ApiKey.FETCH)[0]
    theirs: Any = first.response
    ours: Any = wire.ask(first.request, 18)
    # Only the endpoint may differ.
    ours.node_endpoints[0].host, ours.node_endpoints[0].port = (
        theirs.node_endpoints[0].host,
        theirs.node_endpoints[0].port,
    )
    assert ours == theirs


@pytest.mark.parametrize(("name", "broker"), CONVERSATIONS)
def test_responses_to_a_brokers_first_incarnation_match_kafka(tmp_path: Path, name: str, broker: int) -> None:
    """Covers registration, heartbeats and producer id allocation."""
    wire = wire_of(tmp_path, name)
    epochs: dict[int, int] = {}
    asked = 0
    for exchange in exchanges(name, str(broker)):
        if exchange.api_key == ApiKey.BROKER_REGISTRATION:
            if epochs:
                break
            ours: Any = wire.ask(exchange.request, 4)
            theirs: Any = exchange.response
            epochs[theirs.broker_epoch] = ours.broker_epoch
            assert ours.error_code == theirs.error_code == 0
        elif exchange.api_key == ApiKey.BROKER_HEARTBEAT:
            heartbeat(wire, exchange, epochs)
        elif exchange.api_key == ApiKey.ALLOCATE_PRODUCER_IDS:
            request: Any = exchange.request
            request.broker_epoch = epochs[request.broker_epoch]
            block: Any = wire.ask(request, 0)
            assert (block.error_code, block.producer_id_len) == (0, exchange.response.producer_id_len)
        else:
            continue
        asked += 1
    assert asked > 10


def heartbeat(wire: Wire, exchange: Exchange, epochs: dict[int, int]) -> None:
    """Replays a heartbeat, with an offset that is caught up with our log if it was caught up with Kafka's."""
    request: Any = exchange.request
    theirs: Any = exchange.response
    request.broker_epoch = epochs[request.broker_epoch]
    request.current_metadata_offset = wire.node.image.offset if theirs.is_caught_up else -1
    if request.want_shut_down:
        return  # the response depends on the other brokers
    assert wire.ask(request, 2) == theirs


@pytest.mark.parametrize(("name", "count"), [(DYNAMIC, 3), (LATEST, 1)])
def test_responses_to_forwarded_requests_match_kafka(tmp_path: Path, name: str, count: int) -> None:
    """The requests create and delete topics and change a config, in versions whose responses have no topic ids."""
    wire = wire_of(tmp_path, name)
    wire.node.bring_up(1, 2)
    envelopes = [each for number in (1, 2) for each in of(name, str(number), ApiKey.ENVELOPE)]
    assert len(envelopes) == count
    for exchange in sorted(envelopes):
        theirs: Any = exchange.response
        ours: Any = wire.ask(exchange.request, 0)
        assert ours.error_code == theirs.error_code == 0
        assert bytes(ours.response_data) == bytes(theirs.response_data)


# The log


def batches(name: str, broker: int) -> Iterator[list[Message]]:
    """Yields the records of each batch that Kafka's controller wrote, as the broker fetched them."""
    end = 0
    for exchange in of(name, f"raft-client-{broker}", ApiKey.FETCH):
        for topic in exchange.response.responses:
            data = bytes(topic.partitions[0].records or b"")
            for header, at in iterate_batches(data):
                if header.base_offset < end:
                    continue
                end = header.next_offset
                if not header.is_control:
                    yield [parse_record(record.value or b"")[0] for record in iterate_records(data, at)]


@pytest.mark.slow
def test_isr_changes_are_written_as_kafka_writes_them() -> None:
    """Replays each of the four recorded AlterPartition requests on the image that Kafka's controller had."""
    requests = [each for number in (1, 2) for each in of(DYNAMIC, str(number), ApiKey.ALTER_PARTITION)]
    assert len(requests) == 4
    image = MetadataImage.empty("cluster")
    seen = 0
    for offset, records in enumerate(batches(DYNAMIC, 1)):
        for exchange in requests:
            if is_answered_by(image, exchange.request, records):
                check_alter_partition(image, exchange, records)
                seen += 1
        delta = MetadataDelta(image)
        for record in records:
            delta.replay(record)
        image = delta.apply(offset, 1)
    assert seen == 4


def is_answered_by(image: MetadataImage, request: Any, records: list[Message]) -> bool:
    """Returns whether the batch changes exactly the partitions of the request, at the requested partition epochs."""
    wanted = wanted_of(request)
    changed = [(each.topic_id, each.partition_id) for each in records if type(each).__name__ == "PartitionChangeRecord"]
    if sorted(changed) != sorted((each.topic_id, each.partition) for each in wanted):
        return False
    return all(
        (topic := image.topics.by_id(each.topic_id)) is not None
        and topic.partitions[each.partition].partition_epoch == each.partition_epoch
        for each in wanted
    )


def wanted_of(request: Any) -> list[Wanted]:
    return [
        Wanted(
            topic.topic_id,
            each.partition_index,
            each.leader_epoch,
            each.partition_epoch,
            [(broker.broker_id, broker.broker_epoch) for broker in each.new_isr_with_epochs],
            each.leader_recovery_state,
        )
        for topic in request.topics
        for each in topic.partitions
    ]


def check_alter_partition(image: MetadataImage, exchange: Exchange, records: list[Message]) -> None:
    request: Any = exchange.request
    theirs: Any = exchange.response
    result = alter_partitions(image, BrokerConfig(), request.broker_id, request.broker_epoch, wanted_of(request))
    assert result.records == records
    rows = [row for topic in theirs.topics for row in topic.partitions]
    for row, altered in zip(rows, result.response, strict=True):
        assert (row.error_code, altered.code) == (0, 0)
        state = altered.state
        assert state is not None
        assert (row.leader_id, row.leader_epoch, tuple(row.isr), row.leader_recovery_state, row.partition_epoch) == (
            state.leader,
            state.leader_epoch,
            state.isr,
            state.leader_recovery_state,
            state.partition_epoch,
        )
