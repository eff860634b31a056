"""The errors of the client."""

from collections.abc import Iterable
from typing import Any

from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode


class ClientError(Exception):
    """A call of the client failed. `code` is Kafka's error code, or None if no broker has sent one."""

    code: ErrorCode | None = None
    is_retriable = False


class InvalidSettings(ClientError):
    """A setting of the client is invalid, or names a file that cannot be used."""


class BrokerError(ClientError):
    """A broker responded with an error code. `detail` is the message in the response, if there is one."""

    code: ErrorCode

    def __init__(self, code: int, detail: str | None = None) -> None:
        try:
            self.code = ErrorCode(code)
        except ValueError:  # a newer Kafka has more codes
            self.code, detail = ErrorCode.UNKNOWN_SERVER_ERROR, detail or f"error code {code}"
        self.detail = detail
        self.is_retriable = code in RETRIABLE
        super().__init__(f"{detail or self.code.name.replace('_', ' ').lower()} ({self.code.name})")


class ConnectionFailed(ClientError):
    """A connection could not be opened, or was lost. The broker may or may not have run the pending requests."""

    is_retriable = True

    def __init__(self, address: str, cause: object) -> None:
        self.address = address
        self.cause = str(getattr(cause, "verify_message", None) or getattr(cause, "strerror", None) or cause)
        super().__init__(f"{address} ({self.cause})")


class Unreachable(ConnectionFailed):
    """The address does not resolve, or does not accept connections."""


class NoResponse(ConnectionFailed):
    """The broker did not respond in time."""


class TlsFailed(ConnectionFailed):
    """The TLS handshake failed. It is not retried if the broker's certificate was rejected."""


class LoginFailed(ClientError):
    """The broker did not accept the SASL mechanism or the credentials."""


class TokenUnavailable(LoginFailed):
    """The OAuth token server is down or overloaded."""

    is_retriable = True


class DeliveryFailed(ClientError):
    """A batch of `records` records was not acknowledged. `line` is the line of the record that the broker rejected.

    If `cause` is retriable, delivery.timeout.ms has passed, and the records may or may not be written.
    """

    def __init__(self, cause: ClientError, partition: int, records: int, line: int | None) -> None:
        super().__init__(str(cause))
        self.cause, self.code, self.partition, self.records, self.line = cause, cause.code, partition, records, line


def check(code: int, detail: str | None = None) -> None:
    """Raises BrokerError unless `code` is NONE."""
    if code:
        raise BrokerError(code, detail)


def check_all(results: Iterable[Any]) -> None:
    """Raises BrokerError for the first entry of a response that has an error."""
    for result in results:
        check(result.error_code, getattr(result, "error_message", None))
