"""Converts exceptions to JSON and back, to pass them between processes."""

import builtins
from typing import Any

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.node.shared_server import BrokerFailure, StartError
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.local_broker import BrokerUnavailable

_KINDS: dict[str, type[Exception]] = {
    kind.__name__: kind
    for kind in (*vars(builtins).values(), ConfigError, StartError, BrokerFailure, BrokerUnavailable)
    # UnicodeError and ExceptionGroup are excluded, because they need more arguments than a message.
    if isinstance(kind, type) and issubclass(kind, Exception) and not issubclass(kind, (UnicodeError, ExceptionGroup))
}


def describe(error: Exception) -> dict[str, Any]:
    """Returns the JSON form, with the name of the nearest base class that revive() knows."""
    if isinstance(error, KafkaError):
        named = KafkaError(ErrorCode(error.code), error.message)
        return {"error": "KafkaError", "message": str(named), "code": int(error.code)}
    name = next(kind.__name__ for kind in type(error).__mro__ if kind in _KINDS.values())
    return {"error": name, "message": str(error)}


def describe_fully(error: Exception) -> dict[str, Any]:
    """Adds what revive() needs to the JSON form, which the HTTP API also returns."""
    return describe(error) | ({"detail": error.message} if isinstance(error, KafkaError) else {})


def revive(described: dict[str, Any]) -> Exception:
    """Creates the exception that describe_fully() was given."""
    if described["error"] == "KafkaError":
        return KafkaError(ErrorCode(described["code"]), described["detail"] or None)
    return _KINDS[described["error"]](described["message"])
