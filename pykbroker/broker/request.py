"""RequestContext (a request's header, client and listener), the nodes' client ids, and RawResponse."""

import re
from collections.abc import Callable
from enum import Enum
from typing import TYPE_CHECKING, NamedTuple, NewType, Protocol, TypeAlias

if TYPE_CHECKING:
    from pykbroker.broker.handlers.empty_fetches import EmptyFetches
    from pykbroker.broker.network.file_region import FileRegion
    from pykbroker.broker.quota.quota_managers import Usage
    from pykbroker.events.history import ConnectionHistory

ANONYMOUS = "User:ANONYMOUS"
# The principal of a node's internal requests. No client can have this name. All its requests are authorized.
NODE = "Node:"
# The security protocol of a request in an Envelope. Only the forwarding broker knows the client's real protocol.
FORWARDED = ""
FIRST_VERSION_WITH_SOFTWARE = 3  # the first version of ApiVersions that names the client software (KIP-511)
# A channel needs this type, so the type checker rejects a client id that is not in NodeClient.
NodeClientId = NewType("NodeClientId", str)


class NodeClient(Enum):
    """The parts of a node that connect to other nodes, each with the template of its client id."""

    ADD_PARTITIONS = "AddPartitionsManager-client-{}"
    CONTROLLER_LINK = "{}"
    DEAD_LETTERS = "ShareGroupDLQManager-client-{}"
    ELECTION = "controller-{}-election"
    FETCHER = "broker-{}-fetcher-{}"
    HTTP = "broker-{}-http"
    LATEST_OFFSETS = "NetworkPartitionMetadataClient-client-{}"
    RAFT = "raft-client-{}"
    SHARE_STATE = "Persister-client-{}"
    TRANSACTION_MARKERS = "broker-{}-txn-marker-sender"
    WHY = "broker-{}-why"

    def id(self, node_id: int, *numbers: int) -> NodeClientId:
        return NodeClientId(self.value.format(node_id, *numbers))


# These never connect to a broker's listeners, where an id such as "1" belongs to an application.
_ONLY_TO_CONTROLLERS = (NodeClient.CONTROLLER_LINK, NodeClient.RAFT)
_IDS_AT_BROKERS = "|".join(each.value.replace("{}", r"\d+") for each in NodeClient if each not in _ONLY_TO_CONTROLLERS)


def is_node(principal: str, client_id: str | None) -> bool:
    """Guesses whether a request to a broker comes from a node.

    Any client can send a node's client id, so ACLs and quotas must not use this.
    """
    return principal == NODE or re.fullmatch(_IDS_AT_BROKERS, client_id or "") is not None


class EarlyResponder(Protocol):
    """A waiting request that can respond before its task resumes, which saves a round of Trio's scheduler."""

    def on_wake(self, listener: Callable[[], None]) -> None:
        """Calls `listener` when the event occurs that the request waits for."""

    def try_respond(self) -> RawResponse | None:
        """Returns the response if it is ready. The handler's coroutine then returns None."""


class RequestStart(Protocol):
    """The first `size` bytes of a request's body, decoded by a handler that has `handle_known`.

    Starts of one version have the same size if they have the same byte at `size_at`.
    """

    size: int
    size_at: int


class RequestContext:
    """The header, principal, addresses and listener of one request. A handler sets only `early` and `start`.

    A connection reuses the context of a request with a known start, so nothing may keep it after the response.
    """

    __slots__ = (
        "api_key",
        "api_version",
        "client_host",
        "client_id",
        "client_port",
        "correlation_id",
        "early",
        "empty_fetches",
        "history",
        "introduction",
        "listener_name",
        "local_host",
        "local_port",
        "principal",
        "received_at",
        "security_protocol",
        "start",
        "usage",
    )

    def __init__(
        self,
        api_key: int,
        api_version: int,
        correlation_id: int = 0,
        client_id: str | None = None,
        listener_name: str = "PLAINTEXT",
        security_protocol: str = "PLAINTEXT",
        principal: str = ANONYMOUS,
        client_host: str = "127.0.0.1",
        client_port: int = 0,
        local_host: str = "127.0.0.1",
        local_port: int = 0,
        received_at: float = 0.0,
        usage: Usage | None = None,
        introduction: tuple[int, bytes] | None = None,
        empty_fetches: EmptyFetches | None = None,
        history: ConnectionHistory | None = None,
    ) -> None:
        """`received_at` is in clock.monotonic seconds. `client_host` lacks the leading slash that Kafka prints.

        `usage` tracks the request's quota usage, and is None if no quotas are configured. `introduction` is the version
        and body of the connection's latest ApiVersions request, which names the client software. `empty_fetches` is
        None if the connection's fetches always wait in full. `history` is None for a node's own requests.
        """
        self.api_key = api_key
        self.api_version = api_version
        self.correlation_id = correlation_id
        self.client_id = client_id
        self.listener_name = listener_name
        self.security_protocol = security_protocol
        self.principal = principal
        self.client_host = client_host
        self.client_port = client_port
        self.local_host = local_host
        self.local_port = local_port
        self.received_at = received_at
        self.usage = usage
        self.introduction = introduction
        self.empty_fetches = empty_fetches
        self.history = history
        self.early: EarlyResponder | None = None  # set by a handler while its request waits
        self.start: RequestStart | None = None  # set by a handler if later requests are likely to begin alike

    @property
    def is_librdkafka(self) -> bool:
        """Whether the client's software name or version (KIP-511) names librdkafka or one of its bindings."""
        body = b"" if self.introduction is None else self.introduction[1]
        return b"rdkafka" in body or b"confluent-kafka" in body

    def __repr__(self) -> str:
        client = f"{self.client_id}@{self.client_host}:{self.client_port}"
        return f"<RequestContext api {self.api_key} v{self.api_version} #{self.correlation_id} from {client}>"


Part: TypeAlias = "bytes | bytearray | memoryview | FileRegion"


class RawResponse(NamedTuple):
    """An encoded response body, without the header. `size` is the total length of `parts`, or -1 if not computed."""

    parts: list[Part]
    size: int = -1


Answer: TypeAlias = "RawResponse | None"
