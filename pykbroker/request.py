"""What a request is: who asks what, over which listener (RequestContext), and an answer in bytes (RawResponse)."""

import re
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

if TYPE_CHECKING:
    from pykbroker.network.file_region import FileRegion
    from pykbroker.quota.quota_managers import Usage

ANONYMOUS = "User:ANONYMOUS"
# Who asks for a node's own ends, as no client can be called: authorizers let it do all.
NODE = "Node:"
# The security protocol of a request in an Envelope: only the broker that sends it knows how its client has come.
FORWARDED = ""
_BROKERS_CLIENT_IDS = (
    r"broker-\d+-(fetcher-\d+|txn-marker-sender|why)"
    r"|(AddPartitionsManager|Persister|NetworkPartitionMetadataClient|ShareGroupDLQManager)-client-\d+"
)


def is_broker(principal: str, client_id: str | None) -> bool:
    """Brokers use the listeners of clients too. This goes by their client ids, and must not decide any permission."""
    return principal == NODE or re.fullmatch(_BROKERS_CLIENT_IDS, client_id or "") is not None


class RequestContext:
    """Who asks what, over which listener. A new one per request; cheap, immutable by convention."""

    __slots__ = (
        "api_key",
        "api_version",
        "client_host",
        "client_id",
        "client_port",
        "correlation_id",
        "introduction",
        "listener_name",
        "local_host",
        "local_port",
        "principal",
        "received_at",
        "security_protocol",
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
        usage: "Usage | None" = None,
        introduction: tuple[int, bytes] | None = None,
    ) -> None:
        """`received_at` is clock.monotonic seconds; `client_host` has no slash (Kafka prints one). `usage`: what the
        request uses of its client's quotas; None where nobody has any. `introduction`: version and body of the latest
        ApiVersions request on the connection, which names the client's software."""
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

    def __repr__(self) -> str:
        client = f"{self.client_id}@{self.client_host}:{self.client_port}"
        return f"<RequestContext api {self.api_key} v{self.api_version} #{self.correlation_id} from {client}>"


Part: TypeAlias = "bytes | bytearray | memoryview | FileRegion"


class RawResponse(NamedTuple):
    """An encoded response body (what follows the response header). `size`: sum of the lengths, -1: not counted yet."""

    parts: list[Part]
    size: int = -1


Answer: TypeAlias = "RawResponse | None"
