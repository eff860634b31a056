"""The table that judges one run under a mishap, by the declaration, the test's result and the broker's facts.

decide() can lower a row's ruling. judge.py has one ruling of its own, for a test that leaves out evict-before-commit.
"""

from collections.abc import Iterable
from enum import StrEnum, auto
from typing import NamedTuple

from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.runs.doubt import Doubt


class Fact(StrEnum):
    """decide() adds the first seven, and observation/facts.py finds most others.

    The last four come from the mishap, through operations.examine(). OWN_CLIENT also comes from facts.py and judge.py.
    program_errors.py may remove SILENT, LATE and AT_CLOSE.
    """

    FAILED = auto()  # the test
    DECLARED = auto()
    INFERRED = auto()
    MAY_REPEAT = auto()  # duplicates = "allowed"
    MUST_NOT_REPEAT = auto()
    MAY_STOP = auto()  # restarts = true
    MUST_NOT_STOP = auto()

    LOST = auto()  # Output is missing, although its input is committed.
    DROPPED = auto()  # A refused record without input was never written.
    SILENT = auto()  # The program has no group, and has not reported that either. See program_errors.py.
    RETRIABLE = auto()  # A retry would have written it.
    PENDING = auto()  # A refused record was never written, and its input is not committed.
    DIVERTED = auto()  # Output is missing, and a dead-letter topic got more. If inferred, any other topic counts.
    DUPLICATED = auto()  # Output was written twice.
    REDELIVERED = auto()
    UNSEEN_REDELIVERY = auto()  # The test may have asserted before the redelivery, or has ended before it.
    REORDERED = auto()
    READ_ABORTED = auto()  # Aborted input was delivered.
    ABORTED_OUTPUT = auto()  # Aborted output was delivered to another consumer than the service's.
    SAME_OUTPUT = auto()  # The service has recovered, and no output differs from the clean run's.
    OTHER_OUTPUT = auto()  # An output lacks a record of the clean run.
    MISPLACED = auto()  # Input was skipped, or one partition was never committed.
    DAMAGED = auto()  # Any check of observation/damage.py has found something.
    UNCHECKED = auto()

    FINAL_ERROR = auto()  # A write has failed in a way that a client library passes on to the program.
    UNFINISHED = auto()  # The service got an error, and has not finished its work since.
    COMMIT_FAILED = auto()
    UNCOMMITTED = auto()  # A group has not committed all its input.
    LAGGING = auto()  # It had done so in the clean run.
    STALLED = auto()  # Its consumer stayed connected, and did nothing.
    CLOSED = auto()  # A group of the service has no consumer at the end, or the service has no group.
    READING = auto()  # The service has no group, and its consumer kept running after the mishap.
    AWAY = auto()  # A consumer has left by itself, and was still away when the test ended.
    STOPPED = auto()  # It stayed away for longer than a client library needs to return.
    LATE = auto()  # The mishap's delay was not made up for when the test ended.
    AT_CLOSE = auto()
    CUT_BATCH = auto()
    OWN_CLIENT = auto()
    CHANGED_OFFSETS = auto()
    NO_TRANSACTIONS = auto()


class Ruling(StrEnum):
    """Only BROKE fails a test, and in strict mode WARNING does too."""

    PASSED = auto()
    ALLOWED = auto()
    DOUBT = auto()
    WARNING = auto()
    BROKE = auto()


class Row(NamedTuple):
    facts: set[Fact]
    ruling: Ruling
    reason: str = ""

    @property
    def excuse(self) -> str | None:
        return str(self.reason) if self.ruling in (Ruling.WARNING, Ruling.DOUBT) else None


F = Fact
PASSED, ALLOWED, DOUBT, WARNING, BROKE = Ruling
BY_DUPLICATES, BY_RESTARTS, BY_DEAD_LETTERS = 'duplicates = "allowed"', "restarts = true", "dead_letters"

