"""Runs a broker whose dead letter queue stops at a chosen point, so that a kill always finds unfinished work.

Usage: `python -m tests.crash.stalled_letters POINT python -m pykbroker ARGUMENTS`, where POINT is a key of STALLS.
"""

import runpy
import sys
from unittest import mock

from pykbroker.broker.share.dead_letters.dead_letter_queue import DeadLetterQueue

STALLS = {
    "before-append": mock.patch.object(DeadLetterQueue, "next_steps", return_value=[]),
    "after-append": mock.patch.object(DeadLetterQueue, "done"),
}


def launcher(point: str) -> tuple[str, ...]:
    return (sys.executable, "-m", __name__, point)


if __name__ == "__main__":
    point, _python, _option, *sys.argv[:] = sys.argv[1:]
    with STALLS[point]:
        runpy.run_module("pykbroker", run_name="__main__")
