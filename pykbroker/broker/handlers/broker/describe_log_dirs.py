"""DescribeLogDirs (35): lists the replicas in each log directory and their sizes. KIP-113, KIP-827, KIP-1066."""

from functools import partial

from pykbroker.broker.log.housekeeping_loop import wake_in_turns
from pykbroker.broker.log.log_manager import LogDirectory
from pykbroker.broker.metadata.features import allows_cordoned_directories
from pykbroker.broker.pending import compute, pause_after, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_log_dirs import (
    DescribeLogDirsPartition,
    DescribeLogDirsRequest,
    DescribeLogDirsResponse,
    DescribeLogDirsResult,
    DescribeLogDirsTopic,
)
from pykbroker.system import disk_space

CLUSTER_OPERATION = "DESCRIBE"
Wanted = dict[str, set[int]] | None  # topic → partitions, or None for all


async def handle(broker: Services, ctx: RequestContext, request: DescribeLogDirsRequest) -> DescribeLogDirsResponse:
    wanted = await compute(
        partial(_wanted, request), up_to_many(1 + len(topic.partitions) for topic in request.topics or ())
    )
    await wake_in_turns(broker.logs)
    return DescribeLogDirsResponse(
        results=[await describe(broker, directory, wanted) for directory in broker.logs.directories]
    )


def _wanted(request: DescribeLogDirsRequest) -> Wanted:
    if request.topics is None:
        return None
    wanted: dict[str, set[int]] = {}
    for topic in request.topics:
        wanted.setdefault(topic.topic, set()).update(topic.partitions)
    return wanted


async def describe(broker: Services, directory: LogDirectory, wanted: Wanted) -> DescribeLogDirsResult:
    try:
        if not directory.is_online:
            return offline(directory)
        total, usable = disk_space(directory.path)
    except OSError as error:
        broker.logs.fail(directory, error)
        return offline(directory)
    topics: dict[str, list[DescribeLogDirsPartition]] = {}
    for count, log in enumerate(broker.logs.all(), 1):
        await pause_after(count)
        tp = log.topic_partition
        if broker.logs.directory_of(tp) is directory and (wanted is None or tp.partition in wanted.get(tp.topic, ())):
            lag = max(log.high_watermark - log.log_end_offset, 0)
            topics.setdefault(tp.topic, []).append(DescribeLogDirsPartition(tp.partition, log.size, lag, False))
    for tp, move in broker.replicas.directories.moves.items():
        copy = move.copy
        if (
            copy is not None
            and move.target is directory
            and (wanted is None or tp.partition in wanted.get(tp.topic, ()))
        ):
            lag = max(copy.log.log_end_offset - copy.end_offset, 0)
            topics.setdefault(tp.topic, []).append(DescribeLogDirsPartition(tp.partition, copy.size, lag, True))
    return DescribeLogDirsResult(
        log_dir=directory.absolute_path,
        topics=[DescribeLogDirsTopic(name, entries) for name, entries in topics.items()],
        total_bytes=total,
        usable_bytes=usable,
        is_cordoned=directory.is_cordoned and allows_cordoned_directories(broker.image.features.metadata_version),
    )


def offline(directory: LogDirectory) -> DescribeLogDirsResult:
    return DescribeLogDirsResult(error_code=ErrorCode.KAFKA_STORAGE_ERROR, log_dir=directory.absolute_path)
