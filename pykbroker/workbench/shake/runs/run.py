"""The internal operations that prepare, inspect and end one shaken run, for pytest and for `pykbroker run`."""

from enum import StrEnum, auto

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.registry import Faults
from pykbroker.workbench.admin.groups import describe_groups
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.shaken_waits import RECOVERY_SECONDS, ShakenWaits, settling
from pykbroker.workbench.shake.loss_check.rejection import LossCheck
from pykbroker.workbench.shake.observation import damage as checks
from pykbroker.workbench.shake.observation.baseline import Baseline, Stay
from pykbroker.workbench.shake.observation.clean_run import damage_in_clean_run
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.observation.early_commits import early_commits
from pykbroker.workbench.shake.observation.facts import reportable
from pykbroker.workbench.shake.observation.inspection import LastRead, gather_evidence
from pykbroker.workbench.shake.observation.recorder import Declaration, Recorder
from pykbroker.workbench.shake.observation.settling import absent_groups, wait_for_clients
from pykbroker.workbench.shake.runs.operations import (
    ShakenRun,
    examine,
    inject_mishap,
    let_clients_react,
    use_shaken_waits,
    watch_for_mishaps,
)
from pykbroker.workbench.shake.runs.service import recorder_of, service_of
from pykbroker.workbench.shake.runs.table import Fact

# A test's own deadline gives a better message. The usual one is 10 s, and the kit's waits add RECOVERY_SECONDS.
IDLE_SECONDS = 11.0 + RECOVERY_SECONDS


@operation(public=False)
async def prepare_shaken_run(cluster: Cluster, mishap: str | None, baseline: Baseline | None = None) -> float:
    """Injects the mishap and lengthens the kit's waits. Returns the longest delay that the mishap causes, in seconds.

    A run without a mishap is recorded and has the longer waits too, so that the two differ only in the mishap.
    """
    cluster.part(ShakenRun).baseline = baseline
    cluster.part(Declaration).inferred = baseline.service if baseline else None
    if mishap is None:
        await watch_for_mishaps(cluster)
    delay = 0.0 if mishap is None else (await inject_mishap(cluster, mishap)).seconds
    if isinstance(cluster.part(ShakenRun).mishap, LossCheck):
        cluster.part(ShakenWaits).settle = _finish_loss_check
    else:
        await use_shaken_waits(cluster, delay)
    return delay


async def _finish_loss_check(cluster: Cluster) -> None:
    """Keeps a test from stopping the service before it has reacted to a rejection."""
    await let_clients_react(cluster, is_at_result=False)
    cluster.part(ShakenWaits).raise_if_ended()


@operation(public=False)
async def why_to_end(cluster: Cluster) -> str | None:
    """Returns a reason if the loss check is over, and the test has not ended by itself."""
    waits = cluster.part(ShakenWaits)
    return waits.ending if MACHINE.monotonic() > waits.interrupt_at else None


class CheckStage(StrEnum):
    """The progress of a kit's loss check. A kit that is OVER has a final result, but its test keeps waiting."""

    NOT_BEGUN = auto()
    RUNNING = auto()
    AWAITS_CLOSE = auto()  # The service may still commit when the test closes it.
    OVER = auto()


async def loss_check_stage(cluster: Cluster) -> CheckStage:
    mishap, clean = cluster.part(ShakenRun).mishap, cluster.part(ShakenRun).baseline
    if not isinstance(mishap, LossCheck) or mishap.what is None:
        return CheckStage.NOT_BEGUN
    if not await why_to_end(cluster):
        return CheckStage.RUNNING
    return (
        CheckStage.AWAITS_CLOSE
        if mishap.may_commit_at_close and clean and clean.may_commit_only_at_close
        else CheckStage.OVER
    )


