"""Authorizes requests with the ACLs in the metadata log (StandardAuthorizer).

DENY takes precedence over ALLOW. If a resource has no ACLs, `allow.everyone.if.no.acl.found` decides.
"""

import logging
from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.request import NODE
from pykbroker.broker.security.hosts import matches_host
from pykbroker.events.journal import note
from pykbroker.events.permissions import Denied
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import AclImage, MetadataImage
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.security.access_log import AccessLog
    from pykbroker.ids import Uuid

AUDIT = get_logger("kafka.authorizer.logger")
WILDCARD: Final = "*"
WILDCARD_PRINCIPAL: Final = "User:*"
# Maps an operation to the operations whose ALLOW ACLs imply it. DENY ACLs imply nothing.
IMPLIED_BY: Final = {
    AclOperation.DESCRIBE: frozenset(
        (AclOperation.DESCRIBE, AclOperation.READ, AclOperation.WRITE, AclOperation.DELETE, AclOperation.ALTER)
    ),
    AclOperation.DESCRIBE_CONFIGS: frozenset((AclOperation.DESCRIBE_CONFIGS, AclOperation.ALTER_CONFIGS)),
}
_NONE: Final[Mapping[Uuid, AclImage]] = {}
_STEP: Final = 1000  # ACL changes to index between yields, which takes a few milliseconds
_MAX_CACHED_VERDICTS: Final = 20_000  # size limit of the authorization cache, which any ACL change clears
_MAX_DENIALS_PER_SECOND: Final = 50  # denials recorded per second, so that they cannot flood the event journal


def make_authorizer(config: BrokerConfig, acls: Callable[[], Mapping[Uuid, AclImage]]) -> StandardAuthorizer:
    """Creates the authorizer from super.users and allow.everyone.if.no.acl.found."""
    super_users = (name.strip() for name in config.texts.get("super.users", "").split(";"))
    allow_if_no_acl = config.texts.get("allow.everyone.if.no.acl.found", "").strip().lower() == "true"
    return StandardAuthorizer(acls, filter(None, super_users), allow_if_no_acl)


class Verdict(NamedTuple):
    """An authorization result. `rule` is the reason, in the format of Kafka's audit log."""

    is_allowed: bool
    rule: str


