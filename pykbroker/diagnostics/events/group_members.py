"""Members of groups come and go. Durations are seconds."""

from typing import NamedTuple


class MemberJoined(NamedTuple):
    """`address`: the client's end of its connection. `subscription`: topics, or the bytes of a classic member."""

    group: str
    member_id: str
    client: str
    address: tuple[str, int]
    poll_interval: float
    subscription: frozenset[str] | bytes


class MemberLeft(NamedTuple):
    """By its own request, or by missing a rebalance. `senior`: the first member of the group, possibly this one."""

    group: str
    member_id: str
    senior: str
    reason: str | None = None


class SessionExpired(NamedTuple):
    """`setting` names the timeout. `is_awaited`: by design the member ends without leaving, as static ones do."""

    group: str
    member_id: str
    client: str
    host: str
    timeout: float
    setting: str
    is_awaited: bool


class InstanceFenced(NamedTuple):
    """A static member still sends requests after another client has taken its place."""

    group: str
    instance_id: str
