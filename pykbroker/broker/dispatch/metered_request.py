"""Counts requests against quotas, and throttles the clients that exceed them.

A throttled client gets a throttle time in its response, and is muted: the broker reads nothing from it for that long.
This module counts the bytes of Produce requests and the processing time of every request. The Fetch handler counts its
own bytes, and the controller counts partition creations and deletions. Requests between nodes are exempt,
unless they are denied. Kafka: RequestHandlerHelper, ThrottledChannel.

A throttled ShareFetch gets its full response, whereas Kafka sends an empty one. The records are already acquired, so
after an empty response no consumer would get them until their locks expire.
"""

import struct
import types
from collections.abc import Callable, Coroutine, Generator
from functools import partial
from typing import Any, Final, Protocol

from pykbroker.broker.dispatch.responses import LARGE_REQUEST, Answer, Later
from pykbroker.broker.dispatch.served import ServedApi
from pykbroker.broker.pending import in_thread
from pykbroker.broker.quota.quota_managers import QuotaManagers, Usage
from pykbroker.events.history import ConnectionHistory
from pykbroker.protocol.apis import ApiKey

_START: Final = struct.Struct(">hh")  # API key, version
_INT32: Final = struct.Struct(">i")


class MeteredSession(Protocol):
    """The members of Session that metering uses."""

    apis: dict[int, ServedApi]
    principal: str
    client_id: str | None
    history: ConnectionHistory | None

    @property
    def may_stay(self) -> bool: ...


def begin_metered(
    begin: Callable[..., Answer | Later],
    session: MeteredSession,
    quotas: QuotaManagers,
    frame: memoryview,
    received_at: float,
) -> Answer | Later:
    """Starts a request by calling `begin` (Session.begin), and counts its bytes and time against the quotas."""
    usage = Usage(quotas)
    usage.go_on()
    response = begin(session, frame, received_at, usage)
    usage.pause()
    key, version = _START.unpack_from(frame)
    api = session.apis[key]
    if version > api.max_version or not session.may_stay:
        return response
    if is_for_nodes(api):
        usage.exempt()
    produced = _INT32.size + len(frame) if key == ApiKey.PRODUCE else 0
    if response is None or isinstance(response, (bytearray, tuple)):
        usage.settle(session.principal, session.client_id, produced, is_answered=response is not None)
        if not usage.throttle_ms:
            return response
    return MeteredRequest(session, api, version, usage, produced, response)


class MeteredRequest:
    """A request that waits for its response, or whose client is throttled."""

    __slots__ = ("_api", "_produced", "_response", "_session", "_usage", "_version", "keeps_frame")

    def __init__(
        self,
        session: MeteredSession,
        api: ServedApi,
        version: int,
        usage: Usage,
        produced: int,
        response: Answer | Later,
    ) -> None:
        self._session = session
        self._api = api
        self._version = version
        self._usage = usage
        self._produced = produced
        self._response = response
        self.keeps_frame: bool = (
            not (response is None or isinstance(response, (bytearray, tuple))) and response.keeps_frame
        )

    @property
    def throttle_time(self) -> float:
        """The seconds for which the broker reads nothing from the client after sending the response."""
        return self._usage.throttle_ms / 1000

    async def finish(self) -> Answer:
        """Waits for the response, and adds the throttle time. Raises MalformedFrame."""
        response, session, usage = self._response, self._session, self._usage
        if not (response is None or isinstance(response, (bytearray, tuple))):
            response = await self._measured(response.finish())
            consumed = _size(response) if self._api.info.key == ApiKey.SHARE_FETCH else 0
            usage.settle(
                session.principal, session.client_id, self._produced, consumed, is_answered=response is not None
            )
        milliseconds = usage.throttle_ms
        if not milliseconds:
            return response
        if session.history is not None and (quota := usage.exceeded_quota(session.principal, session.client_id)):
            session.history.throttle = (*quota, usage.throttled_until())
        if response is None:
            return None
        whole = response if isinstance(response, bytearray) else bytearray().join(response[0])
        rewrite = partial(_with_throttle_time, self._api, self._version, whole, milliseconds)
        return await in_thread(rewrite) if len(whole) > LARGE_REQUEST else rewrite()

    @types.coroutine
    def _measured(self, work: Coroutine[Any, Any, Answer]) -> Generator[Any, Any, Answer]:
        """Awaits `work`, and counts the time that it runs, but not the time that it waits."""
        usage = self._usage
        sent = None
        while True:
            usage.go_on()
            try:
                trap = work.send(sent)
            except StopIteration as stop:
                response: Answer = stop.value
                return response
            finally:
                usage.pause()
            try:
                sent = yield trap
            except GeneratorExit:
                work.close()
                raise


def is_for_nodes(api: ServedApi) -> bool:
    """Returns whether the API is meant for other nodes, because it needs the CLUSTER_ACTION permission."""
    info = api.info
    if "broker" not in info.listeners or (info.cluster_action and not info.forwardable):
        return True
    # A Fetch on the controller reads the metadata log, which only nodes do.
    return info.key == ApiKey.FETCH and api.package == "controller"


def _size(response: Answer) -> int:
    return response[1] if isinstance(response, tuple) else len(response or b"")


def _with_throttle_time(api: ServedApi, version: int, reply: bytearray, milliseconds: int) -> bytearray:
    """Returns the response with the throttle time, if the API has such a field."""
    body = 9 if version >= api.response_flexible else 8
    response: Any = api.response_class.decode(memoryview(reply), version, body)[0]
    if not hasattr(response, "throttle_time_ms"):
        return reply
    response.throttle_time_ms = milliseconds
    frame = reply[:body]
    response.encode_into(frame, version)
    _INT32.pack_into(frame, 0, len(frame) - 4)
    return frame
