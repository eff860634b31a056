"""The brokers of one run: prepares each at its start, and reads the outcome from it before it closes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from threading import Lock
from typing import Any, NamedTuple

from pykbroker.testing.link import Face, method
from pykbroker.workbench.project.reader import read_service
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check.plan import plan_loss_check
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.runs import operations, run
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import MishapPlan, plan_mishaps
from pykbroker.workbench.shake.runs.service import declare_service, project_service
from pykbroker.workbench.shake.runs.steps import Step


class Selection(NamedTuple):
    """The choices of the options and the markers. `service` is from the session's project file."""

    leave_out: list[str]
    also: list[str]
    only: list[str]
    service: Service | None
    is_loss_check: bool = False
    marked_service: Mapping[str, Any] = {}

    def service_for(self, broker: Face) -> Service | None:
        """Prefers the declaration in the broker's own project file. The markers override its keys."""
        declared = method(project_service)(broker) or self.service
        return read_service(self.marked_service, declared) if self.marked_service else declared


@dataclass
class Seen:
    """One broker of a run. Only a clean run gives `plan` and `baseline`."""

    broker: Face
    is_open: bool = True  # whether the outcome has not been read yet
    is_settled: bool = False
    plan: MishapPlan | None = None
    baseline: Baseline | None = None
    damage: list[Damage] = field(default_factory=list)


class RunBrokers:
    """The run is clean if `step` is None. `baselines` are those of the clean run, in the order of its brokers."""

    def __init__(self, selection: Selection, step: Step | None, baselines: Sequence[Baseline | None] = ()) -> None:
        self._selection, self.step, self._baselines = selection, step, baselines
        self._lock = Lock()
        self.seen: list[Seen] = []
        self.delay = 0.0  # the longest one that the mishap causes, in seconds
        self.state: MishapState | None = None
        self.service: Service | None = None  # as declared for the broker that has the mishap

    def add(self, broker: Face) -> None:
        with self._lock:
            index = len(self.seen)
            self.seen.append(Seen(broker))
        method(declare_service)(broker, service := self._selection.service_for(broker))
        if self.step is None:
            method(operations.watch_for_mishaps)(broker)
            return
        mishap = self.step.mishap if index == self.step.broker else None
        if mishap:
            self.service = service
        baseline = self._baselines[index] if index < len(self._baselines) else None
        self.delay = max(self.delay, method(run.prepare_shaken_run)(broker, mishap, baseline))
        for each in self._open() if self.delay and len(self.seen) > 1 else ():  # the delay spreads to all brokers
            method(operations.use_shaken_waits)(each.broker, self.delay)

    def settle(self) -> None:
        """Lets the clients settle, beginning with those that the mishap affects."""
        for each in sorted(self._open(), key=lambda each: each is not self._target):
            self._settle(each)

    def why_stuck(self) -> str | None:
        """Returns a reason only if no broker of the run sees any progress. Any thread may call it."""
        try:
            reasons = [method(run.why_stuck)(each.broker) for each in self._open()]
        except RuntimeError:  # the test has closed the broker meanwhile
            return None
        return reasons[0] if reasons and all(reasons) else None

    def why_to_end(self) -> str | None:
        """Returns a reason if the loss check is over. Any thread may call it."""
        try:
            return method(run.why_to_end)(target.broker) if (target := self._target) and target.is_open else None
        except RuntimeError:  # the test has closed the broker meanwhile
            return None

    def remove(self, broker: Face) -> None:
        """Reads the outcome from a broker that is about to close, if it belongs to this run."""
        for each in self._open():
            if each.broker is broker:
                self._read(each)

    def finish(self) -> None:
        """Reads the outcome from the brokers that outlive the run, and leaves them as they were before."""
        for each in self._open():
            try:
                self._read(each)
            finally:
                method(run.end_shaken_run)(each.broker)

    @property
    def _target(self) -> Seen | None:
        step = self.step
        return self.seen[step.broker] if step and step.mishap and step.broker < len(self.seen) else None

    def _open(self) -> list[Seen]:
        return [each for each in list(self.seen) if each.is_open]

    def _settle(self, seen: Seen) -> None:
        if not seen.is_settled:
            seen.is_settled = True
            method(run.settle_clients)(seen.broker)

    def _read(self, seen: Seen) -> None:
        seen.is_open, broker = False, seen.broker
        self._settle(seen)
        if self.step is None and self._selection.is_loss_check:
            seen.plan, seen.baseline = method(plan_loss_check)(broker)
            return
        if self.step is None:
            chosen = self._selection
            seen.plan = method(plan_mishaps)(broker, chosen.leave_out, chosen.also, only=chosen.only or None)
            if seen.plan.not_shaken:  # its own faults explain any damage, and its brokers may be stopped
                return
            seen.baseline = method(run.take_baseline)(broker)
        elif seen is self._target:
            self.state = method(operations.mishap_state)(broker)
        seen.damage = method(run.find_damage)(broker)
