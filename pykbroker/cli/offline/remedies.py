"""The advice with which `pykbroker check-dir` ends if it has found defects."""

import os
import shlex
from collections.abc import Iterator, Sequence

from pykbroker.broker.log.inspection.report import LogFinding, Severity
from pykbroker.broker.raft.quorum import quorum_state

_UNREADABLE_BYTES = ("checksum", "framing", "torn", "zeros")
_FROM_ELSEWHERE = (
    "Restore a backup. If another replica of a partition is in sync, move the partition's directory out of the data "
    "directory instead, and the next start copies it."
)


def remedies(findings: Sequence[LogFinding], paths: Sequence[str], *, is_repaired: bool) -> Iterator[str]:
    """Yields what to do about the defects among `findings`. `is_repaired`: --repair has just done what it can."""
    defects = [finding for finding in findings if finding.severity is Severity.DEFECT]
    if not is_repaired:
        yield (
            f"Run `pykbroker check-dir --repair {shlex.join(paths)}`. It corrects flipped bits, rebuilds indexes, and "
            "says what to do about the other defects. It truncates a metadata log that has other damage."
        )
        return
    # A readable file that contradicts the log is evidence of a loss, so it must stay.
    votes = [defect.path for defect in defects if defect.kind == "quorum state" and defect.position >= 0]
    for path in votes:
        yield f"{path}: {quorum_state.ADVICE}."
    kinds = {defect.kind for defect in defects if defect.path not in votes}
    if "checkpoint" in kinds:
        yield "The next start rewrites the checkpoints. If a log ends before its checkpoint, it has lost records."
    if kinds - {"checkpoint"}:
        yield f"--repair cannot fix these defects. {_FROM_ELSEWHERE}"
    first_damage: dict[str, LogFinding] = {}  # by directory
    for defect in defects:
        directory = os.path.dirname(defect.path)
        is_topic = defect.path.endswith(".log") and not os.path.basename(directory).startswith("__")
        if is_topic and defect.kind in _UNREADABLE_BYTES:
            first_damage.setdefault(directory, defect)
    for defect in first_damage.values():
        yield (
            f"To give up the damaged records of {defect.path}, delete {defect.path.removesuffix('.log')}.index and "
            "start the broker. It ends the log at the damage and saves the rest in a saved-*.zip. `pykbroker load "
            "FILE` then appends the readable records again, with new offsets."
        )
