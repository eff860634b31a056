"""The HTTP status of an exception that operations and endpoints raise on purpose."""

from collections.abc import Awaitable, Callable

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.node.shared_server import StartError
from pykbroker.errors import KafkaError
from pykbroker.workbench.admin.failures import describe
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.web.messages import Response, json_response

# A timed-out wait gets 504 instead of 408, because some clients resend the request after a 408.
_STATUS: dict[type[Exception], int] = {
    ValueError: 400,
    ConfigError: 400,
    LookupError: 409,
    StartError: 409,
    KafkaError: 422,
    NotImplementedError: 501,
    TimeoutError: 504,
}


def status_of(error: Exception) -> int | None:
    """Returns the HTTP status for an expected error, or None for a bug such as KeyError or IndexError."""
    if isinstance(error, (KeyError, IndexError)):
        return None
    return next((code for kind, code in _STATUS.items() if isinstance(error, kind)), None)


async def with_status(answer: Callable[..., Awaitable[Response]], *arguments: object) -> Response:
    try:
        return await answer(*arguments)
    except Exception as error:
        if (status := status_of(error)) is None:
            raise
        described = describe(error)
        if isinstance(error, BrokerUnavailable):  # report it as LookupError, because BrokerUnavailable is not public
            described["error"] = "LookupError"
        return json_response(described, status)
