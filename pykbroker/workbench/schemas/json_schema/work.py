"""Limits the work of one job, and runs recursive functions without Python's stack."""

from collections.abc import Generator
from types import GeneratorType
from typing import Any, Final, overload

MAX_CALL_DEPTH: Final = 50_000
MAX_BACKTRACKING_SECONDS: Final = 2.0

# A recursive function is a generator. It yields the generator of an inner call, and is sent that call's result.
# If the inner call needs no recursion, its result can take the place of the generator.
type Call[T] = Generator[Any, Any, T]


class TooComplex(Exception):
    """The job cannot be finished within the limits. The message is a clause that says why."""


class Budget:
    """The steps that a job may still take. A step is about a microsecond of work."""

    __slots__ = ("_steps", "backtracking_seconds", "left")

    def __init__(self, steps: int) -> None:
        self.left = self._steps = steps
        self.backtracking_seconds = MAX_BACKTRACKING_SECONDS  # the CPU time left for patterns that count no steps

    def spend(self, steps: int) -> None:
        """Raises TooComplex if the budget is used up."""
        self.left -= steps
        if self.left < 0:
            raise TooComplex(f"it takes more than {self._steps} steps")


@overload
def run[T](call: Call[T]) -> T: ...
@overload
def run[T](call: T) -> T: ...
def run(call: Any) -> Any:
    """Returns the result of a recursive function. Raises TooComplex."""
    stack: list[Call[Any]] = []
    result = call
    while True:
        if type(result) is GeneratorType:
            stack.append(result)
            result = None
            if len(stack) > MAX_CALL_DEPTH:
                raise TooComplex("the subschemas refer to each other in too long a chain")
        elif not stack:
            return result
        try:
            result = stack[-1].send(result)
        except StopIteration as stop:
            stack.pop()
            result = stop.value
