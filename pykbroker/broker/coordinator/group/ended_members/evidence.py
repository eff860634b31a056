"""The interface of all kinds of evidence that a member has ended."""

from collections.abc import Callable
from enum import IntEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.services import Services


class Connection:
    """A connection on which a member has joined or sent a heartbeat. `ctx` is that of the first such request."""

    __slots__ = ("__weakref__", "ctx", "is_open")

    def __init__(self, ctx: RequestContext) -> None:
        self.ctx = ctx
        self.is_open = True


class Member:
    """A member of a group that this broker coordinates. `connection` is its latest one."""

    __slots__ = ("__weakref__", "connection", "group_id", "has_ended", "heard_at", "member_id")

    def __init__(self, group_id: str, member_id: str, connection: Connection) -> None:
        self.group_id, self.member_id, self.connection = group_id, member_id, connection
        self.has_ended = False
        self.heard_at = 0.0  # when its latest join or heartbeat arrived


class Verdict(IntEnum):
    UNKNOWN = 0
    RUNNING = 1  # it may end at any moment without a further event, so the check is repeated soon
    ENDED = 2


class Evidence:
    """One kind of evidence. Its methods run in the path of a request or on the event loop, so they must not block.

    It keeps its notes on connections and members in weak dictionaries, and calls `changed` if a verdict may be new.
    """

    def __init__(self, broker: Services, changed: Callable[[], None]) -> None:
        self._broker, self._changed = broker, changed

    def opened(self, connection: Connection) -> None:
        """Notes a connection at its first join or heartbeat."""

    def moved(self, member: Member, earlier: Connection | None) -> None:
        """Notes that a member is new, or has left the connection `earlier` for another."""

    def closed(self, connection: Connection) -> None:
        """Notes that a connection has closed."""

    def refresh(self) -> None:
        """Prepares a round of verdicts. There is at least one round a second while the broker has members."""

    def verdict(self, member: Member) -> Verdict:
        """Returns what is known about a dynamic member whose latest connection has closed."""
        raise NotImplementedError

    async def run(self) -> None:
        """Does the work that waits, until it is cancelled."""
