"""Routes each partition of a share state request to its local or remote coordinator (PersisterStateManager)."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, Protocol, cast

from pykbroker.broker.coordinator.share.persister import Persister
from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.broker.pending import Pending, pause_after
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.message_classes import response_class

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.share.share_state_queue import Answer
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

logger = get_logger(__name__)

Method = Callable[[Any], Awaitable[Any]]


class LocalCoordinator(Persister, Protocol):
    """The local share coordinator. Implemented by ShareCoordinatorService."""

    def partition_for(self, key: SharePartitionKey) -> int: ...


class RemoteCoordinators(Protocol):
    """Sends requests to remote share coordinators. Implemented by ShareStateQueue."""

    def ask(self, broker_id: int, request: Any, topic: Any, entry: Any) -> Pending[Answer]: ...


class ShareStateRouter:
    """Implements Persister. `leader_of` returns the leader of a state topic partition, if that is another broker.

    If a partition's coordinator is unreachable, its request goes to the local coordinator, which returns the retriable
    error NOT_COORDINATOR.
    """

    def __init__(
        self,
        local: LocalCoordinator,
        leader_of: Callable[[int], int | None],
        elsewhere: Callable[[], RemoteCoordinators],
    ) -> None:
        self._local = local
        self._leader_of = leader_of
        self._elsewhere = elsewhere

    async def initialize_state(
        self, request: InitializeShareGroupStateRequest
    ) -> InitializeShareGroupStateResponse:
        return await self._route(self._local.initialize_state, request)

    async def read_state(self, request: ReadShareGroupStateRequest) -> ReadShareGroupStateResponse:
        return await self._route(self._local.read_state, request)

    async def write_state(self, request: WriteShareGroupStateRequest) -> WriteShareGroupStateResponse:
        return await self._route(self._local.write_state, request)

    async def delete_state(self, request: DeleteShareGroupStateRequest) -> DeleteShareGroupStateResponse:
        return await self._route(self._local.delete_state, request)

    async def read_summary(self, request: ReadShareGroupStateSummaryRequest) -> ReadShareGroupStateSummaryResponse:
        return await self._route(self._local.read_summary, request)

    async def _route[R](self, method: Callable[[Any], Awaitable[R]], request: Any) -> R:
        requested: list[tuple[Uuid, Any, Pending[Answer]]] = []
        local: dict[Uuid, list[Any]] = {}
        count = 0
        for topic in request.topics:
            for entry in topic.partitions:
                count += 1
                await pause_after(count)
                key = SharePartitionKey(request.group_id, topic.topic_id, entry.partition)
                leader = self._leader_of(self._local.partition_for(key))
                if leader is None:
                    local.setdefault(topic.topic_id, []).append(entry)
                else:
                    requested.append((topic.topic_id, entry, self._elsewhere().ask(leader, request, topic, entry)))
        if not requested:
            return await method(request)
        response = await self._call_local(method, request, local)
        results = {result.topic_id: result for result in response.results}
        without_response: dict[Uuid, list[Any]] = {}
        for topic_id, entry, pending in requested:
            try:
                partition_result = await pending.wait()
                _put(results, partition_result.result, topic_id, partition_result.row)
            except KafkaError as error:
                logger.info(
                    "Share state of partition %d of topic %s is unavailable: %s", entry.partition, topic_id, error
                )
                without_response.setdefault(topic_id, []).append(entry)
        for result in (await self._call_local(method, request, without_response)).results:
            for entry in result.partitions:
                _put(results, type(result), result.topic_id, entry)
        response.results = list(results.values())
        return cast(R, response)

    async def _call_local(self, method: Method, request: Any, entries: dict[Uuid, list[Any]]) -> Any:
        if not entries:
            return response_class(request.API_KEY)()
        topic = type(request.topics[0])
        topics = [topic(topic_id=topic_id, partitions=partitions) for topic_id, partitions in entries.items()]
        return await method(type(request)(group_id=request.group_id, topics=topics))


def _put(results: dict[Uuid, Any], kind: type[Any], topic_id: Uuid, entry: Any) -> None:
    if topic_id not in results:
        results[topic_id] = kind(topic_id=topic_id, partitions=[])
    results[topic_id].partitions.append(entry)