@operation(public=False)
async def settle_after_test(cluster: Cluster) -> None:
    """Lets the clients react when a test has reported its result, because they may be closed before the kit ends."""
    recorder = recorder_of(cluster)
    if recorder.has_connections:
        with settling():
            await let_clients_react(cluster, is_at_result=True)
    recorder.history.absent_at_results.update(await absent_groups(recorder))


@operation(public=False)
async def settle_clients(cluster: Cluster) -> None:
    """Waits until the clients have settled, so that late damage shows. The wait is bounded."""
    shaken = cluster.part(ShakenRun)
    with settling():
        await wait_for_clients(recorder_of(cluster), shaken.mishap, shaken.baseline)
    shaken.settled_at = MACHINE.monotonic()


@operation(public=False)
async def take_baseline(cluster: Cluster) -> Baseline:
    """Returns what this clean run has stored, for prepare_shaken_run() in the later runs."""
    history = (recorder := recorder_of(cluster)).history
    run = await gather_evidence(recorder, None)
    topics = {topic: run.checksums(topic) for topic in history.topics} if history.is_complete else {}
    finished = list(filter(run.has_committed_all, run.service_groups))
    groups = {
        name: Stay(
            history.absences.get(name),
            name in history.absent_in_waits,
            each.commits_at_close,
            name in finished,
            name in history.absent_at_results,
        )
        for name, each in history.attendance.items()
    }
    return Baseline(topics, groups if recorder.ended_at else {}, run.outputs, service_of(cluster), run.redelivered)


@operation(public=False)
async def find_damage(cluster: Cluster) -> list[Damage]:
    """Returns what went wrong in this run, whatever the test asserts, except what is allowed or in doubt."""
    shaken, recorder = cluster.part(ShakenRun), recorder_of(cluster)
    if (mishap := shaken.mishap) is None:
        if recorder.own_disturbance():
            return []  # The test expects whatever its own faults cause.
    elif mishap.what is None or isinstance(mishap, LossCheck):
        return []
    if (run := await gather_evidence(recorder, shaken.baseline)).gap:
        return [Damage(checks.NOT_CHECKED, run.gap, "Only the test's own assertions were checked.")]
    if mishap is None:
        return damage_in_clean_run(run)
    damage, facts = examine(mishap, run)
    damage += [] if Fact.LOST in facts else early_commits(run)
    return reportable(run.history.declared, damage, facts)


@operation(public=False)
async def why_stuck(cluster: Cluster) -> str | None:
    """Returns why the run can make no more progress, or None. It does not wait."""
    recorder, mishap = recorder_of(cluster), cluster.part(ShakenRun).mishap
    over_at = mishap.reached_at + mishap.seconds if mishap and mishap.what else 0.0
    seconds = MACHINE.monotonic() - max(over_at, recorder.active_at)
    may_return = mishap and mishap.evicted_groups and MACHINE.monotonic() < mishap.reached_at + checks.RETURN_SECONDS
    if seconds < IDLE_SECONDS or may_return:
        return None
    idle = f"nothing was written, delivered or committed for {words.duration(seconds)}"
    if not recorder.has_connections:
        return f"no client is connected, and {idle}"
    # A group waits for a member that has vanished until the member's session times out.
    groups = await describe_groups(cluster)
    if any(groups[name].state not in ("Stable", "Empty") for name in recorder.history.attendance if name in groups):
        return None
    absent = await absent_groups(recorder)
    return f"group {words.names(absent)} has no consumer, and {idle}" if absent else idle


@operation(public=False)
async def end_shaken_run(cluster: Cluster) -> None:
    """Lifts the mishap, forgets the history and restores the waits, so that the broker can be shaken again."""
    if (mishap := cluster.part(ShakenRun).mishap) is not None:
        await cluster.part(Faults).get(mishap.id).lift()
    if Recorder in cluster.parts:
        recorder_of(cluster).stop()
    for part in (Recorder, LastRead, ShakenRun, ShakenWaits):
        cluster.parts.pop(part, None)
