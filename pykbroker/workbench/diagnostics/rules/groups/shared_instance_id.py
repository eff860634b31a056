"""Two clients share a group.instance.id.

The classic protocol fences the earlier client. The newer protocols reject the later client.
"""

from pykbroker.events.group_members import InstanceFenced
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View


class SharedInstanceId(Rule):
    APIS = (ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.STREAMS_GROUP_HEARTBEAT)
    EVENTS = (InstanceFenced,)

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, InstanceFenced):
            text = (
                f"Group {words.name(event.group)} has two clients with group.instance.id="
                f"{words.name(event.instance_id)}, and the newer one has fenced the older. Give each its own id."
            )
            yield Finding(event, text, "error", event.group)

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        request, peer = sampled.sampled_request.request, sampled.sampled_request.peer
        if request is None or request.instance_id is None or request.member_epoch != 0 or sampled.response is None:
            return
        subject = request.group_id, request.instance_id
        if sampled.response.error_code == ErrorCode.NONE:
            yield Over(subject, is_cured=True)
        elif sampled.response.error_code == ErrorCode.UNRELEASED_INSTANCE_ID:
            text = (
                f"{words.client(peer.client, peer.host)} cannot join group {words.name(request.group_id)}: another "
                f"member holds group.instance.id={words.name(request.instance_id)}. Give each its own id. If the other "
                f"has crashed, wait until its session expires, or run {command('groups evict', [request.group_id])}."
            )
            yield Finding(subject, text, "error", request.group_id, client=peer.client or None)
