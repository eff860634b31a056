"""Blocks of producer ids (ProducerIdControlManager, KIP-730)."""

import random
from typing import NamedTuple

from pykbroker.broker.controller.cluster_control import check_broker_epoch
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

BLOCK_SIZE = 1000
MAX_PRODUCER_ID = 2**63 - 1
# A new cluster picks its first block at random among this many blocks. The limit keeps the ids small enough for clients
# that store them as floating-point doubles.
FIRST_BLOCKS = 2**40
MAX_SKIPPED_BLOCKS = 2**14  # must stay far below the distance by which the rule earlier_cluster knows a foreign id


class ProducerIdsBlock(NamedTuple):
    first: int
    size: int


def allocate_producer_ids(
    image: MetadataImage,
    broker_id: int,
    broker_epoch: int,
    rng: random.Random,
    *,
    from_zero: bool = False,
    inherited_id: int = -1,
) -> ControllerResult[ProducerIdsBlock]:
    """Allocates the next block of producer ids.

    The first block is random because a producer may outlive a wipe of the data. If a new producer got the same id, its
    batches would be treated as duplicates. For the same reason, a new controller skips some blocks after
    `inherited_id`, the next id when it took office: its log may be a restored copy that lacks the latest blocks.
    With `from_zero`, the ids start at 0 and have no gaps, as in Kafka.

    Raises KafkaError: STALE_BROKER_EPOCH, or UNKNOWN_SERVER_ERROR when ids run out.
    """
    from pykbroker.protocol.persisted.metadata.producer_ids_record import ProducerIdsRecord

    check_broker_epoch(image, broker_id, broker_epoch)
    first = image.producer_ids.next_producer_id
    if first < 0:
        first = 0 if from_zero else rng.randrange(FIRST_BLOCKS) * BLOCK_SIZE
    elif first == inherited_id and not from_zero:
        first += rng.randrange(1, MAX_SKIPPED_BLOCKS) * BLOCK_SIZE
    if first > MAX_PRODUCER_ID - BLOCK_SIZE:
        raise KafkaError(
            ErrorCode.UNKNOWN_SERVER_ERROR,
            f"Exhausted all producerIds as the next block's end producerId has exceeded {first}",
        )
    record = ProducerIdsRecord(broker_id=broker_id, broker_epoch=broker_epoch, next_producer_id=first + BLOCK_SIZE)
    return ControllerResult([record], ProducerIdsBlock(first, BLOCK_SIZE))
