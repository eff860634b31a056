"""All operations with their signatures."""

from collections.abc import Awaitable, Callable
from functools import cache
from importlib import import_module
from pkgutil import iter_modules
from typing import Any, NamedTuple

from pykbroker.admin.json_values import Shape, parameters_of, result_of
from pykbroker.admin.local.cluster import OPERATIONS


class Entry(NamedTuple):
    function: Callable[..., Awaitable[Any]]
    parameters: Shape
    result: Shape


@cache
def entry_of(function: Callable[..., Awaitable[Any]]) -> Entry:
    return Entry(function, parameters_of(function, skip=1), result_of(function))


@cache
def catalog() -> dict[str, Entry]:
    """Imports every module that may have operations, also those that KafkaBroker loads late."""
    import_module("pykbroker.testing.kafka_broker")
    for folder in ("admin", "admin.faults", "testing.timing"):
        package = import_module(f"pykbroker.{folder}")
        for module in iter_modules(package.__path__, f"{package.__name__}."):
            import_module(module.name)
    return {name: entry_of(function) for name, function in sorted(OPERATIONS.items())}
