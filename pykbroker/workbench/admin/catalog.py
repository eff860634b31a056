"""All operations with their signatures."""

from collections.abc import Awaitable, Callable
from functools import cache
from importlib import import_module
from pkgutil import walk_packages
from typing import Any, NamedTuple

from pykbroker.workbench.admin.json_values import Shape, parameters_of, result_of
from pykbroker.workbench.admin.operation import INTERNAL_OPERATIONS, OPERATIONS


class Entry(NamedTuple):
    function: Callable[..., Awaitable[Any]]
    parameters: Shape
    result: Shape


@cache
def entry_of(function: Callable[..., Awaitable[Any]]) -> Entry:
    return Entry(function, parameters_of(function, skip=1), result_of(function))


@cache
def import_operations() -> None:
    """Imports every module of admin/, and the operations of shaking. That registers the operations."""
    package = import_module("pykbroker.workbench.admin")
    for module in walk_packages(package.__path__, f"{package.__name__}."):
        import_module(module.name)
    for name in ("loss_check.plan", "runs.operations", "runs.plan", "runs.run", "runs.service", "runs.use"):
        import_module(f"pykbroker.workbench.shake.{name}")


def catalog(*, internal: bool = False) -> dict[str, Entry]:
    """Returns the public operations by name, and with `internal` also those that have no route and no method."""
    import_operations()
    operations = OPERATIONS | INTERNAL_OPERATIONS if internal else OPERATIONS
    return {name: entry_of(function) for name, function in sorted(operations.items())}
