"""Extracts the producer id, epoch and transactional id from a request."""

from typing import NamedTuple

from pykbroker.protocol.apis import ApiKey
from pykbroker.record.batch import HEADER_SIZE, unpack_header
from pykbroker.workbench.diagnostics.requests import SampledRequest

PRODUCER_APIS = (
    ApiKey.PRODUCE,
    ApiKey.INIT_PRODUCER_ID,
    ApiKey.ADD_PARTITIONS_TO_TXN,
    ApiKey.ADD_OFFSETS_TO_TXN,
    ApiKey.TXN_OFFSET_COMMIT,
    ApiKey.END_TXN,
)


class Sender(NamedTuple):
    transactional_id: str | None
    producer_id: int
    epoch: int


def sender_of(sampled: SampledRequest) -> Sender | None:
    """Returns the producer of a request in PRODUCER_APIS, or None if it has no producer id or is unreadable."""
    if (request := sampled.request) is None:
        return None
    if sampled.key == ApiKey.PRODUCE:
        records = next((entry.records for topic in request.topic_data for entry in topic.partition_data), None)
        if records is None or len(records) < HEADER_SIZE or (batch := unpack_header(records)).magic != 2:
            return None
        sender = Sender(request.transactional_id, batch.producer_id, batch.producer_epoch)
    elif sampled.key == ApiKey.ADD_PARTITIONS_TO_TXN:
        sender = Sender(
            request.v3_and_below_transactional_id, request.v3_and_below_producer_id, request.v3_and_below_producer_epoch
        )
    else:
        sender = Sender(request.transactional_id, request.producer_id, request.producer_epoch)
    return sender if sender.producer_id >= 0 else None
