"""Builds Fetch requests, and sends single ones. Reading a stream of records is in reader.py."""

from typing import Any

from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchResponse, FetchTopic
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.offsets import Offsets, by_topic

LAST_VERSION_WITH_NAMES = 12  # later versions identify topics by id
FIRST_VERSION_WITH_EPOCHS = 12  # with which the broker reports a truncated log


def request(positions: Offsets, partition_bytes: int, **fields: Any) -> FetchRequest:
    """Returns a request for up to `partition_bytes` from each position. `fields` are further fields of the request."""
    topics = [
        FetchTopic(
            name,
            partitions=[
                FetchPartition(number, fetch_offset=offset, partition_max_bytes=partition_bytes)
                for number, offset in entries
            ],
        )
        for name, entries in by_topic(positions)
    ]
    return FetchRequest(topics=topics, **fields)


def once(client: Client, leader: int, positions: Offsets, partition_bytes: int) -> FetchResponse:
    """Fetches without waiting for new records, and without a retry. The caller checks the error codes."""
    response: FetchResponse = client.send_once(
        request(positions, partition_bytes), leader, max_version=LAST_VERSION_WITH_NAMES
    )
    return response
