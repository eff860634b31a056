"""The operations that inject and report mishaps."""

from functools import partial
from math import inf
from typing import NamedTuple

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.effect import Effects
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.faults.registry import ClusterFault
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.shaken_waits import ShakenWaits
from pykbroker.workbench.shake.loss_check.rejection import LossCheck
from pykbroker.workbench.shake.mishaps.mishap import Mishap
from pykbroker.workbench.shake.mishaps.text import kind_of, parse
from pykbroker.workbench.shake.observation import damage as checks
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.evidence import Evidence
from pykbroker.workbench.shake.observation.facts import Strike, facts_of
from pykbroker.workbench.shake.observation.findings import Findings, findings
from pykbroker.workbench.shake.observation.inspection import gather_evidence
from pykbroker.workbench.shake.observation.recorder import Recorder
from pykbroker.workbench.shake.observation.settling import (
    note_absences,
    wait_for_quiet,
    wait_for_reaction,
    wait_for_return,
)
from pykbroker.workbench.shake.runs.doubt import Doubt
from pykbroker.workbench.shake.runs.service import kit_of
from pykbroker.workbench.shake.runs.table import Fact, Ruling, decide

_OWN_TIMEOUT = "If the test sleeps or has a timeout of its own, allow for the delay or use the kit's waits."
_STOPPED = "Let the service continue after this error. If production restarts it, declare restarts = true in [service]."
_REPEATED = 'Make the work idempotent. If it may be repeated, declare duplicates = "allowed" in [service].'


class MishapState(NamedTuple):
    """`seconds` is the longest delay that the mishap causes. `what` says what happened, or why nothing did.

    `why` says why Kafka may do that. `records` says what happened to the records. `is_name_unused`: the text names a
    topic, group or transactional id that this run has not used. `is_only_late`: the mishap only delayed records, and
    a timeout of the test or its program explains a failure. `is_batch_cut`: a client's batch was
    delivered in parts, as if its records had been sent separately. Kafka itself never does that. `excuse` says why a
    failure is only a warning. `has_reacted_correctly`: the program did what it should, even if its test fails.
    `has_only_redelivered`: the broker saw duplicates and no other damage. `facts` are the internal names of what the
    broker saw, from which these fields are derived.
    """

    text: str
    reached: bool
    seconds: float
    what: str
    why: str
    remedy: str
    records: list[str]
    is_name_unused: bool
    is_only_late: bool = False
    is_batch_cut: bool = False
    excuse: str | None = None
    has_reacted_correctly: bool = False
    has_only_redelivered: bool = False
    facts: list[str] | None = None

    @property
    def excuses_a_failure(self) -> bool:
        """Whether a test that fails under this mishap gets at most a warning."""
        return any((self.has_reacted_correctly, self.excuse, self.is_only_late, self.is_batch_cut))


class ShakenRun:
    def __init__(self, _: Cluster) -> None:
        self.mishap: Mishap | None = None
        self.baseline: Baseline | None = None
        self.settled_at = 0.0  # when the broker stopped waiting for the clients


@operation(public=False)
async def watch_for_mishaps(cluster: Cluster) -> None:
    """Starts to record what the clients write, receive and commit. Call it before the clean run of plan_mishaps()."""
    _watch(kit_of(cluster))


def _watch(kit: LocalCluster) -> None:
    kit.part(ShakenWaits).on_return = partial(note_absences, kit.part(Recorder))


@operation(public=False)
async def inject_mishap(cluster: Cluster, text: str) -> MishapState:
    """Injects one mishap, such as "evict-before-commit group=mailer nth=1". Call it before the clients start."""
    spec, kit = parse(text), kit_of(cluster)
    injected, kind = kit.part(ShakenRun), kind_of(spec.name)
    if injected.mishap is not None:
        raise ValueError(f"a broker has one mishap only, and this one has {injected.mishap.spec.text!r}")
    fault = ClusterFault(kit, kind, f"mishap {spec.text}", Match(kind.KEYS), **spec._asdict())
    await fault.inject()
    mishap = kit.part(Effects).installed[fault.id]
    assert isinstance(mishap, Mishap)
    injected.mishap = mishap
    _watch(kit)
    kit.part(ShakenWaits).copies = partial(_copies, injected, mishap)
    return _state(mishap, None)


async def _copies(shaken: ShakenRun, mishap: Mishap, topic: str) -> list[tuple[int, int]]:
    if mishap.what is None or not mishap.recorder.has_connections:
        return []
    run = await gather_evidence(mishap.recorder, shaken.baseline)
    return [(record.partition, record.offset) for record in run.surplus(topic)]


