"""Reports an error that no other rule covers, if it repeats or the client disconnects right after it."""

from pykbroker.ids import COMMAND_CLIENT_IDS
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.text import words
from pykbroker.text.release_option import release_option
from pykbroker.workbench.diagnostics.error_rows import APIS_AFTER_AUTHENTICATION, error_rows
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_TIMES = 3
_GIVES_UP_WITHIN = 10.0  # seconds

_HANDLED_BY_CLIENTS = """
    BROKER_NOT_AVAILABLE ILLEGAL_GENERATION UNKNOWN_MEMBER_ID REBALANCE_IN_PROGRESS MEMBER_ID_REQUIRED
    FENCED_MEMBER_EPOCH STALE_MEMBER_EPOCH TRANSACTION_ABORTABLE OPERATION_NOT_ATTEMPTED
    OUT_OF_ORDER_SEQUENCE_NUMBER DUPLICATE_SEQUENCE_NUMBER UNKNOWN_PRODUCER_ID UNKNOWN_SUBSCRIPTION_ID
    REBOOTSTRAP_REQUIRED
"""
_EXPECTED_BY_TOOLS = """
    TOPIC_ALREADY_EXISTS GROUP_ID_NOT_FOUND TRANSACTIONAL_ID_NOT_FOUND RESOURCE_NOT_FOUND
    NO_REASSIGNMENT_IN_PROGRESS SECURITY_DISABLED DELEGATION_TOKEN_AUTH_DISABLED
"""
_REPORTED_BY_OTHER_RULES = """
    OFFSET_OUT_OF_RANGE MESSAGE_TOO_LARGE INCONSISTENT_GROUP_PROTOCOL
    FENCED_INSTANCE_ID UNRELEASED_INSTANCE_ID INVALID_PRODUCER_EPOCH PRODUCER_FENCED TOPIC_AUTHORIZATION_FAILED
    GROUP_AUTHORIZATION_FAILED CLUSTER_AUTHORIZATION_FAILED TRANSACTIONAL_ID_AUTHORIZATION_FAILED ILLEGAL_SASL_STATE
    NON_EMPTY_GROUP GROUP_SUBSCRIBED_TO_TOPIC
"""
_SILENT = {
    *RETRIABLE,
    *(ErrorCode[name] for name in (_HANDLED_BY_CLIENTS + _EXPECTED_BY_TOOLS + _REPORTED_BY_OTHER_RULES).split()),
} - {ErrorCode.CORRUPT_MESSAGE}
_EXPECTED_BY_API = (
    (ApiKey.CREATE_PARTITIONS, ErrorCode.INVALID_PARTITIONS),  # the topic has them already
    (ApiKey.CONSUMER_GROUP_DESCRIBE, ErrorCode.UNSUPPORTED_VERSION),  # clients then send DescribeGroups
)

# Advice by error name, or by API and error name. `config` in the texts is the broker's config.
_REMEDIES = {
    "INVALID_SESSION_TIMEOUT": "Set its session.timeout.ms between {config.group_min_session_timeout_ms} "
    "(group.min.session.timeout.ms) and {config.group_max_session_timeout_ms} (group.max.session.timeout.ms).",
    "INVALID_TRANSACTION_TIMEOUT": "Set its transaction.timeout.ms to at most {config.transaction_max_timeout_ms}, "
    "or raise the broker's transaction.max.timeout.ms.",
    "OFFSET_METADATA_TOO_LARGE": "Commit at most {config.offset_metadata_max_bytes} bytes of metadata "
    "(offset.metadata.max.bytes).",
    "INVALID_REPLICATION_FACTOR": "Ask for at least one replica, and for no more than there are brokers.",
    "INVALID_REQUIRED_ACKS": "Set acks to 0, 1 or all.",
    "INVALID_TOPIC_EXCEPTION": "Choose a name of up to 249 ASCII letters, digits, dots, dashes and underscores "
    "that is not an internal topic's and differs from others in more than dots and underscores.",
    "INVALID_TIMESTAMP": "Set its clock, or raise message.timestamp.after.max.ms or message.timestamp.before.max.ms. "
    f"By default, Kafka 3 has neither limit, and nor does {release_option('3.9')}.",
    "INVALID_GROUP_ID": "Set a group.id.",
    "RECORD_LIST_TOO_LARGE": "Send smaller batches, or raise the topic's segment.bytes.",
    "JoinGroup GROUP_MAX_SIZE_REACHED": "Stop a member, or raise group.max.size.",
    "ConsumerGroupHeartbeat GROUP_MAX_SIZE_REACHED": "Stop a member, or raise group.consumer.max.size.",
    "ShareGroupHeartbeat GROUP_MAX_SIZE_REACHED": "Stop a member, or raise group.share.max.size.",
    "UNSUPPORTED_ASSIGNOR": "Set its group.remote.assignor to one of the broker's group.consumer.assignors.",
    "INVALID_REGULAR_EXPRESSION": "Write the pattern in the syntax of RE2.",
    "TOPIC_DELETION_DISABLED": "Set delete.topic.enable=true on the broker.",
    "INVALID_PRODUCER_ID_MAPPING": "Restart the producer: its id has probably expired "
    "(transactional.id.expiration.ms).",
    "UNSUPPORTED_COMPRESSION_TYPE": "Update its client library, or choose another compression.type.",
}


