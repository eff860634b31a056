"""CreatePartitions (37): more partitions for a topic (KIP-195)."""

from collections import Counter
from functools import partial
from operator import attrgetter

from pykbroker.broker.controller import partition_control
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.handlers.authorization import split
from pykbroker.broker.handlers.mutation_quota import Mutations
from pykbroker.broker.handlers.shared import mark_as_started, require_time
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import compute
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_partitions import (
    CreatePartitionsRequest,
    CreatePartitionsResponse,
    CreatePartitionsTopic,
    CreatePartitionsTopicResult,
)

STRICT_SINCE = 3  # first version with THROTTLING_QUOTA_EXCEEDED


async def handle(
    controller: Controller, ctx: RequestContext, request: CreatePartitionsRequest
) -> CreatePartitionsResponse:
    topics, results = await compute(partial(split_request, request.topics), len(request.topics))
    mutations = Mutations(controller, ctx, STRICT_SINCE)

    def decide(image: MetadataImage) -> ControllerResult[list[CreatePartitionsTopicResult]]:
        return partition_control.create_partitions(
            image, topics, controller.rng, mutations.begin(), validate_only=request.validate_only
        )

    operation = AclOperation.ALTER
    topics, denied = await split(controller, ctx, operation, ResourceType.TOPIC, topics, attrgetter("name"))
    code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    results += [CreatePartitionsTopicResult(name=topic.name, error_code=code) for topic in denied]
    if topics:
        require_time(request.timeout_ms, controller.config.release)
        topic_results = await controller.execute_many(decide, len(topics) + sum(topic.count for topic in topics))
        results += topic_results
    response = CreatePartitionsResponse(results=results)
    mutations.settle(response)
    if not request.validate_only:
        mark_as_started(results, request.timeout_ms)
    return response


def split_request(
    topics: list[CreatePartitionsTopic],
) -> tuple[list[CreatePartitionsTopic], list[CreatePartitionsTopicResult]]:
    """Returns the topics that appear once, and error entries for the duplicates."""
    counts = Counter(topic.name for topic in topics)
    repeated = sorted(name for name, count in counts.items() if count > 1)
    code, message = ErrorCode.INVALID_REQUEST, "Duplicate topic name."
    rejected = [CreatePartitionsTopicResult(name=name, error_code=code, error_message=message) for name in repeated]
    return [topic for topic in topics if counts[topic.name] == 1], rejected


def error_response(request: CreatePartitionsRequest, error: KafkaError, version: int) -> CreatePartitionsResponse:
    """Sets the error on every topic (CreatePartitionsRequest.getErrorResponse)."""
    entries = [
        CreatePartitionsTopicResult(name=t.name, error_code=error.code, error_message=error.message)
        for t in request.topics
    ]
    return CreatePartitionsResponse(results=entries)
