"""The names of Java's exceptions in the scripts' messages. Init steps search for them, to ignore an expected error."""

from typing import Literal

from pykbroker.cli.client.screen import Failure
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.client.errors import BrokerError, ClientError, DeliveryFailed

DENIED = (
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode.GROUP_AUTHORIZATION_FAILED,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
)
# What describe_error() returns for a code:
#   detail     the exception's name and the broker's message
#   with code  the exception's name and the whole message, which ends with the error code
#   timeout    like "with code", but with TimeoutException, which Java reports when its retries have not helped
#   unnamed    no name. A script adds it where it knows the cause
_Form = Literal["detail", "with code", "timeout", "unnamed"]
_EXCEPTIONS: dict[ErrorCode | None, tuple[str, _Form]] = {
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: ("errors.ClusterAuthorization", "detail"),
    ErrorCode.COORDINATOR_NOT_AVAILABLE: ("errors.CoordinatorNotAvailable", "timeout"),
    ErrorCode.CORRUPT_MESSAGE: ("errors.CorruptRecord", "with code"),
    ErrorCode.GROUP_AUTHORIZATION_FAILED: ("errors.GroupAuthorization", "detail"),
    ErrorCode.GROUP_ID_NOT_FOUND: ("errors.GroupIdNotFound", "detail"),
    ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC: ("errors.GroupSubscribedToTopic", "detail"),
    ErrorCode.INVALID_CONFIG: ("errors.InvalidConfiguration", "detail"),
    ErrorCode.INVALID_PARTITIONS: ("errors.InvalidPartitions", "detail"),
    ErrorCode.INVALID_RECORD: ("InvalidRecord", "with code"),
    ErrorCode.INVALID_REPLICATION_FACTOR: ("errors.InvalidReplicationFactor", "detail"),
    ErrorCode.INVALID_TIMESTAMP: ("errors.InvalidTimestamp", "with code"),
    ErrorCode.INVALID_TOPIC_EXCEPTION: ("errors.InvalidTopic", "with code"),
    ErrorCode.LEADER_NOT_AVAILABLE: ("errors.LeaderNotAvailable", "timeout"),
    ErrorCode.MESSAGE_TOO_LARGE: ("errors.RecordTooLarge", "with code"),
    ErrorCode.NON_EMPTY_GROUP: ("errors.GroupNotEmpty", "detail"),
    ErrorCode.NOT_ENOUGH_REPLICAS: ("errors.NotEnoughReplicas", "with code"),
    ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND: ("errors.NotEnoughReplicasAfterAppend", "with code"),
    ErrorCode.OFFSET_OUT_OF_RANGE: ("errors.OffsetOutOfRange", "unnamed"),
    ErrorCode.POLICY_VIOLATION: ("errors.PolicyViolation", "unnamed"),
    ErrorCode.RECORD_LIST_TOO_LARGE: ("errors.RecordBatchTooLarge", "with code"),
    ErrorCode.REQUEST_TIMED_OUT: ("errors.Timeout", "with code"),
    ErrorCode.SECURITY_DISABLED: ("errors.SecurityDisabled", "detail"),
    ErrorCode.TOPIC_ALREADY_EXISTS: ("errors.TopicExists", "detail"),
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: ("errors.TopicAuthorization", "detail"),
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: ("errors.UnknownTopicOrPartition", "detail"),
}


def _full_name(name: str) -> str:
    return f"org.apache.kafka.common.{name}Exception"


def exception_name(code: ErrorCode) -> str:
    """Returns the full name of Java's exception for a code of the table."""
    return _full_name(_EXCEPTIONS[code][0])


TIMEOUT_EXCEPTION = exception_name(ErrorCode.REQUEST_TIMED_OUT)
SERIALIZATION_EXCEPTION = _full_name("errors.Serialization")  # it has no error code


def describe_error(error: ClientError) -> str:
    """Returns the message, after the name of Java's exception if that is a well-known one."""
    name, form = _EXCEPTIONS.get(error.code, ("", "unnamed"))
    if form == "detail":
        detail = error.detail if isinstance(error, BrokerError) else None
        return f"{_full_name(name)}: {detail or error}"
    if form == "with code":
        return f"{_full_name(name)}: {error}"
    has_expired = isinstance(error, DeliveryFailed) and error.cause.is_retriable
    return f"{TIMEOUT_EXCEPTION}: {error}" if form == "timeout" or has_expired else str(error)


def describe_failure(error: Exception) -> str:
    """Returns the message. Adds the name of Java's exception if the client commands' code has reworded a denial."""
    if isinstance(error, Failure) and error.code is not None and error.code in DENIED:
        return describe_error(BrokerError(error.code, str(error)))
    return str(error)
