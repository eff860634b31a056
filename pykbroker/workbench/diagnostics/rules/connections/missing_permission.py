"""The authorizer denies a request.

A denial is reported only if the response has an error code, because omitting unauthorized list entries is normal.
"""

from math import inf

from pykbroker.events.permissions import Denied
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.diagnostics.error_rows import APIS_AFTER_AUTHENTICATION, error_rows
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_RESOURCES: dict[int, int] = {
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: ResourceType.TOPIC,
    ErrorCode.GROUP_AUTHORIZATION_FAILED: ResourceType.GROUP,
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: ResourceType.CLUSTER,
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED: ResourceType.TRANSACTIONAL_ID,
}
# The first operation that a client is denied is DESCRIBE. The advice names the ACL that it will need afterwards.
_NEEDED: dict[tuple[int, int], str] = {
    (ApiKey.METADATA, ResourceType.TOPIC): "READ for a consumer or WRITE for a producer",
    (ApiKey.FIND_COORDINATOR, ResourceType.GROUP): "READ for a consumer",
    (ApiKey.FIND_COORDINATOR, ResourceType.TRANSACTIONAL_ID): "WRITE for a producer",
}


class MissingPermission(Rule):
    APIS = APIS_AFTER_AUTHENTICATION
    EVENTS = (Denied,)

    def __init__(self) -> None:
        self._denied: Recent[tuple[str, int, int, int], Denied] = Recent()
        self._topic_denied_at: Recent[tuple[str, str], float] = Recent()  # by principal and client id

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Denied)
        self._denied[*event.connection, event.api_key, event.resource_type] = event
        return ()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if view.broker.authorizer is None or not view.broker.authorizer.is_configured:
            return
        peer = sampled.sampled_request.peer
        for entry in error_rows(sampled):
            if entry.code in _RESOURCES:
                denied = self._denied.get((peer.host, peer.port, sampled.key, _RESOURCES[entry.code]))
                finding = (
                    _by_denial(peer, denied)
                    if denied
                    else _from_error_code(sampled.sampled_request, entry.code, entry.topic(view))
                )
                # An idempotent producer that may write no topic is also denied its id. The topic's ACL cures both.
                client, without_id = (peer.principal, peer.client), (peer.principal, "InitProducerId", None)
                if entry.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                    self._topic_denied_at[client] = view.now
                    yield Over(without_id)
                if finding.subject != without_id or view.now - self._topic_denied_at.get(client, -inf) > finding.lasts:
                    yield finding


def _by_denial(peer: Peer, denied: Denied) -> Finding:
    kind, operation = ResourceType(denied.resource_type), AclOperation(denied.operation)
    named = f"{kind.name.lower().replace('_', '.')} {words.name(denied.name)}"
    remedy = "Add an ACL that allows it"
    if denied.is_by_acl:
        remedy = "Remove the ACL that denies it"
    elif operation == AclOperation.CREATE and denied.api_key == ApiKey.METADATA:
        remedy = "The topic does not exist: create it, or add an ACL that allows the client to"
    elif operation == AclOperation.DESCRIBE and (needed := _NEEDED.get((denied.api_key, kind))):
        remedy = f"Add an ACL: {needed} includes DESCRIBE"
    resource = "the cluster" if kind == ResourceType.CLUSTER else named
    return Finding(
        (peer.principal, operation, resource),
        f"{_describe_peer(peer)} lacks the permission {operation.name} on {resource}. {remedy}.",
        "error",
        group=denied.name if kind == ResourceType.GROUP else None,
        topic=denied.name if kind == ResourceType.TOPIC else None,
        client=peer.client or None,
    )


def _from_error_code(sampled: SampledRequest, code: int, topic: str | None) -> Finding:
    """Builds the finding from the error code, if a remote controller denied the request or no resource is known.

    The code does not show whether an ACL denies the request or none allows it.
    """
    about = f" for topic {words.name(topic)}" if topic else ""
    is_idempotent = sampled.key == ApiKey.INIT_PRODUCER_ID and code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    text = (
        f"{_describe_peer(sampled.peer)} may not send {sampled.api}{about} ({ErrorCode(code).name}). "
        f"Check the ACLs: one must allow {'WRITE on its topic' if is_idempotent else 'it'}, and none may deny it."
    )
    subject = sampled.peer.principal, sampled.api, topic
    return Finding(subject, text, "error", topic=topic, client=sampled.peer.client or None)


def _describe_peer(peer: Peer) -> str:
    return f"{words.client(peer.client, peer.host)} ({words.name(peer.principal)})"
