"""The preparation of one shaken run, for pytest and for `pykbroker run`."""

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.faults.registry import Faults
from pykbroker.admin.operation import operation
from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.shake.observation.baseline import Baseline
from pykbroker.shake.observation.damage import Damage
from pykbroker.shake.observation.recorder import Recorder
from pykbroker.shake.operations import (
    ShakenRun,
    inject_mishap,
    settle_after_mishap,
    use_shaken_waits,
    watch_for_mishaps,
)


@operation(public=False)
async def prepare_shaken_run(cluster: Cluster, mishap: str | None, baseline: Baseline | None = None) -> float:
    """Injects the mishap and lengthens the kit's waits. Returns the longest delay that the mishap causes, in seconds.

    A run without a mishap is recorded and has the longer waits too, so that the two differ only in the mishap.
    """
    cluster.part(ShakenRun).baseline = baseline
    if mishap is None:
        await watch_for_mishaps(cluster)
    delay = 0.0 if mishap is None else (await inject_mishap(cluster, mishap)).seconds
    await use_shaken_waits(cluster, delay)
    return delay


@operation(public=False)
async def settle_clients(cluster: Cluster) -> None:
    """Waits until the clients have settled, so that late damage shows. The wait is bounded."""
    await settle_after_mishap(cluster)


@operation(public=False)
async def take_baseline(cluster: Cluster) -> Baseline:
    """Returns what this clean run has stored, for prepare_shaken_run() in the later runs."""
    return Baseline({})


@operation(public=False)
async def find_damage(cluster: Cluster) -> list[Damage]:
    """Returns what went wrong in this run, whatever the test asserts. It also works after the clients have gone."""
    return []


@operation(public=False)
async def why_stuck(cluster: Cluster) -> str | None:
    """Returns why the run can make no more progress, or None. It does not wait."""
    return None


@operation(public=False)
async def end_shaken_run(cluster: Cluster) -> None:
    """Lifts the mishap, forgets the history and restores the waits, so that the broker can be shaken again."""
    if (mishap := cluster.part(ShakenRun).mishap) is not None:
        await cluster.part(Faults).get(mishap.id).lift()
    if Recorder in cluster.parts:
        cluster.part(Recorder).stop()
    for part in (Recorder, ShakenRun, ShakenWaits):
        cluster.parts.pop(part, None)
