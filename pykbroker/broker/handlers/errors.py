"""The default error response for handlers without their own error_response. Kafka: AbstractRequest.getErrorResponse."""

from typing import TYPE_CHECKING, Any

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.message import Struct

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

MAX_MESSAGE_LENGTH = 8191  # A protocol string holds 32,767 bytes, and a character takes up to 4 bytes.
UNEXPECTED = "The server experienced an unexpected error when processing the request."


def error_response(response_class: type[Message], request: Any, error: KafkaError, version: int) -> Message:
    """Returns a response with the top-level error_code and error_message set.

    Raises MalformedFrame if the response has no error_code. Closing the connection is better than a false success.
    """
    response: Any = response_class()
    if not hasattr(response, "error_code"):
        raise MalformedFrame(f"{response_class.__name__} v{version} has no error_code field for {error}")
    response.error_code = error.code
    if hasattr(response, "error_message"):
        response.error_message = error.message
    return response  # type: ignore[no-any-return]


def shorten_messages(response: Struct) -> bool:
    """Truncates error messages that are too long for a protocol string. Returns whether any was truncated.

    Kafka sends no response if a message is too long. pykbroker responds, because the other entries are still valid.
    """
    shortened = False
    for field in response.__slots__:
        value = getattr(response, field)
        if field == "error_message" and value is not None and len(value) > MAX_MESSAGE_LENGTH:
            setattr(response, field, value[: MAX_MESSAGE_LENGTH - 1] + "…")
            shortened = True
        for nested in value if isinstance(value, list) else [value]:
            if isinstance(nested, Struct):
                shortened = shorten_messages(nested) or shortened
    return shortened
