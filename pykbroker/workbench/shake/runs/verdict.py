"""The result of shaking one test."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal, NamedTuple, Protocol

from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake import loss_check
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import MishapPlan
from pykbroker.workbench.shake.runs.target import name_of, with_test

Level = Literal["failure", "warning"]


class Result(Protocol):
    """One run of a test."""

    @property
    def passed(self) -> bool: ...

    @property
    def state(self) -> MishapState | None:
        """The mishap's final state. None if the run had no mishap, or ended before its broker had started."""

    @property
    def damage(self) -> Sequence[Damage]: ...

    @property
    def cause(self) -> str | None:
        """The failure without addresses or random values. None if it is unknown, or if the run has passed."""

    @property
    def error(self) -> str | None:
        """One line that shows the user what failed, such as the assertion."""


class Origin(NamedTuple):
    """The test and the mishap that showed a cause first."""

    test: str
    mishap: str


class ShakeFinding[R: Result](NamedTuple):
    """`mishap` is the text that replays it, or None for the clean run. `run` has passed if only damage was seen.

    `lines` are a headline and its explanation. If `same_as` is set, the cause is explained there, and not again.
    `others` are the further mishaps that have given the same warning.
    """

    level: Level
    mishap: str | None
    lines: list[str]
    run: R
    same_as: Origin | None = None
    others: tuple[str, ...] = ()

    def replay_text(self, test: str | None) -> str | None:
        return with_test(self.mishap, test) if self.mishap and test else self.mishap

    @property
    def is_loss(self) -> bool:
        """Whether the loss check has found it. The test's own result then means nothing."""
        return self.mishap is not None and name_of(self.mishap) == loss_check.NAME

    @property
    def text(self) -> str:
        return " ".join(line.strip() for line in self.lines)


@dataclass
class Verdict[R: Result]:
    """`runs` includes the clean run. `unstable`, `doubts`, `allowed` and `not_reached` have a line for each mishap.

    `reached` counts the mishaps that were reached and judged. `is_exempt` is true if there was nothing to shake,
    because the test opts out, is skipped or uses no client. `has_lost`: the loss check has proven a loss.
    """

    runs: int = 1
    findings: list[ShakeFinding[R]] = field(default_factory=list)
    unstable: list[str] = field(default_factory=list)
    not_reached: list[str] = field(default_factory=list)
    not_shaken: str | None = None
    left_out: list[str] = field(default_factory=list)
    reached: int = 0
    is_exempt: bool = False
    doubts: list[str] = field(default_factory=list)
    allowed: list[str] = field(default_factory=list)
    service: Service | None = None
    used_names: list[str] = field(default_factory=list)
    has_opted_out: bool = False
    has_lost: bool = False

    def note_plans(self, plans: Sequence[MishapPlan]) -> None:
        services = [plan.service for plan in plans if plan.service]
        self.service = max(services, key=lambda each: len(each.groups) + len(each.writes), default=None)
        self.used_names = [name for plan in plans for name in plan.used_names or ()]

    @property
    def failures(self) -> list[ShakeFinding[R]]:
        return [finding for finding in self.findings if finding.level == "failure"]

    def names_to_accept(self, failure: ShakeFinding[R]) -> list[str]:
        """Returns the names of all mishaps with the failure's cause, or none unless it is the last with that cause."""

        def origin(finding: ShakeFinding[R]) -> Origin | str | None:
            first = finding.same_as
            is_own = first and any(each.mishap == first.mishap and not each.same_as for each in self.failures)
            return first.mishap if first and is_own else first or finding.mishap

        alike = [each for each in self.failures if origin(each) == origin(failure)]
        texts = (text for each in alike for text in (each.mishap, *each.others) if text)
        return list(dict.fromkeys(map(name_of, texts))) if alike[-1] is failure and not failure.is_loss else []

    @property
    def word(self) -> str:
        if self.failures:
            return "broke"
        if self.not_shaken is not None:
            return "not-shaken"
        if self.findings:
            return "warned"
        return "unstable" if self.unstable or self.doubts else "passed"


def why_not_reached(state: MishapState | None) -> str:
    return state.what if state else "The mishap was not reached, because its broker did not start."