@operation(public=False)
async def mishap_state(cluster: Cluster) -> MishapState:
    """Returns whether the injected mishap was reached, and what happened to the records."""
    shaken = cluster.part(ShakenRun)
    if (mishap := shaken.mishap) is None:
        raise ValueError("there is no mishap: call inject_mishap() first")
    return _state(mishap, await gather_evidence(mishap.recorder, shaken.baseline) if mishap.what else None)


def examine(mishap: Mishap, run: Evidence) -> tuple[list[checks.Damage], set[Fact]]:
    """Returns the damage and the facts of a run that has reached its mishap."""
    recorder, kit = mishap.recorder, mishap.kit
    has_waited = kit.part(ShakenRun).settled_at >= mishap.reached_at + checks.RETURN_SECONDS
    damage = checks.damage_under_mishap(run, mishap.evicted_groups, has_waited=has_waited)
    closed_at = max((recorder.closed_at.get(each.connection, inf) for each in run.input_deliveries), default=inf)
    times = mishap.seconds, mishap.reached_at, recorder.ended_at or MACHINE.monotonic(), closed_at
    what = mishap.spec.name, mishap.reached_tick, mishap.evicted_groups, mishap.awaits_retry
    facts = facts_of(run, Strike(*what, *times, recorder.progress, kit.part(ShakenWaits).is_used), damage)
    doubts = mishap.doubt, Doubt.CUT_BATCH if mishap.is_batch_cut else None
    return damage, facts | {Fact[doubt.name] for doubt in doubts if doubt}


def _state(mishap: Mishap, run: Evidence | None) -> MishapState:
    """`run` is None if the mishap was not reached."""
    what = mishap.what or f"The mishap was not reached, because {mishap.missed}."
    state = MishapState(mishap.spec.text, run is not None, mishap.seconds, what, mishap.why, mishap.remedy, [], False)
    if run is None:
        known = mishap.facts_if_missed if isinstance(mishap, LossCheck) else None
        return state._replace(is_name_unused=mishap.is_name_unused, facts=known)
    if isinstance(mishap, LossCheck):
        records, names = mishap.result(run, mishap.kit.part(ShakenRun).baseline)
        return state._replace(records=records, facts=names)
    damage, facts = examine(mishap, run)
    found = Findings([run.gap], []) if run.gap else findings(run, checks.groups_that_left(run, mishap.evicted_groups))
    others = [each.text for each in damage if not each.text.startswith(tuple(found.damage))]
    _, ruling, reason = row = decide(run.history.declared, False, facts)
    return state._replace(
        remedy=_remedy(mishap, damage, facts),
        records=[*mishap.findings(), *found.damage, *others, *found.unfinished],
        is_only_late=reason == Doubt.OWN_TIMEOUT,
        is_batch_cut=mishap.is_batch_cut,
        excuse=row.excuse,
        has_reacted_correctly=ruling is Ruling.ALLOWED,
        has_only_redelivered=Fact.REDELIVERED in facts and all(each.kind == checks.WRITTEN_TWICE for each in damage),
        facts=sorted(map(str, facts)),
    )


def _remedy(mishap: Mishap, damage: list[checks.Damage], facts: set[Fact]) -> str:
    if damage or Fact.LATE in facts:
        losses = [each for each in damage if each.kind == checks.COMMITTED_UNWRITTEN]  # A restart would not help.
        return (losses or damage)[0].advice if damage else _OWN_TIMEOUT
    if Fact.UNFINISHED in facts:
        return f"{mishap.remedy} {_STOPPED}"
    return _REPEATED if Fact.REDELIVERED in facts and mishap.spec.name == "evict-before-commit" else mishap.remedy


@operation(public=False)
async def settle_after_mishap(cluster: Cluster) -> None:
    """Waits until the clients have reacted to the mishap, so that its damage shows. The wait is bounded."""
    await let_clients_react(cluster, is_at_result=False)


async def let_clients_react(cluster: Cluster, *, is_at_result: bool) -> None:
    # The mishap may be about to happen, for example at the commit that follows the last write. A run without a mishap
    # waits too, so that a failure that the wait alone causes is not blamed on a mishap.
    await wait_for_quiet(cluster)
    if (mishap := cluster.part(ShakenRun).mishap) is not None and mishap.what is not None:
        await wait_for_reaction(mishap)
        if mishap.history.declared:  # Only a declaration promises that the consumer returns.
            await wait_for_return(mishap, cluster.part(ShakenRun).baseline, is_at_result=is_at_result)


@operation(public=False)
async def use_shaken_waits(cluster: Cluster, seconds: float = 0.0) -> None:
    """Makes all later waits allow for a mishap that delays the clients by `seconds`.

    Each timeout grows by `seconds` plus 5 s, and a wait for records returns only after the clients have settled.
    """
    waits = cluster.part(ShakenWaits)
    waits.delay, waits.settle = seconds, settle_after_mishap
