"""Prepares and reads the brokers of one run of a shaken command: its own, and the kits of POST /api/kits."""

import threading
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from pykbroker.admin.faults.registry import Faults
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local.options import Options
from pykbroker.admin.local.project import kit_project
from pykbroker.admin.shaken_waits import settling
from pykbroker.cli.run.matching import mask_of
from pykbroker.node.shared_server import BrokerFailure
from pykbroker.project.service import Service
from pykbroker.shake.observation.baseline import Baseline
from pykbroker.shake.observation.damage import Damage
from pykbroker.shake.observation.recorder import Recorder
from pykbroker.shake.operations import MishapState, ShakenRun, mishap_state, settle_after_mishap, watch_for_mishaps
from pykbroker.shake.plan import MishapPlan, plan_mishaps
from pykbroker.shake.run import find_damage, prepare_shaken_run, settle_clients, take_baseline, why_stuck
from pykbroker.shake.service import declare_service
from pykbroker.testing.thread_link import ThreadLink


class Traits(NamedTuple):
    """Describes a kit when it ends. `place` is its index in creation order. `names` are its topics and groups."""

    place: int
    names: frozenset[str]
    has_own_faults: bool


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


@dataclass
class _Kit:
    link: ThreadLink
    place: int
    service: Service | None
    has_mishap: bool = False
    is_read: bool = False
    lock: threading.Lock = field(default_factory=threading.Lock)  # keeps the kit open while another thread reads it


class Kits:
    """Observes the kits with one name, or those without. It reads each kit once, before the kit is deleted."""

    def __init__(self) -> None:
        self._live: dict[ThreadLink, _Kit] = {}
        self._started = 0
        self._lock = threading.Lock()
        self._failure: BrokerFailure | None = None
        self.overlapping: set[int] = set()  # the places of the kits that ran at the same time, not counting the first

    def started(self, link: ThreadLink, options: Options) -> None:
        project = kit_project(options.project, options.schemas).declared if options.project else None
        link.call(declare_service, service := project.service if project else None)
        with self._lock:
            kit = _Kit(link, self._started, service)
            if others := [other.place for other in self._live.values() if other.place]:
                self.overlapping.update(others, [kit.place])
            self._prepare(kit)
            self._live[link] = kit
            self._started += 1

    def settle(self, link: ThreadLink) -> None:
        """Lets the clients react to the mishap after a test, because they may be closed before the kit ends."""
        if kit := self._live.get(link):
            with kit.lock:
                if not kit.is_read:
                    link.call(_settle_after_test)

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
        recorder = cluster.part(Recorder)
        history = recorder.history
        has_own_faults = len(cluster.part(Faults).all) > kit.has_mishap or recorder.has_changed_brokers
        has_own_faults = has_own_faults or recorder.has_advanced_clock
        return Traits(kit.place, frozenset(map(mask_of, [*history.topics, *history.groups])), has_own_faults)

    def _prepare(self, kit: _Kit) -> None:
        raise NotImplementedError

    def _read(self, kit: _Kit, traits: Traits) -> None:
        raise NotImplementedError


class CleanKits(Kits):
    """Records the clean run, and plans the mishaps of each kit."""

    def __init__(self, leave_out: list[str], also: list[str], only: list[str]) -> None:
        super().__init__()
        self._leave_out, self._also, self._only = leave_out, also, only
        self._results: list[CleanKit] = []

    @property
    def results(self) -> list[CleanKit]:
        return sorted(self._results, key=lambda kit: kit.traits.place)

    def _prepare(self, kit: _Kit) -> None:
        kit.link.call(watch_for_mishaps)

    def _read(self, kit: _Kit, traits: Traits) -> None:
        call = kit.link.call
        call(settle_clients)
        plan = call(plan_mishaps, self._leave_out, self._also, self._only or None)
        self._results.append(CleanKit(traits, plan, call(take_baseline), call(find_damage)))


class ShakenKits(Kits):
    """Gives all kits the longer waits, and the one at `place` the mishap."""

    def __init__(self, mishap: str | None, place: int, clean: Sequence[CleanKit] = ()) -> None:
        super().__init__()
        self._mishap, self._place, self._clean = mishap, place, clean
        self.service: Service | None = None  # as declared for the kit with the mishap
        self.delay = 0.0  # the longest that a mishap causes, in seconds
        self.results: list[ShakenKit] = []

    @property
    def judged(self) -> ShakenKit | None:
        """The kit that had the mishap. If there is none, the damage of all kits as that of one."""
        if not self.results:
            return None
        merged = self.results[0]._replace(damage=[damage for kit in self.results for damage in kit.damage])
        return next((kit for kit in self.results if kit.state), merged)

    def why_stuck(self) -> list[str | None]:
        """Returns for each running kit that has had a client why it can make no more progress, or None."""
        reasons: list[str | None] = []
        for kit in self._running():
            with kit.lock:
                if not kit.is_read and kit.link.call(_has_client):
                    reasons.append(kit.link.call(why_stuck))
        return reasons

    def _prepare(self, kit: _Kit) -> None:
        mishap = self._mishap if kit.place == self._place else None
        if mishap is not None:
            kit.has_mishap, self.service = True, kit.service
        baseline = self._clean[kit.place].baseline if kit.place < len(self._clean) else None
        self.delay = max(self.delay, kit.link.call(prepare_shaken_run, mishap, baseline))

    def _read(self, kit: _Kit, traits: Traits) -> None:
        call = kit.link.call
        # If the order has changed, the records of another test would look like damage.
        baselines = {each.traits.place: each.baseline for each in self._clean if each.traits.names == traits.names}
        if baselines and kit.place not in baselines:
            call(_set_baseline, baselines[min(baselines)])
        call(settle_clients)
        self.results.append(ShakenKit(traits, call(mishap_state) if kit.has_mishap else None, call(find_damage)))


async def _has_client(cluster: LocalCluster) -> bool:
    return cluster.part(Recorder).history.has_client


async def _settle_after_test(cluster: LocalCluster) -> None:
    if cluster.part(Recorder).has_connections:
        with settling():
            await settle_after_mishap(cluster)


async def _set_baseline(cluster: LocalCluster, baseline: Baseline) -> None:
    cluster.part(ShakenRun).baseline = baseline
