"""Prepares and reads the brokers of one run of a shaken command: its own, and the kits of POST /api/kits."""

import threading
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.cli.run.matching import Birth, Traits, candidates, masked
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.local.project import kit_project
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check.plan import plan_loss_check
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.observation.recorder import Recorder
from pykbroker.workbench.shake.runs.operations import MishapState, ShakenRun, mishap_state, watch_for_mishaps
from pykbroker.workbench.shake.runs.plan import MishapPlan, plan_mishaps
from pykbroker.workbench.shake.runs.run import (
    CheckStage,
    find_damage,
    loss_check_stage,
    prepare_shaken_run,
    settle_after_test,
    settle_clients,
    take_baseline,
    why_stuck,
)
from pykbroker.workbench.shake.runs.service import declare_service


class CleanKit(NamedTuple):
    traits: Traits
    plan: MishapPlan
    baseline: Baseline
    damage: list[Damage]


class ShakenKit(NamedTuple):
    """`state` is None if the kit had no mishap."""

    traits: Traits
    state: MishapState | None
    damage: list[Damage]
    service: Service | None = None


@dataclass
class _Kit:
    link: ThreadLink
    birth: Birth
    service: Service | None
    has_mishap: bool = False
    is_read: bool = False
    lock: threading.Lock = field(default_factory=threading.Lock)  # keeps the kit open while another thread reads it


class Kits:
    """Observes the kits with one name, or those without. It reads each kit once, before the kit is deleted."""

    def __init__(self) -> None:
        self._live: dict[ThreadLink, _Kit] = {}
        self._ranks = Counter[str]()
        self._started = 0
        self._lock = threading.Lock()
        self._failure: BrokerFailure | None = None

    def started(self, link: ThreadLink, options: Options) -> None:
        project = kit_project(options.project, options.schemas).declared if options.project else None
        link.call(declare_service, service := project.service if project else None)
        # The users and the port are left out, because they are often random.
        chosen = repr((sorted(options.settings.items()), sorted(masked(options.topics)), options.brokers))
        with self._lock:
            chosen = chosen if self._started else ""
            kit = _Kit(link, Birth(self._started, chosen, self._ranks[chosen]), service)
            self._prepare(kit)
            self._live[link] = kit
            self._started += 1
            self._ranks[chosen] += 1

    def settle(self, link: ThreadLink) -> None:
        if kit := self._live.get(link):
            with kit.lock:
                if not kit.is_read:
                    link.call(settle_after_test)

    def ending(self, link: ThreadLink) -> None:
        if (kit := self._live.get(link)) is None:
            return
        with kit.lock:
            if not kit.is_read:
                kit.is_read = True
                try:
                    link.check_brokers()
                    self._read(kit, link.call(self._traits, kit))
                except BrokerFailure as failure:  # finish() raises it
                    self._failure = failure
        with self._lock:
            self._live.pop(link, None)

    def finish(self) -> None:
        """Reads the kits that remain. Raises BrokerFailure if a broker of any kit has crashed."""
        for kit in self._running():
            self.ending(kit.link)
        if self._failure:
            raise self._failure

    def _running(self) -> list[_Kit]:
        with self._lock:
            return list(self._live.values())

    async def _traits(self, cluster: LocalCluster, kit: _Kit) -> Traits:
        recorder, later_kits = cluster.part(Recorder), self._started - kit.birth.place - 1
        history = recorder.history
        has_own_faults = recorder.own_disturbance(kit.has_mishap) is not None
        names = masked([*history.topics, *history.groups])
        return Traits(kit.birth, names, masked(history.offsets_read), has_own_faults, later_kits)

    def _prepare(self, kit: _Kit) -> None:
        raise NotImplementedError

    def _read(self, kit: _Kit, traits: Traits) -> None:
        raise NotImplementedError


