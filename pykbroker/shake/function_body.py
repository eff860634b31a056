"""Tells what a Python test does with a client library itself, which the broker cannot see."""

from collections.abc import Callable
from inspect import unwrap
from types import FunctionType, ModuleType
from typing import Any

_LIBRARIES = ("confluent_kafka", "cimpl", "kafka", "aiokafka")


class FunctionBody:
    """The names in a test function. Helpers and nested functions do not count, because they may be the program."""

    def __init__(self, test: Callable[..., Any] | None) -> None:
        function = test and unwrap(test)
        self._names: set[str] = set()
        self._classes: list[str] = []  # those of client libraries
        if isinstance(function, FunctionType):
            self._names = set(function.__code__.co_names)
            values = [function.__globals__.get(name) for name in self._names]
            modules = [each for each in values if isinstance(each, ModuleType)]
            values += [vars(module).get(name) for module in modules for name in self._names]
            classes = (each for each in values if isinstance(each, type))
            self._classes = [each.__name__ for each in classes if each.__module__.partition(".")[0] in _LIBRARIES]

    @property
    def feeds_the_program(self) -> bool:
        """Whether the test creates a producer and writes with it, but creates no consumer."""
        is_writing = bool(self._names & {"produce", "send", "send_and_wait"})
        return is_writing and self._creates("Producer") and not self._creates("Consumer")

    @property
    def must_check_deliveries(self) -> bool:
        """Whether the test calls produce() and flush(), which leave the delivery reports to their caller."""
        return {"produce", "flush"} <= self._names

    @property
    def names_a_partition(self) -> bool:
        return self._creates("TopicPartition")

    def _creates(self, suffix: str) -> bool:
        return any(name.endswith(suffix) for name in self._classes)