class RepeatedError(Rule):
    APIS = APIS_AFTER_AUTHENTICATION
    EVENTS = (Closed,)
    CAUSED_BY = (
        "earlier_cluster",
        "shared_transactional_id",
        "too_large",
        "missing_key",
        "timestamp_unit",
        "no_common_assignor",
        "old_client",
    )

    def __init__(self) -> None:
        # By connection: the API key, time and finding of its latest error. Removed when that API succeeds.
        self._latest: Recent[tuple[str, int, int], tuple[int, float, Finding]] = Recent()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        sampled_request = sampled.sampled_request
        if sampled_request.peer.client in COMMAND_CLIENT_IDS:  # the command has shown the error to its user
            return
        connection = sampled_request.peer.connection
        if connection in self._latest and self._latest[connection][0] == sampled_request.key:
            del self._latest[connection]
        if sampled.key == ApiKey.JOIN_GROUP:
            yield from self._after_fallback(sampled_request)
        for entry in error_rows(sampled):
            if entry.code not in _SILENT and (sampled.key, entry.code) not in _EXPECTED_BY_API:
                finding = _finding(sampled_request, ErrorCode(entry.code).name, entry.topic(view), view)
                self._latest[connection] = sampled_request.key, view.now, finding
                yield finding

    def _after_fallback(self, join: SampledRequest) -> Findings:
        """franz-go tries the consumer protocol first, and then joins a classic group on another connection."""
        group = getattr(join.request, "group_id", None)
        subject = join.peer.client, join.peer.host, ApiKey.CONSUMER_GROUP_HEARTBEAT, "UNSUPPORTED_VERSION", None, group
        for connection in [key for key, (_, _, finding) in self._latest.items() if finding.subject == subject]:
            del self._latest[connection]
        yield Over(subject, is_cured=True)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Closed)
        if latest := self._latest.pop(event.peer.connection, None):
            _, at, finding = latest
            if view.now - at <= _GIVES_UP_WITHIN:
                yield finding._replace(times=1)


def _subscription_remedy(topic: str) -> str | None:
    """Returns the advice for an invalid name that was probably meant to select several topics."""
    if not set(topic).isdisjoint("*+?|\\^"):
        return (
            "The name looks like a pattern, but the client has sent it as a topic's name. With librdkafka, as in "
            "confluent-kafka, begin a pattern with ^. Other clients have a separate argument or type for patterns."
        )
    if "," in topic:
        return (
            "The client has sent the whole text, with its comma, as one topic's name. "
            "To subscribe to several topics, pass a list that has one name in each item."
        )
    return None


def _finding(sampled: SampledRequest, error: str, topic: str | None, view: View) -> Finding:
    """Builds the finding. Leaves out the response's error message, because it may quote a secret config."""
    peer, group = sampled.peer, getattr(sampled.request, "group_id", None) or None
    about = (f" for topic {words.name(topic)}" if topic else "") + (f" in group {words.name(group)}" if group else "")
    text = f"{words.client(peer.client, peer.host)} sent {sampled.api}{about} and was refused with {error}."
    remedy = _REMEDIES.get(f"{sampled.api} {error}") or _REMEDIES.get(error)
    if topic and (sampled.key, error) == (ApiKey.METADATA, "INVALID_TOPIC_EXCEPTION"):
        remedy = _subscription_remedy(topic) or remedy
    if remedy:
        text += " " + remedy.format(config=view.broker.config)
    subject = peer.client, peer.host, sampled.key, error, topic, group
    return Finding(subject, text, group=group, topic=topic, client=peer.client or None, times=_TIMES)