class CleanKits(Kits):
    """Records the clean run, and plans the mishaps of each kit."""

    def __init__(self, leave_out: list[str], also: list[str], only: list[str], *, is_loss_check: bool = False) -> None:
        super().__init__()
        self._leave_out, self._also, self._only = leave_out, also, only
        self._is_loss_check = is_loss_check
        self._results: list[CleanKit] = []

    @property
    def results(self) -> list[CleanKit]:
        return sorted(self._results, key=lambda kit: kit.traits.birth.place)

    def _prepare(self, kit: _Kit) -> None:
        kit.link.call(watch_for_mishaps)

    def _read(self, kit: _Kit, traits: Traits) -> None:
        call = kit.link.call
        call(settle_clients)
        if self._is_loss_check:
            self._results.append(CleanKit(traits, *call(plan_loss_check), []))
            return
        plan = call(plan_mishaps, self._leave_out, self._also, self._only or None)
        self._results.append(CleanKit(traits, plan, call(take_baseline), call(find_damage)))


class ShakenKits(Kits):
    """Gives all kits the longer waits, and each the mishap that `choose` returns for it, if any."""

    def __init__(self, choose: Callable[[Birth], str | None], clean: Sequence[CleanKit] = ()) -> None:
        super().__init__()
        self._choose = choose
        self._baselines = {kit.traits: kit.baseline for kit in clean}
        self.delay = 0.0  # the longest that a mishap causes, in seconds
        self.results: list[ShakenKit] = []

    @classmethod
    def at(cls, mishap: str | None, place: int, clean: Sequence[CleanKit] = ()) -> ShakenKits:
        """Gives the mishap to the kit at this place in the order of creation."""
        return cls(lambda birth: mishap if birth.place == place else None, clean)

    @property
    def struck(self) -> list[ShakenKit]:
        """The kits that have reached the mishap, or else all that had it, first those that use its names."""
        had = [(kit, kit.state) for kit in self.results if kit.state]
        had.sort(key=lambda each: each[1].is_name_unused)
        return [kit for kit, state in had if state.reached] or [kit for kit, _ in had]

    @property
    def judged(self) -> ShakenKit | None:
        """The kit that had the mishap. If there is none, the damage of all kits as that of one."""
        damage = [damage for kit in self.results for damage in kit.damage]
        return next(iter(self.struck or [kit._replace(damage=damage) for kit in self.results]), None)

    def why_stuck(self) -> list[str | None]:
        """Returns for each running kit that has had a client why it can make no more progress, or None."""
        reasons: list[str | None] = []
        for kit in self._running():
            is_settling = kit.lock.locked()  # The command then waits for the broker, and is idle for that reason.
            with kit.lock:
                if is_settling:
                    reasons.append(None)
                elif not kit.is_read and kit.link.call(_has_client):
                    reasons.append(kit.link.call(why_stuck))
        return reasons

    def check_stages(self) -> set[CheckStage]:
        """Returns how far the loss check is in each running kit that has the mishap."""
        stages = set()
        for kit in (each for each in self._running() if each.has_mishap):
            if kit.lock.locked():  # Its test has ended, and its clients settle.
                stages.add(CheckStage.RUNNING)
                continue
            with kit.lock:
                if not kit.is_read:
                    stages.add(kit.link.call(loss_check_stage))
        return stages

    def _prepare(self, kit: _Kit) -> None:
        mishap = self._choose(kit.birth)
        kit.has_mishap = mishap is not None
        guess = next((each for traits, each in self._baselines.items() if traits.birth[1:] == kit.birth[1:]), None)
        self.delay = max(self.delay, kit.link.call(prepare_shaken_run, mishap, guess))

    def _read(self, kit: _Kit, traits: Traits) -> None:
        call = kit.link.call
        if similar := candidates(traits, list(self._baselines)):  # only now do the names show which kit this is
            call(_set_baseline, self._baselines[similar[0]])
        call(settle_clients)
        state = call(mishap_state) if kit.has_mishap else None
        self.results.append(ShakenKit(traits, state, call(find_damage), kit.service))


async def _has_client(cluster: LocalCluster) -> bool:
    return cluster.part(Recorder).history.has_client


async def _set_baseline(cluster: LocalCluster, baseline: Baseline) -> None:
    cluster.part(ShakenRun).baseline = baseline
