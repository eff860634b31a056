"""Limits the work of one job, and runs recursive functions without Python's stack."""

from collections.abc import Generator
from typing import Any, Final, TypeAlias, TypeVar, cast

MAX_CALL_DEPTH: Final = 50_000

_T = TypeVar("_T")
# A recursive function is a generator. It yields the generator of an inner call, and is sent that call's result.
Call: TypeAlias = Generator[Any, Any, _T]


class TooComplex(Exception):
    """The job cannot be finished within the limits. The message is a clause that says why."""


class Budget:
    """The steps that a job may still take. A step is about a microsecond of work."""

    def __init__(self, steps: int) -> None:
        self._left = self._steps = steps

    def spend(self, steps: int) -> None:
        """Raises TooComplex if the budget is used up."""
        self._left -= steps
        if self._left < 0:
            raise TooComplex(f"it takes more than {self._steps} steps")


def run(call: Call[_T]) -> _T:
    """Returns the result of a recursive function. Raises TooComplex."""
    stack: list[Call[Any]] = [call]
    result = None
    while stack:
        try:
            stack.append(stack[-1].send(result))
            result = None
        except StopIteration as stop:
            stack.pop()
            result = stop.value
        if len(stack) > MAX_CALL_DEPTH:
            raise TooComplex("the subschemas refer to each other in too long a chain")
    return cast("_T", result)
