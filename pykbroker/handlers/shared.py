"""Helpers used by several handlers."""

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


def require_time(timeout_ms: int) -> None:
    """Raises KafkaError(REQUEST_TIMED_OUT) if the timeout is not positive, as Kafka's KafkaEventQueue does."""
    if timeout_ms <= 0:
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)
