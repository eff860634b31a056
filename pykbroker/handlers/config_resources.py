"""Validates and authorizes the resources of a request that alters configs (ControllerApis).

A forwarding broker has done most of these checks, but a tool with --bootstrap-controller bypasses the brokers.
"""

from collections.abc import Container, Iterable, Sequence
from typing import Protocol, TypeVar

from pykbroker.errors import KafkaError
from pykbroker.handlers.authorization import Guarded, may, refusal
from pykbroker.metadata.image import CLUSTER_NAME
from pykbroker.pending import pause_after
from pykbroker.protocol.enums import AclOperation, ConfigResourceType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.request import RequestContext

Key = tuple[int, str]  # (resource type, resource name)


class ConfigResource(Protocol):
    resource_type: int
    resource_name: str


R = TypeVar("R", bound=ConfigResource)


def distinct(resources: Iterable[R]) -> tuple[dict[Key, R], list[tuple[Key, KafkaError]]]:
    """Returns the resources to alter, and errors for unknown resource types and duplicates."""
    found: dict[Key, R] = {}
    repeated: set[Key] = set()
    refused: list[tuple[Key, KafkaError]] = []
    for resource in resources:
        key = (resource.resource_type, resource.resource_name)
        if key[0] not in _KNOWN:
            refused.append((key, KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"Unknown resource type {key[0]}.")))
        elif key in found:
            del found[key]
            repeated.add(key)
            refused.append((key, KafkaError(ErrorCode.INVALID_REQUEST, "Duplicate resource.")))
        elif key not in repeated:
            found[key] = resource
    return found, refused


def left_over(resources: Sequence[R], done: Container[int]) -> tuple[list[int], list[R]]:
    """Returns (indexes, resources) for the resources that the broker has not handled itself."""
    places = [place for place in range(len(resources)) if place not in done]
    return places, [resources[place] for place in places]


async def without_denied(
    node: Guarded, ctx: RequestContext, resources: dict[Key, R], refused: list[tuple[Key, KafkaError]]
) -> dict[Key, R]:
    """Returns the resources that the client may alter. Appends the denied resources to `refused`."""
    if node.authorizer is None:
        return resources
    allowed: dict[Key, R] = {}
    for count, (key, resource) in enumerate(resources.items(), 1):
        await pause_after(count)
        if (error := why_denied(node, ctx, AclOperation.ALTER_CONFIGS, *key)) is None:
            allowed[key] = resource
        else:
            refused.append((key, error))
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
