"""A client tries to reset or delete the offsets of a group, or to delete the group, while it has members."""

from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.diagnostics.error_rows import error_rows
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed, Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.model import Member

_EPISODE_SECONDS = 120.0  # seconds
_MAX_GROUPS = 20  # groups examined per DeleteGroups request
_ACTIONS: dict[int, str] = {
    ApiKey.OFFSET_COMMIT: "reset the offsets of",
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: "reset the offsets of",
    ApiKey.OFFSET_DELETE: "delete offsets of",
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: "delete offsets of",
    ApiKey.DELETE_GROUPS: "delete",
}
_MEMBER_APIS = (ApiKey.JOIN_GROUP, ApiKey.HEARTBEAT, ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.STREAMS_GROUP_HEARTBEAT)


class _Rejection(NamedTuple):
    """A rejected group operation. `topic` is set if only the members that subscribe to it block the operation."""

    group: str
    error: ErrorCode
    topic: str | None = None


class GroupNotEmpty(Rule):
    APIS = (*_ACTIONS, *_MEMBER_APIS)
    EVENTS = (Closed,)

    def __init__(self) -> None:
        self._member_connections: Recent[tuple[str, int, int], None] = Recent(2000)
        # The value is the time of the latest rejected attempt.
        self._open: Recent[tuple[str, str, int, _Rejection], float] = Recent(100)

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if sampled.key in _MEMBER_APIS:
            self._member_connections[sampled.peer.connection] = None
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Closed)
        self._member_connections.pop(event.peer.connection, None)
        return ()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        peer = sampled.sampled_request.peer
        # Commits on a member's connection are ignored. A member that has dropped out of its group may commit without a
        # member id, which looks like an offset reset.
        is_member = sampled.key == ApiKey.OFFSET_COMMIT and peer.connection in self._member_connections
        if sampled.key in _ACTIONS and not is_member:
            for rejection in _rejections(sampled, view):
                subject = peer.client, peer.host, sampled.key, rejection
                text = _text(peer, sampled.key, rejection, view)
                self._open[subject] = view.now
                yield Finding(subject, text, group=rejection.group, client=peer.client or None, lasts=_EPISODE_SECONDS)

    def sweep(self, view: View) -> Findings:
        for subject, attempted_at in list(self._open.items()):
            if view.now - attempted_at > _EPISODE_SECONDS:
                del self._open[subject]
            elif not _members(subject[-1], view):
                del self._open[subject]
                yield Over(subject, is_cured=True)


def _rejections(sampled: SampledResponse, view: View) -> Iterator[_Rejection]:
    if not (errors := error_rows(sampled)):
        return
    if sampled.key == ApiKey.DELETE_GROUPS:
        groups = [entry.group_id for entry in sampled.response.results if entry.error_code == ErrorCode.NON_EMPTY_GROUP]
        yield from (_Rejection(group, ErrorCode.NON_EMPTY_GROUP) for group in groups[:_MAX_GROUPS])
    elif (request := sampled.sampled_request.request) is not None:
        for entry in errors:
            if entry.code == ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC:
                yield _Rejection(request.group_id, ErrorCode(entry.code), entry.topic(view))
            elif entry.code == ErrorCode.NON_EMPTY_GROUP or (
                entry.code == ErrorCode.UNKNOWN_MEMBER_ID
                and sampled.key == ApiKey.OFFSET_COMMIT
                and request.generation_id_or_member_epoch < 0
                and not request.member_id
            ):
                yield _Rejection(request.group_id, ErrorCode(entry.code))


def _members(rejection: _Rejection, view: View) -> list[Member]:
    """Returns the members that block the operation. A member without known topics may subscribe by a pattern."""
    group = view.groups.get(rejection.group)
    members = [] if group is None else group.members
    return [
        member for member in members if rejection.topic is None or not member.topics or rejection.topic in member.topics
    ]


def _text(peer: Peer, key: int, rejection: _Rejection, view: View) -> str:
    members = _members(rejection, view)
    reading = "" if rejection.topic is None else f" subscribed to {words.name(rejection.topic)}"
    text = (
        f"{words.client(peer.client, peer.host)} failed to {_ACTIONS[key]} group {words.name(rejection.group)} "
        f"({rejection.error.name}), because the group has {words.count(len(members), 'member')}{reading}: "
        f"{words.names(member.client or member.host for member in members)}. "
        f"Stop {'that member' if len(members) == 1 else 'those members'}, then try again. "
        "A member that has stopped without leaving stays until its session expires, "
        f"or until you run {command('groups evict', [rejection.group])}."
    )
    if key == ApiKey.OFFSET_COMMIT:
        text += " If the client is a consumer that uses assign(), give it a group.id of its own."
    return text
