"""Delays the requests of clients while a starting broker gets its first topics, schemas and records, or its faults.

The listeners must be open by then, because other brokers replicate through them, and the controller compares logs.
"""

from collections.abc import Callable
from typing import Final

import trio

from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.responses import Answer, Later
from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.replica.list_offsets import DEBUGGING_REPLICA
from pykbroker.broker.request import is_node
from pykbroker.errors import MalformedFrame
from pykbroker.ids import REMOVAL_CLIENT_ID
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.headers import decode_request_header
from pykbroker.protocol.messages.fetch import FetchRequest
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.workbench.capture.exchange import Arrival, read_arrival

logger = get_logger(__name__)

RESTORE_TIMEOUT: Final = 10.0  # in seconds
# These requests show no state, and clients have short timeouts for them.
_CONNECTING: Final = frozenset((ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE))
# The project may be waiting for the brokers that `cluster remove` drops. Authentication and ACLs apply as usual.
_REMOVING: Final = frozenset(
    (
        ApiKey.METADATA,
        ApiKey.LIST_OFFSETS,
        ApiKey.FETCH,
        ApiKey.DESCRIBE_ACLS,
        ApiKey.DESCRIBE_CLUSTER,
        ApiKey.DESCRIBE_CONFIGS,
        ApiKey.DESCRIBE_TOPIC_PARTITIONS,
        ApiKey.DESCRIBE_QUORUM,
        ApiKey.LIST_PARTITION_REASSIGNMENTS,
        ApiKey.ALTER_PARTITION_REASSIGNMENTS,
        ApiKey.ELECT_LEADERS,
        ApiKey.UNREGISTER_BROKER,
    )
)


class ClientGate:
    """The dispatcher's interceptor until open() is called. With `delays_all`, clients cannot even authenticate."""

    def __init__(self, dispatcher: Dispatcher, *, delays_all: bool = False) -> None:
        self._delays_all = delays_all
        self._dispatcher = dispatcher
        self._opened = trio.Event()

    def open(self) -> None:
        self._dispatcher.set_gate(None)
        self._opened.set()

    async def open_at_timeout(self) -> None:
        """Keeps a supervisor that fails to restore the faults from locking the clients out."""
        with trio.move_on_after(RESTORE_TIMEOUT):
            await self._opened.wait()
            return
        logger.warning("The faults were not restored within %g s, so clients may miss them", RESTORE_TIMEOUT)
        self.open()

    def __call__(self, session: Session, frame: memoryview, received_at: float) -> Answer | Later:
        arrival = read_arrival(session, frame, received_at)  # None if the session will reject the frame
        if arrival is not None and not self._passes(arrival):
            return _Delayed(self._opened, lambda: session.begin(frame, self._dispatcher.broker.clock.monotonic()))
        session.is_intercepted = True
        try:
            return session.begin(frame, received_at)
        finally:
            session.is_intercepted = False

    def _passes(self, arrival: Arrival) -> bool:
        if is_node(arrival.session.principal, arrival.client_id):
            return True
        return not self._delays_all and (arrival.key in _CONNECTING or _is_for_removal(arrival))


def _is_for_removal(arrival: Arrival) -> bool:
    if arrival.client_id != REMOVAL_CLIENT_ID or arrival.key not in _REMOVING:
        return False
    try:
        position = decode_request_header(arrival.frame).body_position
        if arrival.key == ApiKey.FETCH:  # only to compare the logs
            return FetchRequest.decode(arrival.frame, arrival.version, position)[0].replica_id == DEBUGGING_REPLICA
        if arrival.key == ApiKey.METADATA:  # it must not create a topic before the project does
            request, _ = MetadataRequest.decode(arrival.frame, arrival.version, position)
            return not (request.topics and request.allow_auto_topic_creation)
    except MalformedFrame:  # the session rejects it when the gate opens
        return False
    return True


class _Delayed:
    keeps_frame = True
    throttle_time = 0.0

    def __init__(self, opened: trio.Event, begin: Callable[[], Answer | Later]) -> None:
        self._opened = opened
        self._begin = begin

    async def finish(self) -> Answer:
        await self._opened.wait()
        response = self._begin()
        if response is None or isinstance(response, (bytearray, tuple)):
            return response
        answer = await response.finish()
        self.throttle_time = response.throttle_time
        return answer
