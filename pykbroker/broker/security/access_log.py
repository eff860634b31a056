"""Records which permissions the clients' requests need. handlers/authorization.py fills it for `acls_needed`."""

from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.request import ANONYMOUS, FORWARDED, is_node
from pykbroker.protocol.enums import AclOperation, ResourceType

if TYPE_CHECKING:
    from pykbroker.broker.request import RequestContext

MAX_ENTRIES: Final = 10_000
MAX_CHARACTERS: Final = 2_000_000  # of all names together, because a client may choose very long ones


class Access(NamedTuple):
    """One operation of one client on one resource. `client_id` is None if the client has authenticated."""

    principal: str
    client_id: str | None
    resource_type: int
    name: str
    operation: int


class Accesses:
    """A bounded set. `is_full` becomes true when an entry does not fit."""

    def __init__(self) -> None:
        self.entries: set[Access] = set()
        self.is_full = False
        self._characters = 0

    def add(self, access: Access) -> None:
        if access in self.entries:
            return
        size = len(access.principal) + len(access.client_id or "") + len(access.name)
        if len(self.entries) >= MAX_ENTRIES or self._characters + size > MAX_CHARACTERS:
            self.is_full = True
        else:
            self.entries.add(access)
            self._characters += size


class AccessLog:
    """`needed` has the checks without which a request fails. `optional` has those that only filter a response.

    They have separate limits, so that a long listing cannot displace a needed permission. A separate controller sets
    `forwarded_only`, because its other requests come from the brokers.
    """

    def __init__(self, *, forwarded_only: bool = False) -> None:
        self._forwarded_only = forwarded_only
        self.needed, self.optional = Accesses(), Accesses()
        self.ignores_clear = False

    def clear(self) -> None:
        if not self.ignores_clear:
            self.needed, self.optional = Accesses(), Accesses()

    def record(
        self, ctx: RequestContext, operation: AclOperation, resource_type: ResourceType, name: str, *, is_needed: bool
    ) -> None:
        """Records a check, unless the request comes from a broker or the test kit."""
        if self._forwarded_only and ctx.security_protocol != FORWARDED:
            return
        if operation == AclOperation.CLUSTER_ACTION or is_node(ctx.principal, ctx.client_id):
            return
        client_id = (ctx.client_id or "") if ctx.principal == ANONYMOUS else None
        access = Access(str(ctx.principal), client_id, int(resource_type), name, int(operation))
        (self.needed if is_needed else self.optional).add(access)