class StandardAuthorizer:
    """The ACL authorizer. It caches results until an ACL changes, because requests repeat the same few checks.

    If it is the metadata publisher's first subscriber, it indexes ACL changes in steps, without blocking the event
    loop. If it is not subscribed, the next authorize() call indexes them.

    If `access_log` is set, handlers/authorization.py records each check in it.
    """

    is_configured = True

    def __init__(
        self, acls: Callable[[], Mapping[Uuid, AclImage]], super_users: Iterable[str], allow_if_no_acl: bool
    ) -> None:
        """`acls` returns the ACLs of the latest metadata image. `super_users` are principals, such as `User:admin`."""
        self._acls = acls
        self.access_log: AccessLog | None = None
        self.super_users = frozenset((NODE, *super_users))
        self.if_no_acl = Verdict(True, "DefaultAllow") if allow_if_no_acl else Verdict(False, "DefaultDeny")
        self._known: Mapping[Uuid, AclImage] = {}
        self._steps: Iterator[None] = iter(())
        # ACLs by (resource type, pattern type, name, principal), because many users may have ACLs for one name.
        self._rules: dict[tuple[int, int, str, str], dict[Uuid, AclImage]] = {}
        # The number of principals that have ACLs for each (resource type, pattern type, name).
        self._patterns: dict[tuple[int, int, str], int] = {}
        # The names of PREFIXED patterns by resource type. They are sorted on first use.
        self._prefixes: dict[int, set[str]] = {}
        self._sorted_prefixes: dict[int, list[str]] = {}
        self._verdicts: dict[tuple[str, str, int, int, str], Verdict] = {}
        self._any_resource_cache: dict[tuple[str, str, int, int], bool] = {}
        self._noted: set[Denied] = set()
        self._noted_since = 0.0

    def authorize(
        self,
        ctx: RequestContext,
        operation: AclOperation,
        resource_type: ResourceType,
        name: str,
        *,
        is_requested: bool = True,
    ) -> bool:
        """Returns whether the client may perform `operation` on the resource.

        `is_requested` is true if the request names the resource, and a denial is then logged at INFO. It is false when
        the caller only filters a listing.
        """
        if (acls := self._acls()) is not self._known:
            for _ in chain(self._steps, self._learn(acls)):
                pass
        key = ctx.principal, ctx.client_host, operation, resource_type, name
        verdict = self._verdicts.get(key)
        if verdict is None:
            if len(self._verdicts) >= _MAX_CACHED_VERDICTS:
                self._verdicts.clear()
            verdict = self._verdicts[key] = self._decide(ctx.principal, ctx.client_host, operation, resource_type, name)
        level = (logging.DEBUG if verdict.is_allowed else logging.INFO) if is_requested else logging.DEBUG
        if AUDIT.isEnabledFor(level):
            _audit(level, ctx, verdict, operation, resource_type, name)
        if not verdict.is_allowed and is_requested:
            connection, is_by_acl = (ctx.client_host, ctx.client_port), verdict.rule != "DefaultDeny"
            self._note(Denied(connection, ctx.api_key, operation, resource_type, name, is_by_acl), ctx.received_at)
        return verdict.is_allowed

    def _note(self, denied: Denied, now: float) -> None:
        if now - self._noted_since >= 1:
            self._noted, self._noted_since = set(), now
        if len(self._noted) < _MAX_DENIALS_PER_SECOND and denied not in self._noted:
            self._noted.add(denied)
            note(denied)

    def authorize_by_resource_type(
        self, ctx: RequestContext, operation: AclOperation, resource_type: ResourceType
    ) -> bool:
        """Returns whether the client may perform `operation` on at least one resource of this type.

        For example, a client that may write to any topic may get a producer id. ACLs for other operations that imply
        `operation` are not considered.
        """
        if self.authorize(ctx, operation, resource_type, "hardcode", is_requested=False):
            return True
        key = ctx.principal, ctx.client_host, operation, resource_type
        if key not in self._any_resource_cache:
            if len(self._any_resource_cache) >= _MAX_CACHED_VERDICTS:
                self._any_resource_cache.clear()
            self._any_resource_cache[key] = self._is_allowed_on_any_resource(*key)
        return self._any_resource_cache[key]

    def _is_allowed_on_any_resource(self, principal: str, host: str, operation: int, resource_type: int) -> bool:
        allowed: list[tuple[int, str]] = []
        denied: set[tuple[int, str]] = set()
        principals = principal, WILDCARD_PRINCIPAL
        for (kind, pattern_type, name, owner), acls in self._rules.items():
            if kind != resource_type or owner not in principals:
                continue
            for acl in acls.values():
                if acl.operation not in (operation, AclOperation.ALL) or not matches_host(acl.host, host):
                    continue
                if acl.permission_type == AclPermissionType.ALLOW:
                    allowed.append((pattern_type, name))
                else:
                    denied.add((pattern_type, name))
        if (PatternType.LITERAL, WILDCARD) in denied:
            return False
        return any(not _is_covered(pattern, denied) for pattern in allowed)

    # Maintaining the index of ACLs

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Iterator[None] | None:
        if image.acls is self._known:
            return None
        self._steps = chain(self._steps, self._learn(image.acls))
        return self._steps

    def _learn(self, acls: Mapping[Uuid, AclImage]) -> Iterator[None]:
        """Updates the index with the ACLs that were added or removed, and yields every _STEP changes.

        Additions come first, because a new ACL may replace an old one. DENY ACLs are added first and removed last, so
        that no intermediate state allows too much.
        """
        before, self._known = self._known, acls
        gone, new = before.keys() - acls.keys(), acls.keys() - before.keys()
        for count, acl_id in enumerate(_by_permission(new, acls, AclPermissionType.DENY), 1):
            if count % _STEP == 0:
                self._forget_verdicts()
                yield
            acl = acls[acl_id]
            key = _key(acl)
            if key not in self._rules:
                self._rules[key] = {}
                self._count(key[:3], 1)
            self._rules[key][acl_id] = acl
        for count, acl_id in enumerate(_by_permission(gone, before, AclPermissionType.ALLOW), 1):
            if count % _STEP == 0:
                self._forget_verdicts()
                yield
            key = _key(before[acl_id])
            rules = self._rules[key]
            del rules[acl_id]
            if not rules:
                del self._rules[key]
                self._count(key[:3], -1)
        if gone or new:
            self._forget_verdicts()

    def _forget_verdicts(self) -> None:
        self._verdicts.clear()
        self._any_resource_cache.clear()
        self._sorted_prefixes.clear()

    def _count(self, pattern: tuple[int, int, str], change: int) -> None:
        """Adds `change` to the number of principals that have ACLs for `pattern`, and updates the prefix index."""
        count = self._patterns.get(pattern, 0) + change
        if count:
            self._patterns[pattern] = count
        else:
            del self._patterns[pattern]
        resource_type, pattern_type, name = pattern
        if pattern_type == PatternType.PREFIXED:
            prefixes = self._prefixes.setdefault(resource_type, set())
            if count:
                prefixes.add(name)
            else:
                prefixes.remove(name)

    def _decide(self, principal: str, host: str, operation: int, resource_type: int, name: str) -> Verdict:
        if principal in self.super_users:
            return Verdict(True, "SuperUser")
        allows: AclImage | None = None
        has_rules = False
        for pattern in self._patterns_for(resource_type, name):
            has_rules = True
            for candidate in (WILDCARD_PRINCIPAL, principal):
                for acl in self._rules.get((*pattern, candidate), _NONE).values():
                    if not (_covers_operation(acl, operation) and matches_host(acl.host, host)):
                        continue
                    if acl.permission_type != AclPermissionType.ALLOW:
                        return Verdict(False, f"MatchingAcl(acl={_for_display(acl)})")
                    allows = acl
        if allows is not None:
            return Verdict(True, f"MatchingAcl(acl={_for_display(allows)})")
        return Verdict(False, "DefaultDeny") if has_rules else self.if_no_acl

    def _patterns_for(self, resource_type: int, name: str) -> Iterator[tuple[int, int, str]]:
        """Yields the patterns with ACLs that match `name`, most specific first.

        The audit log then names the most specific DENY.
        """
        patterns = self._patterns
        if (exact := (resource_type, PatternType.LITERAL, name)) in patterns:
            yield exact
        for prefix in self._prefixes_of(resource_type, name):
            yield resource_type, PatternType.PREFIXED, prefix
        if name != WILDCARD and (wildcard := (resource_type, PatternType.LITERAL, WILDCARD)) in patterns:
            yield wildcard

    def _prefixes_of(self, resource_type: int, name: str) -> Iterator[str]:
        """Yields the ACL prefixes that `name` starts with, longest first.

        Binary search finds the last prefix that sorts at or before `name`. If `name` does not start with that prefix,
        the search continues with the characters that the two have in common at the start.
        """
        prefixes = self._sorted_prefixes.get(resource_type)
        if prefixes is None:
            prefixes = self._sorted_prefixes[resource_type] = sorted(self._prefixes.get(resource_type, ()))
        end = bisect_right(prefixes, name)
        while end:
            last = prefixes[end - 1]
            if name.startswith(last):
                yield last
                name = last[:-1]
            else:
                name = name[: next(place for place, char in enumerate(last) if char != name[place])]
            end = bisect_right(prefixes, name, 0, end)


