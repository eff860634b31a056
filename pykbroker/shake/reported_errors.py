"""Finds the error of a refused write in a program's output. A program that reports it has lost nothing silently."""

import re
from collections.abc import Iterable

from pykbroker.admin.faults.failing import MESSAGE
from pykbroker.shake.mishaps.feeders import PRODUCER_STOPPED
from pykbroker.shake.mishaps.write_failed import ERROR, NO_INPUT
from pykbroker.shake.observation.damage import UNREPORTED_LOSS, Damage
from pykbroker.shake.operations import MishapState
from pykbroker.shake.target import name_of

# How the client libraries print the error.
_ERROR_TEXTS = re.compile(
    r"unknown.?(server|broker)?.?(error|exception)|code=UNKNOWN\b|unexpected (\(unknown\?\) server )?error|"
    + re.escape(MESSAGE),
    re.IGNORECASE,
)
_RETRIABLE_TEXTS = re.compile(
    r"not.?enough.?(in-sync )?replicas|not.?(the )?leader|msg_timed_out|message timed out|expiring \d+ record",
    re.IGNORECASE,
)
# What librdkafka logs by itself, and what pytest has captured from the loggers of libraries, with its further lines.
_LIBRARY_LINE = re.compile(
    r"^%\d\|.*|^[A-Z]+ +(aiokafka|kafka|asyncio)[.:].*(\n(?!(DEBUG|INFO|WARNING|ERROR|CRITICAL) ).+)*", re.MULTILINE
)


def with_reported_error(state: MishapState, output: str) -> MishapState:
    """Marks the reaction as correct if a program without input has named the error in its traceback or `output`."""
    name = name_of(state.text)
    if name == "write-failed" and state.excuse == NO_INPUT:
        found = _ERROR_TEXTS.search(output)
    elif name == "write-outage" and PRODUCER_STOPPED in state.records:
        # Libraries log each retry by themselves.
        found = _RETRIABLE_TEXTS.search(_LIBRARY_LINE.sub("", output))
    else:
        return state
    return state._replace(has_reacted_correctly=True) if found else state


def unless_reported(damage: Iterable[Damage], output: str) -> list[Damage]:
    """Leaves out the loss of a refused record if the program has named the error in `output`."""
    own = _LIBRARY_LINE.sub("", output)

    def is_named(loss: Damage) -> bool:
        return (_ERROR_TEXTS if ERROR.name in loss.text else _RETRIABLE_TEXTS).search(own) is not None

    return [each for each in damage if not (each.kind == UNREPORTED_LOSS and is_named(each))]
