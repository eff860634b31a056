"""Authorization for the heartbeat and describe APIs of consumer, share and streams groups.

Kafka: handle…GroupHeartbeat and handle…GroupDescribe of KafkaApis.
"""

from collections.abc import Callable, Iterable
from typing import Final, Protocol

from pykbroker.broker.handlers.authorization import authorized_operations, denied_names, may
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode

HIDDEN_TOPICS_MESSAGE: Final = "The group has described topic(s) that the client is not authorized to describe."


class Described(Protocol):
    """The fields that a group has in every Describe response."""

    error_code: int
    group_id: str
    authorized_operations: int


def require_group(broker: Services, ctx: RequestContext, group_id: str) -> None:
    """Requires READ on the group. Raises KafkaError(GROUP_AUTHORIZATION_FAILED) without a message, as Kafka does."""
    if not may(broker, ctx, AclOperation.READ, ResourceType.GROUP, group_id):
        raise KafkaError(ErrorCode.GROUP_AUTHORIZATION_FAILED)


async def require_topics(broker: Services, ctx: RequestContext, names: Iterable[str]) -> None:
    """Raises KafkaError(TOPIC_AUTHORIZATION_FAILED) unless the client may describe all the topics."""
    if await has_hidden(broker, ctx, names):
        raise KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)


async def has_hidden(broker: Services, ctx: RequestContext, names: Iterable[str]) -> bool:
    return bool(await denied_names(broker, ctx, AclOperation.DESCRIBE, ResourceType.TOPIC, names))


async def hide_unauthorized_groups[G](
    broker: Services, ctx: RequestContext, groups: list[G], topics: Callable[[G], Iterable[str]], hide: Callable[[G], G]
) -> list[G]:
    """Returns `groups`. If the client may not describe one of a group's topics, hide(group) replaces that group."""
    if broker.authorizer is None:
        return groups
    shown: list[G] = []
    for group in groups:
        shown.append(hide(group) if await has_hidden(broker, ctx, topics(group)) else group)
        await pause_after(len(shown))
    return shown


async def set_authorized_operations(broker: Services, ctx: RequestContext, groups: Iterable[Described]) -> None:
    """Sets authorized_operations on each group that has no error."""
    for count, group in enumerate(groups, 1):
        if not group.error_code:
            group.authorized_operations = authorized_operations(broker, ctx, ResourceType.GROUP, group.group_id)
        await pause_after(count)
