"""The operations that plan, inject and report mishaps. They were released as public, and so stay public."""

from typing import Any, NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.faults.effect import Effects
from pykbroker.admin.faults.match import Match
from pykbroker.admin.faults.registry import Fault, Faults
from pykbroker.admin.groups import describe_group
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.operation import operation
from pykbroker.admin.records.read import TopicReader
from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.admin.topics import describe_topics
from pykbroker.ids import TopicPartition
from pykbroker.shake.mishaps import NAMES
from pykbroker.shake.mishaps.mishap import Mishap
from pykbroker.shake.mishaps.spec import NAME_OPTIONS, Spec, address_of
from pykbroker.shake.mishaps.text import check_names, kind_of, parse
from pykbroker.shake.observation.findings import Findings, Stored, findings
from pykbroker.shake.observation.recorder import Recorder
from pykbroker.shake.observation.settling import wait_for_quiet, wait_for_reaction


class MishapPlan(NamedTuple):
    """`mishaps` are the texts to try, in order. `numbered` has the same ones with positions in place of all names.

    `not_shaken` says why no mishap can be tried. `left_out` says why single ones are missing.
    """

    mishaps: list[str]
    not_shaken: str | None
    numbered: list[str]
    left_out: list[str]


class MishapState(NamedTuple):
    """`seconds` is the longest delay that the mishap causes. `what` says what happened, or why nothing did.

    `why` says why Kafka may do that. `records` says what happened to the records. `is_name_unused`: the text names a
    topic, group or transactional id that this run has not used. `is_only_late`: the mishap only delayed records, and
    the test used none of the kit's waits, so its own timeout explains a failure. `is_batch_cut`: a client's batch was
    delivered in parts, as if its records had been sent separately. Kafka itself never does that.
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


class _Injected:
    def __init__(self, _: Cluster) -> None:
        self.mishap: Mishap | None = None


def _kit(cluster: Cluster) -> LocalCluster:
    if not isinstance(cluster, LocalCluster):
        raise ValueError("mishaps need all brokers in one process: use `pykbroker run` or KafkaBroker")
    return cluster


@operation(deprecated=True)
async def watch_for_mishaps(cluster: Cluster) -> None:
    """Starts to record what the clients write, receive and commit. Call it before the clean run of plan_mishaps()."""
    _kit(cluster).part(Recorder)


@operation(deprecated=True)
async def plan_mishaps(cluster: Cluster, leave_out: list[str] | None = None) -> MishapPlan:
    """Returns the mishaps that Kafka may cause at the requests since watch_for_mishaps(), except the named ones."""
    check_names(leave_out or ())
    kit = _kit(cluster)
    if Recorder not in kit.parts:
        raise ValueError("no run was recorded: call watch_for_mishaps() before the clients start")
    plan, history = MishapPlan([], _obstacle(kit), [], []), kit.part(Recorder).history
    if plan.not_shaken:
        return plan
    has_any = False
    for name in NAMES:
        kind = kind_of(name)
        for options in kind.plan(history):
            has_any = True
            if name in (leave_out or ()):
                continue
            if kind.CHANGES_OFFSETS and options["topic"] in history.offsets_read:
                reason = f"it changes the offsets of {options['topic']}, which the test reads with committed()"
                plan.left_out.append(f"{name} was left out, because {reason}")
                continue
            for texts, by_position in ((plan.mishaps, False), (plan.numbered, True)):
                addresses: dict[str, Any] = {
                    option: address_of(options[option], kind.used_names(history, option), by_position=by_position)
                    for option in options.keys() & NAME_OPTIONS
                }
                texts.append(Spec(name, **options | addresses).text)
    if plan.mishaps:
        return plan
    return plan._replace(not_shaken="all its mishaps are left out" if has_any else "no mishap applies to its requests")


def _obstacle(kit: LocalCluster) -> str | None:
    """A test that makes its own faults usually asserts on requests or times, which a mishap would change."""
    if kit.part(Faults).all:
        return "it injects faults"
    if kit.part(Recorder).has_changed_brokers:
        return "it stops or starts a broker"
    if kit.clock.advanced_seconds:
        return "it advances the clock"
    return None if kit.part(Recorder).history.has_client else "it uses no client"


@operation(deprecated=True)
async def inject_mishap(cluster: Cluster, text: str) -> MishapState:
    """Injects one mishap, such as "evict-before-commit group=mailer nth=1". Call it before the clients start."""
    spec, kit = parse(text), _kit(cluster)
    injected, kind = kit.part(_Injected), kind_of(spec.name)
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
    if (mishap := cluster.part(_Injected).mishap) is None:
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
    if (mishap := cluster.part(_Injected).mishap) is not None and mishap.what is not None:
        await wait_for_reaction(mishap)


@operation(deprecated=True)
async def use_shaken_waits(cluster: Cluster, seconds: float = 0.0) -> None:
    """Makes all later waits allow for a mishap that delays the clients by `seconds`.

    Each timeout grows by `seconds` plus 5 s, and a wait for records returns only after the clients have settled.
    """
    waits = cluster.part(ShakenWaits)
    waits.delay, waits.settle = seconds, settle_after_mishap
