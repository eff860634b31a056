"""A client cannot join a group, because its assignors, protocol type or group type do not match the members'."""

from typing import TYPE_CHECKING

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Group
    from pykbroker.protocol.messages.join_group import JoinGroupRequest


class NoCommonAssignor(Rule):
    APIS = (ApiKey.JOIN_GROUP,)

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        response, peer = sampled.response, sampled.sampled_request.peer
        if response is None or response.error_code != ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
            return
        request = sampled.sampled_request.request
        group = None if request is None else view.group(request.group_id)
        if group is not None and (cause := _cause(request, group.group)):
            text = f"{words.client(peer.client, peer.host)} cannot join group {words.name(group.name)}: {cause}"
            yield Finding((group.name, peer.client), text, "error", group.name, client=peer.client or None, lasts=30)


def _cause(request: JoinGroupRequest, group: Group) -> str | None:
    if isinstance(group, ClassicGroup):
        kind, offers = group.protocol_type or "", [member.protocols for member in group.members.values()]
    elif isinstance(group, ConsumerGroup):
        kind, offers = "consumer", [member.classic.protocols for _, member in group.members.items() if member.classic]
    else:
        return f"that is a {group.group_type} group. Give the client another group.id."
    if group.members and kind != request.protocol_type:
        return (
            f"its protocol type is {words.name(request.protocol_type)}, that of the members {words.name(kind)}. "
            "Give each application its own group.id."
        )
    own = {entry.name for entry in request.protocols}
    common = set.intersection(*(set(dict(offer)) for offer in offers)) if offers else set()
    if not own or not common or own & common:
        return None
    if kind == "sr":
        return "another schema registry is its member. Stop one, or give each its own topic and its own group id."
    return (
        f"it offers {words.names(own)}, the members use {words.names(common)}. "
        "Give all of them the same partition.assignment.strategy."
    )
