"""Validates and authorizes the resources of a request that alters configs (ControllerApis).

A forwarding broker has done most of these checks, but a tool with --bootstrap-controller bypasses the brokers.
"""

import itertools
from collections.abc import Container, Iterable, Mapping, Sequence
from typing import Any, Protocol

from pykbroker.broker.config.releases.removed import Kind, note_settings, version_hint
from pykbroker.broker.config.types import Definitions
from pykbroker.broker.handlers.authorization import Guarded, may, refusal
from pykbroker.broker.metadata.image import CLUSTER_NAME
from pykbroker.broker.observability.repeats import once
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.enums import AclOperation, AlterConfigOp, ConfigResourceType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words

LOG = get_logger("pykbroker.config")

Key = tuple[int, str]  # (resource type, resource name)


class ConfigResource(Protocol):
    resource_type: int
    resource_name: str
    configs: list[Any]


def distinct[R: ConfigResource](resources: Iterable[R]) -> tuple[dict[Key, R], list[tuple[Key, KafkaError]]]:
    """Returns the resources to alter, and errors for unknown resource types and duplicates."""
    by_key: dict[Key, R] = {}
    repeated: set[Key] = set()
    rejected: list[tuple[Key, KafkaError]] = []
    for resource in resources:
        key = (resource.resource_type, resource.resource_name)
        if key[0] not in _KNOWN:
            rejected.append((key, KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"Unknown resource type {key[0]}.")))
        elif key in by_key:
            del by_key[key]
            repeated.add(key)
            rejected.append((key, KafkaError(ErrorCode.INVALID_REQUEST, "Duplicate resource.")))
        elif key not in repeated:
            by_key[key] = resource
    return by_key, rejected


def left_over[R: ConfigResource](resources: Sequence[R], done: Container[int]) -> tuple[list[int], list[R]]:
    """Returns (indexes, resources) for the resources that the broker has not handled itself."""
    places = [place for place in range(len(resources)) if place not in done]
    return places, [resources[place] for place in places]


async def note_removed_settings(
    definitions: Definitions, ctx: RequestContext, resources: Iterable[ConfigResource]
) -> None:
    """Records the configs and values that the client sets and that only earlier Kafka releases have."""
    steps = itertools.count(1)
    for resource in resources:
        await pause_after(next(steps))
        if (kind := _CHANGED_KINDS.get(resource.resource_type)) is None:
            continue
        texts = {}
        for config in resource.configs:
            await pause_after(next(steps))
            if config.value is not None and getattr(config, "config_operation", AlterConfigOp.SET) == AlterConfigOp.SET:
                texts[config.name] = config.value
        note_client_settings(definitions, kind, texts, ctx.client_id or "")


def note_client_settings(definitions: Definitions, kind: Kind, texts: Mapping[str, str], client_id: str) -> None:
    """Records the configs that only earlier releases have, and logs the option for those that this node rejects."""
    for name in note_settings(definitions, kind, texts, client_id):
        value, client, hint = words.name(texts[name]), words.name(client_id), version_hint(kind, name, texts[name])
        LOG.warning("rejected the config %s=%s of client %s%s", name, value, client, hint, extra=once(kind, name))


async def without_denied[R: ConfigResource](
    node: Guarded, ctx: RequestContext, resources: dict[Key, R], rejected: list[tuple[Key, KafkaError]]
) -> dict[Key, R]:
    """Returns the resources that the client may alter. Appends the denied resources to `rejected`."""
    if node.authorizer is None:
        return resources
    allowed: dict[Key, R] = {}
    for count, (key, resource) in enumerate(resources.items(), 1):
        await pause_after(count)
        if (error := why_denied(node, ctx, AclOperation.ALTER_CONFIGS, *key)) is None:
            allowed[key] = resource
        else:
            rejected.append((key, error))
    return allowed


def why_denied(node: Guarded, ctx: RequestContext, operation: AclOperation, kind: int, name: str) -> KafkaError | None:
    """Returns the authorization error for a resource, or None if the operation is allowed.

    Topics and groups are checked against their own ACLs, and other resource types against the cluster's ACLs.
    """
    resource_type = _GUARDED_BY.get(kind, ResourceType.CLUSTER)
    guarded = CLUSTER_NAME if resource_type == ResourceType.CLUSTER else name
    return None if may(node, ctx, operation, resource_type, guarded) else refusal(resource_type)


_GUARDED_BY: dict[int, ResourceType] = {
    ConfigResourceType.TOPIC: ResourceType.TOPIC,
    ConfigResourceType.GROUP: ResourceType.GROUP,
}
_KNOWN = frozenset(int(kind) for kind in ConfigResourceType if kind)
_CHANGED_KINDS: dict[int, Kind] = {ConfigResourceType.TOPIC: "topic", ConfigResourceType.BROKER: "broker"}
