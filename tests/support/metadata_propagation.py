"""Waits until a metadata change has reached the brokers. As in Kafka, the controller responds before that."""

from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial

from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.describe_quorum import DescribeQuorumRequest, PartitionData, TopicData
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually


def wait_for_metadata(brokers: Sequence[RawClient]) -> None:
    """Waits until each broker has all metadata that is committed now."""
    quorum = brokers[0].ask(DescribeQuorumRequest([TopicData(CLUSTER_METADATA_TOPIC, [PartitionData(0)])]), 0)
    end = quorum.topics[0].partitions[0].high_watermark
    assert end > 0, quorum
    request = ApiVersionsRequest(client_software_name="test", client_software_version="1")
    for broker in brokers:
        # The epoch of the features is the offset of the broker's last metadata record.
        eventually(partial(broker.ask, request, 3), lambda response: response.finalized_features_epoch >= end - 1)


def wait_for_metadata_at(*addresses: str) -> None:
    with ExitStack() as connections:
        wait_for_metadata([connections.enter_context(RawClient(address)) for address in addresses])
