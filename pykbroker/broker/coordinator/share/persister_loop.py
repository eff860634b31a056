"""Retries share coordinator requests, and creates `__share_group_state` if needed (DefaultStatePersister)."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, Final, Protocol

import trio

from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.share.persister import Persister
    from pykbroker.ids import Uuid
    from pykbroker.protocol.messages.delete_share_group_state import (
        DeleteShareGroupStateRequest,
        DeleteShareGroupStateResponse,
    )
    from pykbroker.protocol.messages.initialize_share_group_state import (
        InitializeShareGroupStateRequest,
        InitializeShareGroupStateResponse,
    )
    from pykbroker.protocol.messages.read_share_group_state import (
        ReadShareGroupStateRequest,
        ReadShareGroupStateResponse,
    )
    from pykbroker.protocol.messages.read_share_group_state_summary import (
        ReadShareGroupStateSummaryRequest,
        ReadShareGroupStateSummaryResponse,
    )
    from pykbroker.protocol.messages.write_share_group_state import (
        WriteShareGroupStateRequest,
        WriteShareGroupStateResponse,
    )


_RETRIABLE_ERRORS: Final = frozenset(
    (ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR)
)
# Kafka waits 1, 2, 4 and 8 s between five attempts. We retry sooner, because the coordinator is often local.
FIRST_BACKOFF_SECONDS: Final = 0.1
ATTEMPTS: Final = 8


class StateTopic(Protocol):
    """Checks for and creates the topic `__share_group_state`."""

    @property
    def exists(self) -> bool: ...

    async def create(self) -> None:
        """Creates the topic. Returns once it exists or the controller has rejected the request."""


class StatePersister:
    """A Persister that retries. A partition that still fails after the last attempt keeps its error in the response."""

    def __init__(self, coordinator: Persister, topic: StateTopic) -> None:
        self._coordinator = coordinator
        self._topic = topic

    async def initialize_state(
        self, request: InitializeShareGroupStateRequest
    ) -> InitializeShareGroupStateResponse:
        return await self._call_with_retries(self._coordinator.initialize_state, request)

    async def read_state(self, request: ReadShareGroupStateRequest) -> ReadShareGroupStateResponse:
        return await self._call_with_retries(self._coordinator.read_state, request)

    async def write_state(self, request: WriteShareGroupStateRequest) -> WriteShareGroupStateResponse:
        return await self._call_with_retries(self._coordinator.write_state, request)

    async def delete_state(self, request: DeleteShareGroupStateRequest) -> DeleteShareGroupStateResponse:
        return await self._call_with_retries(self._coordinator.delete_state, request)

    async def read_summary(self, request: ReadShareGroupStateSummaryRequest) -> ReadShareGroupStateSummaryResponse:
        return await self._call_with_retries(self._coordinator.read_summary, request)

    async def _call_with_retries[Request, Response](
        self, method: Callable[[Request], Awaitable[Response]], request: Request
    ) -> Response:
        backoff = FIRST_BACKOFF_SECONDS
        response = await self._call_once(method, request)
        for _ in range(ATTEMPTS - 1):
            failed = _failed(response)
            if not failed:
                break
            await trio.sleep(backoff)
            backoff *= 2
            again = await self._call_once(method, _only(request, failed))
            _replace(response, again)
        return response

    async def _call_once[Request, Response](
        self, method: Callable[[Request], Awaitable[Response]], request: Request
    ) -> Response:
        if not self._topic.exists:
            await self._topic.create()
        return await method(request)


# All five share state APIs have the same layout: request.topics[].partitions and response.results[].partitions.


def _failed(response: Any) -> set[tuple[Uuid, int]]:
    return {
        (topic.topic_id, partition.partition)
        for topic in response.results
        for partition in topic.partitions
        if partition.error_code in _RETRIABLE_ERRORS
    }


def _only(request: Any, partitions: set[tuple[Uuid, int]]) -> Any:
    topics = []
    for topic in request.topics:
        entries = [partition for partition in topic.partitions if (topic.topic_id, partition.partition) in partitions]
        if entries:
            topics.append(type(topic)(topic_id=topic.topic_id, partitions=entries))
    return type(request)(group_id=request.group_id, topics=topics)


def _replace(response: Any, again: Any) -> None:
    """Replaces the failed partition results in `response` with those from the retry `again`."""
    news = {
        (topic.topic_id, partition.partition): partition for topic in again.results for partition in topic.partitions
    }
    for topic in response.results:
        topic.partitions = [
            news.get((topic.topic_id, partition.partition), partition) for partition in topic.partitions
        ]
