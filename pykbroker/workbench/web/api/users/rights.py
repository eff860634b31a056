"""GET /api/users/acls and /api/users/quotas."""

from typing import NamedTuple

from pykbroker.broker.metadata.image import AclImage, QuotaEntity
from pykbroker.broker.security.authorizer import WILDCARD_PRINCIPAL
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.listing import Listing

_DEFAULT = "<default>"


class Acl(NamedTuple):
    """An ACL, with Kafka's names such as TOPIC, LITERAL or PREFIXED, ALLOW or DENY, and READ."""

    principal: str
    resource_type: str
    resource: str
    pattern: str
    permission: str
    operation: str
    host: str


class Acls(NamedTuple):
    total: int
    acls: list[Acl]


class Quota(NamedTuple):
    """`entity` reads like "client-id=<default>, user=alice", and `name` like producer_byte_rate."""

    entity: str
    name: str
    value: float


class Quotas(NamedTuple):
    total: int
    quotas: list[Quota]


@broker_call
async def stored_acls(local: LocalBroker, listing: Listing) -> Acls:
    image, words = local.broker.image, listing.match.split()

    def covers(acl: Acl, name: str) -> bool:
        if acl.pattern == PatternType.PREFIXED.name:
            return name.startswith(acl.resource)
        # Any word would fit *, so that no filter could hide such an ACL.
        return acl.resource == "*" and acl.resource_type == ResourceType.TOPIC.name and name in image.topics.by_name

    def fields(acl: Acl) -> list[str]:
        own = [*acl, *(word for word in words if covers(acl, word))]
        # The broker has no list of the users with a certificate or a token, so any word may be a user's name.
        return own + listing.missing(*own)[:1] if acl.principal == WILDCARD_PRINCIPAL else own

    return Acls(*await listing.page(map(_in_words, image.acls.values()), fields))


def _in_words(acl: AclImage) -> Acl:
    return Acl(
        acl.principal,
        ResourceType(acl.resource_type).name,
        acl.resource_name,
        PatternType(acl.pattern_type).name,
        AclPermissionType(acl.permission_type).name,
        AclOperation(acl.operation).name,
        acl.host,
    )


@endpoint("GET", "/api/users/acls")
async def acls(cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100) -> Acls:
    """Lists the ACLs that contain every word of `match`, sorted by principal and resource.

    A word may also be a name that has the ACL's prefix, or an existing topic if the ACL is for all topics.
    If the ACL is for all users, one word may be any user.
    """
    return await cluster.brokers.call_any(stored_acls, Listing(match, skip, limit).checked())


@broker_call
async def stored_quotas(local: LocalBroker, listing: Listing) -> Quotas:
    def fields(quota: Quota) -> list[object]:
        return [*quota, *listing.missing(*quota)[: quota.entity.count(_DEFAULT)]]

    stored = local.broker.image.client_quotas
    rows = (Quota(_named(entity), *quota) for entity, values in stored.items() for quota in values.items())
    return Quotas(*await listing.page(rows, fields))


def _named(entity: QuotaEntity) -> str:
    return ", ".join(f"{kind}={_DEFAULT if name is None else name}" for kind, name in entity)


@endpoint("GET", "/api/users/quotas")
async def quotas(cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100) -> Quotas:
    """Lists the quotas of users, client ids and IP addresses. Each broker enforces them separately.

    Each default in a quota's entity fits any one word of `match`.
    """
    return await cluster.brokers.call_any(stored_quotas, Listing(match, skip, limit).checked())
