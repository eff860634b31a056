"""Helpers used by several handlers."""

from collections.abc import Iterable
from typing import TYPE_CHECKING, Protocol

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.protocol.releases.release import Release


class _Result(Protocol):
    error_code: int


def require_time(timeout_ms: int, release: Release | None = None) -> None:
    """Raises KafkaError(REQUEST_TIMED_OUT) if the timeout is not positive, as Kafka's KafkaEventQueue does.

    With ZooKeeper, such a timeout only means that the client does not wait for the change.
    """
    if timeout_ms <= 0 and (release is None or "asynchronous_admin" not in release.behaviours):
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)


def mark_as_started(results: Iterable[_Result], timeout_ms: int) -> None:
    """Replaces success with REQUEST_TIMED_OUT if the client does not wait. In KIP-4, that code means "started"."""
    if timeout_ms <= 0:
        for result in results:
            result.error_code = result.error_code or ErrorCode.REQUEST_TIMED_OUT
