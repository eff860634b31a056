"""The APIs that a broker serves, with their versions and handlers. ApiVersions advertises them."""

from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any, Final

from pykbroker.broker.handlers.cluster_operation import guarded
from pykbroker.broker.handlers.response_cache import ResponseCache
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import API_TABLE, ApiInfo, ApiKey
from pykbroker.protocol.message import Message

FORWARDED: Final = "forwarded to the controller"
SERVED: Final[Mapping[ApiKey, str]] = {
    ApiKey.PRODUCE: "produce",
    ApiKey.FETCH: "fetch",
    ApiKey.LIST_OFFSETS: "list_offsets",
    ApiKey.METADATA: "metadata",
    ApiKey.OFFSET_COMMIT: "offset_commit",
    ApiKey.OFFSET_FETCH: "offset_fetch",
    ApiKey.FIND_COORDINATOR: "find_coordinator",
    ApiKey.JOIN_GROUP: "join_group",
    ApiKey.HEARTBEAT: "heartbeat",
    ApiKey.LEAVE_GROUP: "leave_group",
    ApiKey.SYNC_GROUP: "sync_group",
    ApiKey.DESCRIBE_GROUPS: "describe_groups",
    ApiKey.LIST_GROUPS: "list_groups",
    ApiKey.SASL_HANDSHAKE: "sasl_handshake",
    ApiKey.API_VERSIONS: "api_versions",
    ApiKey.CREATE_TOPICS: FORWARDED,
    ApiKey.DELETE_TOPICS: FORWARDED,
    ApiKey.DESCRIBE_ACLS: "describe_acls",
    ApiKey.CREATE_ACLS: FORWARDED,
    ApiKey.DELETE_ACLS: FORWARDED,
    ApiKey.DELETE_RECORDS: "delete_records",
    ApiKey.INIT_PRODUCER_ID: "init_producer_id",
    ApiKey.OFFSET_FOR_LEADER_EPOCH: "offset_for_leader_epoch",
    ApiKey.ADD_PARTITIONS_TO_TXN: "add_partitions_to_txn",
    ApiKey.ADD_OFFSETS_TO_TXN: "add_offsets_to_txn",
    ApiKey.END_TXN: "end_txn",
    ApiKey.WRITE_TXN_MARKERS: "write_txn_markers",
    ApiKey.TXN_OFFSET_COMMIT: "txn_offset_commit",
    ApiKey.DESCRIBE_CONFIGS: "describe_configs",
    ApiKey.ALTER_CONFIGS: "alter_configs",
    ApiKey.ALTER_REPLICA_LOG_DIRS: "alter_replica_log_dirs",
    ApiKey.DESCRIBE_LOG_DIRS: "describe_log_dirs",
    ApiKey.SASL_AUTHENTICATE: "sasl_authenticate",
    ApiKey.CREATE_PARTITIONS: FORWARDED,
    ApiKey.CREATE_DELEGATION_TOKEN: "create_delegation_token",
    ApiKey.RENEW_DELEGATION_TOKEN: "renew_delegation_token",
    ApiKey.EXPIRE_DELEGATION_TOKEN: "expire_delegation_token",
    ApiKey.DESCRIBE_DELEGATION_TOKEN: "describe_delegation_token",
    ApiKey.DELETE_GROUPS: "delete_groups",
    ApiKey.ELECT_LEADERS: FORWARDED,
    ApiKey.INCREMENTAL_ALTER_CONFIGS: "incremental_alter_configs",
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: FORWARDED,
    ApiKey.LIST_PARTITION_REASSIGNMENTS: FORWARDED,
    ApiKey.OFFSET_DELETE: "offset_delete",
    ApiKey.DESCRIBE_CLIENT_QUOTAS: "describe_client_quotas",
    ApiKey.ALTER_CLIENT_QUOTAS: FORWARDED,
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: "describe_user_scram_credentials",
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: FORWARDED,
    ApiKey.DESCRIBE_QUORUM: FORWARDED,
    ApiKey.UPDATE_FEATURES: FORWARDED,
    ApiKey.DESCRIBE_CLUSTER: "describe_cluster",
    ApiKey.DESCRIBE_PRODUCERS: "describe_producers",
    ApiKey.DESCRIBE_TRANSACTIONS: "describe_transactions",
    ApiKey.LIST_TRANSACTIONS: "list_transactions",
    ApiKey.UNREGISTER_BROKER: FORWARDED,
    ApiKey.CONSUMER_GROUP_HEARTBEAT: "consumer_group_heartbeat",
    ApiKey.CONSUMER_GROUP_DESCRIBE: "consumer_group_describe",
    ApiKey.LIST_CONFIG_RESOURCES: "list_config_resources",
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: "describe_topic_partitions",
    ApiKey.ADD_RAFT_VOTER: FORWARDED,
    ApiKey.REMOVE_RAFT_VOTER: FORWARDED,
    ApiKey.STREAMS_GROUP_HEARTBEAT: "streams_group_heartbeat",
    ApiKey.STREAMS_GROUP_DESCRIBE: "streams_group_describe",
    ApiKey.SHARE_FETCH: "share_fetch",
    ApiKey.SHARE_ACKNOWLEDGE: "share_acknowledge",
    ApiKey.SHARE_GROUP_HEARTBEAT: "share_group_heartbeat",
    ApiKey.SHARE_GROUP_DESCRIBE: "share_group_describe",
    ApiKey.INITIALIZE_SHARE_GROUP_STATE: "initialize_share_group_state",
    ApiKey.READ_SHARE_GROUP_STATE: "read_share_group_state",
    ApiKey.WRITE_SHARE_GROUP_STATE: "write_share_group_state",
    ApiKey.DELETE_SHARE_GROUP_STATE: "delete_share_group_state",
    ApiKey.READ_SHARE_GROUP_STATE_SUMMARY: "read_share_group_state_summary",
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: "describe_share_group_offsets",
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: "alter_share_group_offsets",
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: "delete_share_group_offsets",
    ApiKey.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE: "streams_group_topology_description_update",
    ApiKey.UNREGISTER_CONTROLLER: FORWARDED,
}
# The client telemetry APIs. They are always served, but advertised only if the cluster has client metrics
# subscriptions, because a client calls them as soon as it sees them. Kafka advertises them only if it has a plugin that
# receives the metrics.
TELEMETRY: Final[Mapping[ApiKey, str]] = {
    ApiKey.GET_TELEMETRY_SUBSCRIPTIONS: "get_telemetry_subscriptions",
    ApiKey.PUSH_TELEMETRY: "push_telemetry",
}
ALL_APIS: Final[Mapping[ApiKey, str]] = {**SERVED, **TELEMETRY}
# Kafka rejects Produce versions 0–2, but advertises them because old librdkafka needs that (KIP-896, KAFKA-18659).
_ADVERTISED_FROM = {ApiKey.PRODUCE: 0}


