"""Measures work in executed lines of Python, which depend neither on the machine's speed nor on its load."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any


class WorkMeter:
    """`lines` is the number of lines executed so far within counting(). Compiled code executes no lines."""

    __slots__ = ("lines",)

    def __init__(self) -> None:
        self.lines = 0

    @contextmanager
    def counting(self) -> Iterator[None]:
        """Counts the lines of all functions that the current thread enters or resumes within the block."""

        def trace(frame: FrameType, event: str, argument: object) -> Any:
            self.lines += 1  # a call or a return counts as a line
            return trace

        previous = sys.gettrace()
        sys.settrace(trace)
        try:
            yield
        finally:
            sys.settrace(previous)
