"""The result of a controller operation: records and a response (ControllerResult)."""

from collections.abc import Generator
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

# Larger batches are rejected with POLICY_VIOLATION (QuorumController.MAX_RECORDS_PER_USER_OP).
MAX_RECORDS_PER_USER_OP = 10_000
TURN = 30  # Topics or partitions to handle before yielding to other tasks. This many take a few milliseconds.
# Partitions to check before yielding to other tasks, when most of them need no change.
PARTITION_CHECKS_PER_YIELD = 300


class ControllerResult[T](NamedTuple):
    """`records` are appended as one atomic batch and may be empty. `response` is returned once they are durable."""

    records: list[Message]
    response: T


# A large operation: a generator that yields periodically and returns its result (Controller.execute_in_turns).
type Deciding[T] = Generator[None, None, ControllerResult[T]]


def run_to_completion[T](deciding: Deciding[T]) -> ControllerResult[T]:
    """Runs the generator to its end without yielding to other tasks, and returns its result."""
    while True:
        try:
            next(deciding)
        except StopIteration as decided:
            result: ControllerResult[T] = decided.value
            return result
