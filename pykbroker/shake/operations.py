"""The operations that inject and report mishaps. They were released as public, and so stay public."""

from typing import NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.faults.effect import Effects
from pykbroker.admin.faults.match import Match
from pykbroker.admin.faults.registry import Fault
from pykbroker.admin.groups import describe_group
from pykbroker.admin.operation import operation
from pykbroker.admin.records.read import TopicReader
from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.admin.topics import describe_topics
from pykbroker.ids import TopicPartition
from pykbroker.shake.mishaps.mishap import Mishap
from pykbroker.shake.mishaps.text import kind_of, parse
from pykbroker.shake.observation.baseline import Baseline
from pykbroker.shake.observation.findings import Findings, Stored, findings
from pykbroker.shake.observation.recorder import Recorder
from pykbroker.shake.observation.settling import wait_for_quiet, wait_for_reaction
from pykbroker.shake.plan import kit_of


class MishapState(NamedTuple):
    """`seconds` is the longest delay that the mishap causes. `what` says what happened, or why nothing did.

    `why` says why Kafka may do that. `records` says what happened to the records. `is_name_unused`: the text names a
    topic, group or transactional id that this run has not used. `is_only_late`: the mishap only delayed records, and
    the test used none of the kit's waits, so its own timeout explains a failure. `is_batch_cut`: a client's batch was
    delivered in parts, as if its records had been sent separately. Kafka itself never does that. `excuse` says why a
    failure of the test is only a warning. `has_reacted_correctly`: the test may fail, but the program did what it should.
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


class ShakenRun:
    def __init__(self, _: Cluster) -> None:
        self.mishap: Mishap | None = None
        self.baseline: Baseline | None = None


@operation(deprecated=True)
async def watch_for_mishaps(cluster: Cluster) -> None:
    """Starts to record what the clients write, receive and commit. Call it before the clean run of plan_mishaps()."""
    kit_of(cluster).part(Recorder)


@operation(deprecated=True)
async def inject_mishap(cluster: Cluster, text: str) -> MishapState:
    """Injects one mishap, such as "evict-before-commit group=mailer nth=1". Call it before the clients start."""
    spec, kit = parse(text), kit_of(cluster)
    injected, kind = kit.part(ShakenRun), kind_of(spec.name)
    if injected.mishap is not None:
        raise ValueError(f"a broker has one mishap only, and this one has {injected.mishap.spec.text!r}")
    fault = Fault(kit, kind, f"mishap {spec.text}", Match(kind.KEYS), **spec._asdict())
    await fault.inject()
    mishap = kit.part(Effects).installed[fault.id]
    assert isinstance(mishap, Mishap)
    injected.mishap = mishap
    return _state(mishap, Findings([], []))


@operation(deprecated=True)
async def mishap_state(cluster: Cluster) -> MishapState:
    """Returns whether the injected mishap was reached, and what happened to the records."""
    if (mishap := cluster.part(ShakenRun).mishap) is None:
        raise ValueError("there is no mishap: call inject_mishap() first")
    return _state(mishap, await _findings(mishap) if mishap.what else Findings([], []))


def _state(mishap: Mishap, found: Findings) -> MishapState:
    is_reached = mishap.what is not None
    what = mishap.what or f"The mishap was not reached, because {mishap.missed}."
    is_name_unused = not is_reached and mishap.is_name_unused
    remedy, is_only_late = mishap.remedy, False
    if mishap.seconds and not mishap.kit.part(ShakenWaits).is_used:
        remedy += " If the test sleeps or has a timeout of its own, allow for the delay or use the kit's waits."
        is_only_late = is_reached and mishap.has_only_delayed(found.damage)
    records = [*(mishap.findings() if is_reached else ()), *found.damage, *found.unfinished]
    state = MishapState(mishap.spec.text, is_reached, mishap.seconds, what, mishap.why, remedy, records, is_name_unused)
    return state._replace(is_only_late=is_only_late, is_batch_cut=mishap.is_batch_cut)


async def _findings(mishap: Mishap) -> Findings:
    kit, history = mishap.kit, mishap.history
    if not history.is_complete:
        return Findings(
            ["The broker could not follow the records, because there were too many or some were deleted."], []
        )
    stored, offsets = {}, {}
    for name, topic in (await describe_topics(kit, list(history.topics))).items():
        # All records are read first, so that a transaction that commits meanwhile is not taken for an aborted one.
        readers = TopicReader(kit, name, committed=False), TopicReader(kit, name)
        for reader in readers:
            await reader.catch_up()
        if not any(reader.unread for reader in readers):
            every, committed = [await reader.merged() for reader in readers]
            visible = {(record.partition, record.offset) for record in committed}
            hidden = [record for record in every if (record.partition, record.offset) not in visible]
            stored[name] = Stored(len(topic.partitions), committed, hidden)
    for name in list(history.groups):
        if group := await describe_group(kit, name, share_offsets=False):
            offsets[name] = {
                TopicPartition(topic, number): offset
                for topic, rows in group.offsets.items()
                for number, offset in rows.items()
            }
    return findings(history, stored, offsets)


@operation(deprecated=True)
async def settle_after_mishap(cluster: Cluster) -> None:
    """Waits until the clients have reacted to the mishap, so that its damage shows. The wait is bounded."""
    # The mishap may be about to happen, for example at the commit that follows the last write. A run without a mishap
    # waits too, so that a failure that the wait alone causes is not blamed on a mishap.
    await wait_for_quiet(cluster)
    if (mishap := cluster.part(ShakenRun).mishap) is not None and mishap.what is not None:
        await wait_for_reaction(mishap)


@operation(deprecated=True)
async def use_shaken_waits(cluster: Cluster, seconds: float = 0.0) -> None:
    """Makes all later waits allow for a mishap that delays the clients by `seconds`.

    Each timeout grows by `seconds` plus 5 s, and a wait for records returns only after the clients have settled.
    """
    waits = cluster.part(ShakenWaits)
    waits.delay, waits.settle = seconds, settle_after_mishap
