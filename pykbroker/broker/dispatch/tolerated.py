"""Finds the parts of a request that the emulated release would reject or ignore. The request is served anyway."""

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pykbroker.broker.config.releases.tolerance import later_settings, tolerate
from pykbroker.broker.pending import eventually, pause_after
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.broker.services import Services
from pykbroker.events.removed import Tolerated
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AclOperation, AlterConfigOp, ConfigResourceType
from pykbroker.protocol.releases.release import ABSENT, Release
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.broker.replica.fetch.fetched_partition import PartitionKey
    from pykbroker.protocol.releases.table import Behaviour

# A search yields None for each entry without a finding, so that the caller can pause in a large request.
Findings = Iterator[Tolerated | None]

_KINDS: Final[dict[int, str]] = {
    ConfigResourceType.TOPIC: "topic",
    ConfigResourceType.BROKER: "broker",
    ConfigResourceType.GROUP: "group",
}
_LATER_OPERATIONS: Final[dict[int, Behaviour]] = {
    AclOperation.CREATE_TOKENS: "no_token_acls",
    AclOperation.DESCRIBE_TOKENS: "no_token_acls",
    AclOperation.TWO_PHASE_COMMIT: "no_two_phase_acls",
}


class _Search(NamedTuple):
    release: Release
    broker: Services
    client: str

    def create_topics(self, request: Any) -> Findings:
        for topic in request.topics:
            yield from self._settings("topic", topic.name, topic.configs)

    def alter_configs(self, request: Any) -> Findings:
        for resource in request.resources:
            missing = self._missing_type(resource.resource_type)
            yield missing
            if missing is None and resource.resource_type in _KINDS:
                yield from self._settings(_KINDS[resource.resource_type], resource.resource_name, resource.configs)

    def describe_configs(self, request: Any) -> Findings:
        return (self._missing_type(resource.resource_type) for resource in request.resources)

    def create_acls(self, request: Any) -> Findings:
        return (self._operation(creation.operation) for creation in request.creations)

    def delete_acls(self, request: Any) -> Findings:
        return (self._operation(entry.operation) for entry in request.filters)

    def describe_acls(self, request: Any) -> Findings:
        yield self._operation(request.operation)

    def delete_records(self, request: Any) -> Findings:
        if "explicit_delete_policy" not in self.release.behaviours:
            return
        for topic in request.topics:
            yield None
            for entry in topic.partitions:
                partition = self.broker.replicas.find(topic.name, entry.partition_index)
                is_empty = partition is not None and not partition.log.config.cleanup_policy
                what = "DeleteRecords with an empty cleanup.policy"
                yield Tolerated(what, f"topic {topic.name}") if is_empty else None

    def _settings(self, kind: str, name: str, configs: Iterable[Any]) -> Findings:
        subject = self.client if kind == "broker" else f"{kind} {words.name(name)}"
        yield None
        for config in configs:
            yield None
            if config.value is not None and getattr(config, "config_operation", None) != AlterConfigOp.DELETE:
                yield from later_settings(self.release, kind, config.name, config.value, subject)

    def _missing_type(self, resource_type: int) -> Tolerated | None:
        if resource_type == ConfigResourceType.GROUP and "old_group_coordinator" in self.release.behaviours:
            return Tolerated("a request for the settings of a group", self.client)
        if resource_type == ConfigResourceType.CLIENT_METRICS and self.release.apis[ApiKey.PUSH_TELEMETRY] == ABSENT:
            return Tolerated("a request for the settings of client metrics", self.client)
        return None

    def _operation(self, operation: int) -> Tolerated | None:
        if _LATER_OPERATIONS.get(operation) not in self.release.behaviours:
            return None
        return Tolerated(f"the ACL operation {AclOperation(operation).name}", self.client)


SEARCHES: Final[dict[int, Callable[[_Search, Any], Findings]]] = {
    ApiKey.CREATE_TOPICS: _Search.create_topics,
    ApiKey.ALTER_CONFIGS: _Search.alter_configs,
    ApiKey.INCREMENTAL_ALTER_CONFIGS: _Search.alter_configs,
    ApiKey.DESCRIBE_CONFIGS: _Search.describe_configs,
    ApiKey.CREATE_ACLS: _Search.create_acls,
    ApiKey.DELETE_ACLS: _Search.delete_acls,
    ApiKey.DESCRIBE_ACLS: _Search.describe_acls,
    ApiKey.DELETE_RECORDS: _Search.delete_records,
}


async def search_and_handle(
    release: Release, handler: Callable[..., Any], broker: Services, ctx: RequestContext, request: Any
) -> Any:
    """Records the findings in a request to one of the APIs in SEARCHES, and returns the handler's response."""
    client = "the test kit" if ctx.principal == NODE else f"client {words.name(ctx.client_id or '')}"
    for count, finding in enumerate(SEARCHES[ctx.api_key](_Search(release, broker, client), request), 1):
        if finding is not None:
            tolerate(release, finding)
        await pause_after(count)
    return await eventually(handler(broker, ctx, request))


def note_old_fetch(release: Release, broker: Services, partitions: Iterable[PartitionKey]) -> None:
    """Records the zstd topics among the partitions of a Fetch v4 to v9."""
    if "zstd_needs_fetch_10" not in release.behaviours:
        return
    for topic, index in partitions:
        partition = broker.replicas.find(str(topic), index)
        if partition is not None and partition.log.config.compression_type == "zstd":
            tolerate(release, Tolerated("a Fetch before v10 with compression.type=zstd", f"topic {topic}"))
