"""Recognizes a program that has crashed at an explicit commit.

To the broker, such a commit looks like the one that close() sends. But no client's close() raises its commit's error.
"""

import re

from pykbroker.shake.observation.blame import AT_CLOSE
from pykbroker.shake.observation.damage import AFTER_LEAVING
from pykbroker.shake.operations import MishapState

# An uncaught exception of Java, Go or Python. A log line, an assertion or a timeout may only quote the error.
_CRASH = re.compile(
    r"^(?:Exception in thread |panic: ).*|^(?!AssertionError|TimeoutError)[\w.]+(?:Error|Exception)\b.*\Z", re.MULTILINE
)
_COMMIT_ERROR = re.compile(
    r"unknown.?member|commit.?failed|illegal.?generation|fenced.?member|assignment.?lost|member is not known",
    re.IGNORECASE,
)


def after_crash(state: MishapState, output: str) -> MishapState:
    """Returns `state` without the excuses that do not apply if `output` has an uncaught error of a commit."""
    if not any(map(_COMMIT_ERROR.search, _CRASH.findall(output.strip()))):
        return state
    if state.is_only_late and state.text.startswith("evict-before-commit"):  # It delays nothing before the commit.
        state = state._replace(is_only_late=False, remedy=AFTER_LEAVING)
    return state._replace(dismissal=None) if state.dismissal == AT_CLOSE else state
