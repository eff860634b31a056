"""Looks for the injected error in a program's exceptions and output, which the broker cannot see.

It only separates a doubt from a finding, and never lets a test pass. Add no patterns.
"""

import re
from collections.abc import Sequence

from pykbroker.workbench.admin.faults.failing import MESSAGE
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.observation.damage import AFTER_LEAVING, UNREPORTED_LOSS, Damage
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.table import Fact, Ruling, decide

# How the client libraries print the errors.
_FINAL_ERROR = re.compile(
    r"(?i)unknown.?(server|broker)?.?(error|exception)|code=UNKNOWN\b|unexpected (\(unknown\?\) server )?error|"
    + re.escape(MESSAGE)
)
_RETRIABLE_ERROR = re.compile(
    r"(?i)not.?enough.?(in-sync )?replicas|not.?(the )?leader|msg_timed_out|message timed out|expiring \d+ record"
)
_COMMIT_ERROR = re.compile(
    r"(?i)unknown.?member|commit.?failed|illegal.?generation|fenced.?member|assignment.?lost|member is not known"
)
# What librdkafka logs by itself, and what pytest has captured from the loggers of libraries, with its further lines.
_LIBRARY_LINE = re.compile(
    r"(?m)^%\d\|.*|^[A-Z]+ +(aiokafka|kafka|asyncio)[.:].*(\n(?!(DEBUG|INFO|WARNING|ERROR|CRITICAL) ).+)*"
)
# An uncaught exception of Java, Go or Python. A log line, an assertion or a timeout may only quote the error.
_CRASH = re.compile(
    r"(?m)^(?:Exception in thread |panic: ).*|^(?!AssertionError|TimeoutError)[\w.]+(?:Error|Exception)\b.*\Z"
)


def with_program_errors(
    state: MishapState | None, damage: Sequence[Damage], service: Service | None, failure: str, output: str = ""
) -> tuple[MishapState | None, Sequence[Damage]]:
    """Removes the facts that the test's `failure` or the program's other `output` disproves."""
    if state is None or not (facts := set(state.facts or ())):
        return state, damage
    error = _RETRIABLE_ERROR if Fact.RETRIABLE in facts else _FINAL_ERROR
    if Fact.SILENT in facts and error.search(_LIBRARY_LINE.sub("", f"{failure}\n\n{output}")):
        facts.remove(Fact.SILENT)
        if decide(service, True, facts).ruling is Ruling.DOUBT:
            damage = [each for each in damage if each.kind != UNREPORTED_LOSS]
    # No client's close() raises the error of its commit, and evict-before-commit delays nothing before the commit.
    excuses = facts & ({Fact.AT_CLOSE, Fact.LATE} if state.text.startswith("evict-before") else {Fact.AT_CLOSE})
    if excuses and any(map(_COMMIT_ERROR.search, _CRASH.findall(failure.strip()))):
        facts, state = facts - excuses, state._replace(remedy=AFTER_LEAVING, is_only_late=False)
    return state._replace(facts=sorted(facts), excuse=decide(service, False, facts).excuse), damage
