"""Looks up message classes by API key or record name. Modules are imported on first use to keep startup fast."""

from functools import cache
from importlib import import_module
from typing import cast

from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.record_types import MODULES

_PACKAGE = "pykbroker.protocol"


@cache
def request_class(api_key: int) -> type[Message]:
    """Raises KeyError for an unknown or removed API key."""
    api = API_TABLE[api_key]
    return _class(f"messages.{api.module}", f"{api.name}Request")


@cache
def response_class(api_key: int) -> type[Message]:
    """Raises KeyError for an unknown or removed API key."""
    api = API_TABLE[api_key]
    return _class(f"messages.{api.module}", f"{api.name}Response")


@cache
def persisted_class(folder: str, name: str) -> type[Message]:
    """Returns the class of a persisted record, such as ("metadata", "PartitionRecord"). Raises KeyError."""
    return _class(f"persisted.{folder}.{MODULES[folder][name]}", name)


@cache
def embedded_class(name: str) -> type[Message]:
    """Returns the class of an embedded message, such as "LeaderChangeMessage". Raises KeyError."""
    return _class(f"embedded.{MODULES['embedded'][name]}", name)


@cache
def message_class(name: str) -> type[Message]:
    """Returns the class of a persisted or embedded message by name. Raises KeyError."""
    for folder, modules in MODULES.items():
        if name in modules:
            return embedded_class(name) if folder == "embedded" else persisted_class(folder, name)
    raise KeyError(name)


def error_of(code: int) -> ErrorCode:
    """Returns the ErrorCode for a number, or UNKNOWN_SERVER_ERROR if it is unknown (Errors.forCode)."""
    try:
        return ErrorCode(code)
    except ValueError:
        return ErrorCode.UNKNOWN_SERVER_ERROR


def _class(module: str, name: str) -> type[Message]:
    return cast(type[Message], getattr(import_module(f"{_PACKAGE}.{module}"), name))
