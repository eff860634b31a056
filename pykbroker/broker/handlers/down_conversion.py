"""Converts fetched partitions to old message sets, for Fetch v0-3. (KafkaApis.maybeConvertFetchedData in Kafka 3)"""

from pykbroker import system
from pykbroker.broker.pending import in_limited_thread, in_turns
from pykbroker.broker.replica.fetch.fetch_read import FetchParams
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.legacy import MessageSet
from pykbroker.record.legacy_conversion import down_convert

logger = get_logger(__name__)

MAGIC_1_FROM = 2
# From this version on, the first batch is returned even if it exceeds the partition's limit (KIP-74).
WHOLE_FIRST_BATCH_FROM = 3
# A converted response is held in memory, so it has a lower limit than fetch.max.bytes.
MAX_BYTES = 16 << 20


def limited(params: FetchParams) -> FetchParams:
    return params._replace(min_bytes=min(params.min_bytes, MAX_BYTES), max_bytes=min(params.max_bytes, MAX_BYTES))


async def converted(
    replicas: ReplicaManager, fetched: list[FetchedPartition], params: FetchParams, version: int
) -> list[FetchedPartition]:
    """Returns the partitions with a message set in place of their file regions, or with an error."""
    allowed = await in_turns(_check_topic(replicas, item, params) for item in fetched)
    if not any(item.size for item in allowed):
        return allowed
    return await in_limited_thread(lambda: _convert_all(allowed, version))


def _check_topic(replicas: ReplicaManager, item: FetchedPartition, params: FetchParams) -> FetchedPartition:
    """Returns an error entry if the topic's settings rule out a conversion, and otherwise `item`."""
    partition = replicas.find(item.row.name or "", item.partition_index)
    if partition is None or item.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED:
        return item
    config = partition.log.config
    if config.compression_type == "zstd":
        return _failed(item, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
    if params.replica_id < 0 and not config.message_downconversion_enable:
        return _failed(item, ErrorCode.UNSUPPORTED_VERSION)
    return item


def _convert_all(fetched: list[FetchedPartition], version: int) -> list[FetchedPartition]:
    results, size = [], 0
    for item in fetched:
        if item.size:
            # Each partition's first batch can grow, so the limit is applied again.
            item = _convert(item, version) if size < MAX_BYTES else item._replace(regions=(), size=0)
            size += item.size
        results.append(item)
    return results


def _convert(item: FetchedPartition, version: int) -> FetchedPartition:
    entry = item.row
    if version < WHOLE_FIRST_BATCH_FROM and item.size > entry.max_bytes:
        return item._replace(regions=(), size=0)
    try:
        messages = MessageSet(down_convert(_read(item), int(version >= MAGIC_1_FROM), entry.fetch_offset))
    except KafkaError as error:
        return _failed(item, error.code)
    except OSError as error:
        logger.warning("Cannot read %s-%d for a Fetch v%d request: %s", entry.name, entry.partition, version, error)
        return _failed(item, ErrorCode.KAFKA_STORAGE_ERROR)
    return item._replace(regions=(messages,), size=len(messages))  # type: ignore[arg-type]  # only the encoder reads it


def _read(item: FetchedPartition) -> bytes:
    data = b"".join(system.read_at(file.fileno(), length, position) for file, position, length in item.regions)
    if len(data) < item.size:
        raise OSError("the segment file has been truncated")
    return data


def _failed(item: FetchedPartition, code: int) -> FetchedPartition:
    return FetchedPartition(item.row, item.partition_index, code)