def advertised(served: Mapping[ApiKey, str] = SERVED, unstable: bool = False) -> list[tuple[int, int, int]]:
    """Returns (API key, lowest version, highest version) for each served API, sorted by key."""
    entries = []
    for key in sorted(served):
        info = API_TABLE[key]
        entries.append((int(key), _ADVERTISED_FROM.get(key, info.min_version), _highest(info, unstable)))
    return entries


def _highest(info: ApiInfo, unstable: bool) -> int:
    return info.latest_version if unstable else info.max_version


class ServedApi:
    """One API and its handler. `requests` counts its requests since the start, by version."""

    __slots__ = (
        "basis",
        "error_response",
        "handle",
        "handle_frame",
        "handle_known",
        "handle_large",
        "info",
        "is_cached",
        "keeps_frame",
        "loaded",
        "max_version",
        "min_version",
        "module",
        "name",
        "package",
        "prepared",
        "request_class",
        "request_flexible",
        "requests",
        "response_class",
        "response_flexible",
        "variant",
    )

    def __init__(self, info: ApiInfo, module: str, unstable: bool, package: str = "broker") -> None:
        self.info = info
        self.package = package
        self.name = info.name
        self.module = module
        self.min_version = info.min_version
        self.max_version = _highest(info, unstable)
        self.request_flexible = info.request_flexible
        # The ApiVersions response header is never flexible: clients parse it before they know our versions (KIP-511).
        self.response_flexible = 32767 if info.key == ApiKey.API_VERSIONS else info.response_flexible
        self.requests = [0] * (info.latest_version + 1)
        self.loaded = False
        self.keeps_frame = False
        self.is_cached = True
        self.basis: Callable[[Services], object] | None = None
        self.variant: Callable[[Services, Any], object] = _single_variant
        self.prepared = ResponseCache()
        self.handle: Callable[[Services, RequestContext, Any], Any] = _forward
        # The handler's optional function for large requests, which are decoded in a thread.
        self.handle_large: Callable[[Services, RequestContext, Any], Any] | None = None
        self.handle_frame: Callable[[Services, RequestContext, memoryview, int], Any] | None = None
        # The handler's optional function for a request whose start it has decoded before.
        self.handle_known: Callable[[Services, RequestContext, memoryview, int, Any], Any]
        self.error_response: Callable[[Any, KafkaError, int], Message] | None = None
        self.request_class: type[Message]
        self.response_class: type[Message]

    def load(self) -> None:
        """Imports the message classes, the handler and the modules in its `NEEDS`, so that no import blocks later."""
        messages = import_module(f"pykbroker.protocol.messages.{self.info.module}")
        self.request_class = getattr(messages, f"{self.name}Request")
        self.response_class = getattr(messages, f"{self.name}Response")
        if self.module == FORWARDED:
            # A forwarded request is handled by the controller. Import the controller's handler only for its
            # `error_response`.
            handler = import_module(f"pykbroker.broker.handlers.controller.{self.info.module}")
            self.handle = self.wrap(_forward)
        else:
            handler = import_module(f"pykbroker.broker.handlers.{self.package}.{self.module}")
            if getattr(handler, "FAST", False):
                self.handle_frame = self.wrap(handler.handle_frame)
                if hasattr(handler, "handle_known"):
                    self.handle_known = self.wrap(handler.handle_known)
                self.keeps_frame = getattr(handler, "KEEPS_FRAME", True)
            else:
                self.handle = self.wrap(guarded(handler))
            self.handle_large = self.wrap(handler.handle_large) if hasattr(handler, "handle_large") else None
        for name in getattr(handler, "NEEDS", ()):
            import_module(f"pykbroker.broker.{name}")
        self.error_response = getattr(handler, "error_response", None)
        self.basis = getattr(handler, "basis", None) if self.is_cached else None
        self.variant = getattr(handler, "variant", _single_variant)
        self.loaded = True

    def disable_cache(self) -> None:
        """Makes every request reach the handler, even if the handler defines a `basis`."""
        self.is_cached, self.basis = False, None

    def note_removed_version(self, client_id: str | None, version: int, *, was_accepted: bool) -> None:
        """Records that a client has sent a version that Kafka 4 has removed."""
        from pykbroker.events.removed import RemovedInKafka4, note_removed

        note_removed(RemovedInKafka4(client_id or "", "request version", f"{self.name} v{version}", was_accepted))

    def wrap(self, handler: Callable[..., Any]) -> Callable[..., Any]:
        """Returns the function to call for `handler`. A subclass may check requests or change responses here."""
        return handler


def _single_variant(broker: Services, response: Any) -> None:
    """Lets the response cache keep one response per request, for handlers that define no `variant` function."""


async def _forward(broker: Services, ctx: RequestContext, request: Any) -> Any:
    # Heartbeats have their own connection, so this request could overtake the one that reports cordoned.log.dirs.
    await broker.controller.directories_reported()
    response = await broker.controller.forward(ctx, request)
    if ctx.usage is not None:
        # Apply the throttle time that the controller has set for its mutation quota (KIP-599).
        ctx.usage.throttle(getattr(response, "throttle_time_ms", 0))
    return response