# The first row whose facts all hold decides.
TABLE = (
    # The mishap may have struck the test, or may be impossible for this service.
    Row({F.INFERRED, F.OWN_CLIENT, F.FAILED}, DOUBT, Doubt.OWN_CLIENT),
    Row({F.INFERRED, F.OWN_CLIENT, F.DAMAGED}, DOUBT, Doubt.OWN_CLIENT),
    Row({F.INFERRED, F.NO_TRANSACTIONS, F.FAILED, F.READ_ABORTED}, WARNING, Doubt.NO_TRANSACTIONS),
    Row({F.INFERRED, F.NO_TRANSACTIONS, F.FAILED}, DOUBT, Doubt.NO_TRANSACTIONS),
    Row({F.INFERRED, F.NO_TRANSACTIONS, F.DAMAGED}, DOUBT, Doubt.NO_TRANSACTIONS),
    Row({F.INFERRED, F.CHANGED_OFFSETS, F.DAMAGED}, DOUBT, Doubt.CHANGED_OFFSETS),
    # No declaration allows these.
    Row({F.LOST, F.FAILED}, BROKE),
    Row({F.LOST, F.DECLARED}, BROKE),
    Row({F.LOST}, WARNING),
    Row({F.MISPLACED, F.FAILED}, BROKE),
    Row({F.READ_ABORTED, F.DUPLICATED, F.DECLARED}, BROKE),
    Row({F.REORDERED, F.FAILED, F.DECLARED}, BROKE),
    # The declaration forbids these, whatever the test asserts.
    Row({F.DUPLICATED, F.MUST_NOT_REPEAT}, BROKE),
    Row({F.STOPPED, F.MUST_NOT_STOP}, BROKE),
    # The test may fail by itself.
    Row({F.FAILED, F.LATE}, DOUBT, Doubt.OWN_TIMEOUT),
    Row({F.FAILED, F.CHANGED_OFFSETS}, DOUBT, Doubt.CHANGED_OFFSETS),
    # The service has not finished its work.
    Row({F.DROPPED, F.DECLARED, F.READING, F.FAILED}, BROKE),
    Row({F.DROPPED, F.SILENT, F.RETRIABLE, F.FAILED}, BROKE),
    Row({F.DROPPED, F.SILENT, F.INFERRED}, WARNING, Doubt.NO_INPUT),
    Row({F.DROPPED, F.SILENT, F.MAY_STOP}, WARNING, Doubt.NO_INPUT),
    Row({F.DROPPED, F.MAY_STOP}, DOUBT, Doubt.NO_INPUT),
    Row({F.STALLED, F.MAY_STOP, F.FAILED}, DOUBT, Doubt.STILL_RUNNING),
    Row({F.UNFINISHED, F.MAY_STOP, F.CLOSED, F.FAILED}, ALLOWED, BY_RESTARTS),
    Row({F.UNFINISHED, F.MAY_STOP, F.AWAY}, ALLOWED, BY_RESTARTS),
    Row({F.UNFINISHED, F.MAY_STOP, F.FAILED}, DOUBT, Doubt.STILL_RUNNING),
    Row({F.FAILED, F.AT_CLOSE}, DOUBT, Doubt.AT_CLOSE),
    Row({F.UNFINISHED, F.MUST_NOT_STOP, F.FAILED}, BROKE),
    Row({F.STALLED, F.MUST_NOT_STOP, F.FAILED}, BROKE),
    # The test fails because of something that the declaration allows.
    Row({F.FAILED, F.DECLARED, F.DIVERTED}, ALLOWED, BY_DEAD_LETTERS),
    Row({F.FAILED, F.MAY_REPEAT, F.DUPLICATED}, ALLOWED, BY_DUPLICATES),
    Row({F.FAILED, F.MAY_REPEAT, F.REDELIVERED, F.OTHER_OUTPUT}, DOUBT, Doubt.OTHER_OUTPUT),
    Row({F.FAILED, F.MAY_REPEAT, F.REDELIVERED, F.LAGGING}, DOUBT, Doubt.CRASH),
    Row({F.FAILED, F.MAY_REPEAT, F.REDELIVERED}, ALLOWED, BY_DUPLICATES),
    # Only a declaration could say whether this reaction to a failed write is right.
    Row({F.INFERRED, F.FINAL_ERROR, F.UNCHECKED, F.FAILED}, DOUBT, Doubt.NOT_CHECKED),
    Row({F.INFERRED, F.FINAL_ERROR, F.DROPPED}, DOUBT, Doubt.NO_INPUT),
    Row({F.INFERRED, F.FINAL_ERROR, F.DIVERTED}, DOUBT, Doubt.DEAD_LETTER),
    Row({F.INFERRED, F.FINAL_ERROR, F.UNFINISHED}, DOUBT, Doubt.RESTART),
    Row({F.INFERRED, F.FINAL_ERROR, F.FAILED}, DOUBT, Doubt.RECOVERED),
    Row({F.INFERRED, F.PENDING, F.FAILED}, DOUBT, Doubt.RESTART),
    # Any other failure
    Row({F.FAILED, F.DECLARED, F.ABORTED_OUTPUT}, DOUBT, Doubt.ABORTED_OUTPUT),
    Row({F.FAILED, F.INFERRED, F.REDELIVERED, F.SAME_OUTPUT}, WARNING, Doubt.DUPLICATES),
    Row({F.FAILED, F.MUST_NOT_REPEAT, F.REDELIVERED}, BROKE),
    Row({F.FAILED, F.MAY_STOP, F.COMMIT_FAILED, F.AWAY}, ALLOWED, BY_RESTARTS),
    Row({F.FAILED, F.MAY_STOP, F.COMMIT_FAILED}, DOUBT, Doubt.EXIT),
    Row({F.FAILED}, BROKE),
    # The test has passed.
    Row({F.INFERRED, F.DROPPED}, DOUBT, Doubt.NO_INPUT),
    Row({F.STOPPED}, WARNING),
    Row({F.AWAY}, DOUBT, Doubt.OWN_TIMEOUT),
    Row({F.PENDING, F.FINAL_ERROR}, DOUBT, Doubt.STILL_RUNNING),
    Row({F.DUPLICATED, F.MAY_REPEAT}, ALLOWED, BY_DUPLICATES),
    Row({F.DAMAGED}, WARNING),
    Row({F.INFERRED, F.DIVERTED}, DOUBT, Doubt.DEAD_LETTER),
    Row({F.MUST_NOT_STOP, F.UNFINISHED, F.UNCOMMITTED, F.CLOSED}, DOUBT, Doubt.CLOSED_EARLY),
    Row(set(), PASSED),
)


def decide(service: Service | None, has_passed: bool, facts: Iterable[str]) -> Row:
    """Returns the row for a run that has reached its mishap. An inferred service promises and allows nothing."""
    known = {*facts} if has_passed else {*facts, F.FAILED}
    if service is None or service.is_inferred:
        known.add(F.INFERRED)
    else:
        repeats = F.MAY_REPEAT if service.duplicates == "allowed" else F.MUST_NOT_REPEAT
        known |= {F.DECLARED, repeats, F.MAY_STOP if service.restarts else F.MUST_NOT_STOP}
    row = next(row for row in TABLE if row.facts <= known)
    if row.ruling is ALLOWED and F.UNCHECKED in known:  # What is allowed may hide a loss.
        return Row(row.facts, DOUBT, Doubt.NOT_CHECKED)
    if has_passed and row.ruling in (PASSED, ALLOWED) and {F.MUST_NOT_REPEAT, F.UNSEEN_REDELIVERY} <= known:
        return Row(row.facts, DOUBT, Doubt.UNSEEN_REDELIVERY)
    # Kafka itself never cuts a batch, so such a run proves no bug.
    return Row(row.facts, WARNING, Doubt.CUT_BATCH) if row.ruling is BROKE and F.CUT_BATCH in known else row