class AllowAll(StandardAuthorizer):
    """Makes the handlers run their checks on a node that has no authorizer, so that `access_log` can record them."""

    is_configured = False

    def __init__(self) -> None:
        super().__init__(dict, (), allow_if_no_acl=True)

    def authorize(
        self,
        ctx: RequestContext,
        operation: AclOperation,
        resource_type: ResourceType,
        name: str,
        *,
        is_requested: bool = True,
    ) -> bool:
        return True


def _by_permission(
    ids: Collection[Uuid], acls: Mapping[Uuid, AclImage], first: AclPermissionType
) -> Iterator[Uuid]:
    return chain(
        (acl_id for acl_id in ids if acls[acl_id].permission_type == first),
        (acl_id for acl_id in ids if acls[acl_id].permission_type != first),
    )


def _key(acl: AclImage) -> tuple[int, int, str, str]:
    return acl.resource_type, acl.pattern_type, acl.resource_name, acl.principal


def _covers_operation(acl: AclImage, operation: int) -> bool:
    if acl.operation in (operation, AclOperation.ALL):
        return True
    return acl.permission_type == AclPermissionType.ALLOW and acl.operation in IMPLIED_BY.get(
        AclOperation(operation), ()
    )


def _is_covered(pattern: tuple[int, str], denied: set[tuple[int, str]]) -> bool:
    """Returns whether `denied` has a pattern with the same literal name as `pattern`, or with a prefix of that name."""
    pattern_type, name = pattern
    if pattern_type == PatternType.LITERAL:
        if name == WILDCARD:
            return False
        if pattern in denied:
            return True
    return any((PatternType.PREFIXED, name[:length]) in denied for length in range(1, len(name) + 1))


# The audit log


def _for_display(acl: AclImage) -> str:
    return (
        f"StandardAcl[resourceType={ResourceType(acl.resource_type).name}, resourceName={acl.resource_name}, "
        f"patternType={PatternType(acl.pattern_type).name}, principal={acl.principal}, host={acl.host}, "
        f"operation={AclOperation(acl.operation).name}, permissionType={AclPermissionType(acl.permission_type).name}]"
    )


def _audit(
    level: int, ctx: RequestContext, verdict: Verdict, operation: AclOperation, resource_type: ResourceType, name: str
) -> None:
    AUDIT.log(
        level,
        "Principal = %s is %s operation = %s from host = %s on resource = %s:LITERAL:%s for request = %s "
        # The count is always 1, because each call authorizes one resource.
        "with resourceRefCount = 1 based on rule %s",
        ctx.principal,
        "Allowed" if verdict.is_allowed else "Denied",
        operation.name,
        ctx.client_host,
        camel_case(resource_type.name),
        name,
        API_TABLE[ctx.api_key].name,
        verdict.rule,
    )


def camel_case(name: str) -> str:
    """Returns an enum member's name as Kafka's tools write it, such as `TransactionalId`."""
    return "".join(part.capitalize() for part in name.split("_"))
