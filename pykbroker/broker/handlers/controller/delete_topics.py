"""DeleteTopics (20): deletes topics by name or, from version 6, by id (KIP-516)."""

from collections import Counter
from collections.abc import Callable

from pykbroker.broker.controller import topic_control
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.handlers.authorization import may, refusal
from pykbroker.broker.handlers.mutation_quota import Mutations
from pykbroker.broker.handlers.shared import mark_as_started, require_time
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_topics import (
    DeletableTopicResult,
    DeleteTopicsRequest,
    DeleteTopicsResponse,
)

STRICT_SINCE = 5  # first version with THROTTLING_QUOTA_EXCEEDED
UNKNOWN_TOPIC = "This server does not host this topic-partition."
UNKNOWN_ID = "This server does not host this topic ID."


async def handle(controller: Controller, ctx: RequestContext, request: DeleteTopicsRequest) -> DeleteTopicsResponse:
    if not controller.config.delete_topic_enable:
        code = ErrorCode.INVALID_REQUEST if ctx.api_version < 3 else ErrorCode.TOPIC_DELETION_DISABLED
        raise KafkaError(code, "Topic deletion is disabled.")

    def may_do(operation: AclOperation, name: str) -> bool:
        return may(controller, ctx, operation, ResourceType.TOPIC, name, or_cluster=AclOperation.DELETE)

    mutations = Mutations(controller, ctx, STRICT_SINCE)

    def decide(image: MetadataImage) -> ControllerResult[DeleteTopicsResponse]:
        selection = _Selection(image, request, may_do)
        if selection.has_valid_topic:
            require_time(request.timeout_ms, controller.config.release)
        records, errors = topic_control.delete_topics(image, selection.ids, mutations.begin())
        entries = [_response_entry(selection.ids[topic_id], topic_id, error) for topic_id, error in errors.items()]
        return ControllerResult(records, DeleteTopicsResponse(responses=[*selection.rejected, *entries]))

    response = await controller.execute_many(decide, len(request.topics) + len(request.topic_names))
    mutations.settle(response)
    mark_as_started(response.responses, request.timeout_ms)
    return response


class _Selection:
    """Splits the requested topics into those to delete (`ids`, id → name) and error entries (`rejected`).

    Kafka: ControllerApis.deleteTopics.
    """

    def __init__(
        self, image: MetadataImage, request: DeleteTopicsRequest, may_do: Callable[[AclOperation, str], bool]
    ) -> None:
        self._may_do = may_do
        self.ids: dict[Uuid, str] = {}
        self.rejected: list[DeletableTopicResult] = []
        self._image = image
        names, ids = self._given(request)
        # True if any topic is named exactly once. A topic that is named twice is rejected without being looked up.
        self.has_valid_topic = 1 in names.values() or 1 in ids.values()
        self._repeated_ids = {topic_id for topic_id, count in ids.items() if count > 1}
        for name, count in names.items():
            if count > 1:
                self._reject(name, ZERO_UUID, ErrorCode.INVALID_REQUEST, "Duplicate topic name.")
        for topic_id in ids:
            self._take_id(topic_id)
        for name, count in names.items():
            if count == 1:
                self._take_name(name)

    def _given(self, request: DeleteTopicsRequest) -> tuple[Counter[str], Counter[Uuid]]:
        names, ids = Counter(request.topic_names), Counter[Uuid]()
        for topic in request.topics:
            if topic.name is None and topic.topic_id == ZERO_UUID:
                message = "Neither topic name nor id were specified."
                self._reject(None, ZERO_UUID, ErrorCode.INVALID_REQUEST, message)
            elif topic.name is None:
                ids[topic.topic_id] += 1
            elif topic.topic_id == ZERO_UUID:
                names[topic.name] += 1
            else:
                message = "You may not specify both topic name and topic id."
                self._reject(topic.name, topic.topic_id, ErrorCode.INVALID_REQUEST, message)
        return names, ids

    def _take_id(self, topic_id: Uuid) -> None:
        topic = self._image.topics.by_id(topic_id)
        if topic_id in self._repeated_ids:
            self._reject(None, topic_id, ErrorCode.INVALID_REQUEST, "Duplicate topic id.")
        elif topic is None:
            self._reject(None, topic_id, ErrorCode.UNKNOWN_TOPIC_ID, UNKNOWN_ID)
        elif not self._may_do(AclOperation.DELETE, topic.name):
            # Reveal the name only if the client may describe the topic.
            self._deny(topic.name if self._may_do(AclOperation.DESCRIBE, topic.name) else None, topic_id)
        else:
            self.ids[topic_id] = topic.name

    def _take_name(self, name: str) -> None:
        topic = self._image.topics.get(name)
        if not self._may_do(AclOperation.DESCRIBE, name):
            # Return no topic id, so that the denial does not reveal whether the topic exists.
            self._deny(name, ZERO_UUID)
        elif topic is None:
            self._reject(name, ZERO_UUID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC)
        elif not self._may_do(AclOperation.DELETE, name):
            self._deny(name, ZERO_UUID)
        elif topic.id in self.ids or topic.id in self._repeated_ids:
            self.ids.pop(topic.id, None)
            self._repeated_ids.add(topic.id)
            message = "The provided topic name maps to an ID that was already supplied."
            self._reject(name, topic.id, ErrorCode.INVALID_REQUEST, message)
        else:
            self.ids[topic.id] = name

    def _deny(self, name: str | None, topic_id: Uuid) -> None:
        error = refusal(ResourceType.TOPIC)
        self._reject(name, topic_id, error.code, error.message or "")

    def _reject(self, name: str | None, topic_id: Uuid, code: int, message: str) -> None:
        self.rejected.append(DeletableTopicResult(name=name, topic_id=topic_id, error_code=code, error_message=message))


def _response_entry(name: str, topic_id: Uuid, error: KafkaError | None) -> DeletableTopicResult:
    if error is None:
        return DeletableTopicResult(name=name, topic_id=topic_id)
    return DeletableTopicResult(name=name, topic_id=topic_id, error_code=error.code, error_message=error.message)


def error_response(request: DeleteTopicsRequest, error: KafkaError, version: int) -> DeleteTopicsResponse:
    """Sets the error on every topic (DeleteTopicsRequest.getErrorResponse)."""
    entries = [DeletableTopicResult(name=name, error_code=error.code) for name in request.topic_names]
    entries += [DeletableTopicResult(name=t.name, topic_id=t.topic_id, error_code=error.code) for t in request.topics]
    return DeleteTopicsResponse(responses=entries)
