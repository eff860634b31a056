"""AlterReplicaLogDirs (34): moves a replica to a log directory, or chooses the directory of a replica that does not
exist yet (KIP-113).
"""

from functools import partial

from pykbroker.broker.pending import compute, pause_after, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_replica_log_dirs import (
    AlterReplicaLogDirPartitionResult,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
    AlterReplicaLogDirTopicResult,
)

CLUSTER_OPERATION = "ALTER"


async def handle(
    broker: Services, ctx: RequestContext, request: AlterReplicaLogDirsRequest
) -> AlterReplicaLogDirsResponse:
    size = up_to_many(1 + len(topic.partitions) for directory in request.dirs for topic in directory.topics)
    codes = {}
    for tp, path in (await compute(partial(_requested_directories, request), size)).items():
        codes[tp] = _alter(broker, tp, path)
        await pause_after(len(codes))
    return await compute(partial(_response, codes), size)


def _requested_directories(request: AlterReplicaLogDirsRequest) -> dict[TopicPartition, str]:
    """Returns the requested directory of each partition. For a duplicate partition, the last entry wins."""
    return {
        TopicPartition(topic.name, partition): directory.path
        for directory in request.dirs
        for topic in directory.topics
        for partition in topic.partitions
    }


def _alter(broker: Services, tp: TopicPartition, path: str) -> int:
    try:
        broker.replicas.directories.alter(tp, path)
    except KafkaError as error:
        return error.code
    return ErrorCode.NONE


def _response(codes: dict[TopicPartition, int]) -> AlterReplicaLogDirsResponse:
    """Builds the response.

    Empties `codes` gradually, because freeing all entries at once would stall the event loop.
    """
    topics: dict[str, list[AlterReplicaLogDirPartitionResult]] = {}
    for tp, code in codes.items():
        topics.setdefault(tp.topic, []).append(AlterReplicaLogDirPartitionResult(tp.partition, code))
    while codes:
        codes.popitem()
    return AlterReplicaLogDirsResponse(results=[AlterReplicaLogDirTopicResult(*topic) for topic in topics.items()])


def error_response(request: AlterReplicaLogDirsRequest, error: KafkaError, version: int) -> AlterReplicaLogDirsResponse:
    """Sets the error on every partition (AlterReplicaLogDirsRequest.getErrorResponse)."""
    return _response(
        {
            TopicPartition(topic.name, partition): error.code
            for directory in request.dirs
            for topic in directory.topics
            for partition in topic.partitions
        }
    )
