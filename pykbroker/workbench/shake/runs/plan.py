"""Plans the mishaps to try, from the history of a clean run."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from pykbroker.text.words import listed
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.project.service import NAME_KEYS, Service, matches
from pykbroker.workbench.shake.mishaps import NAMES, is_on_by_default
from pykbroker.workbench.shake.mishaps.spec import NAME_OPTIONS, Spec
from pykbroker.workbench.shake.mishaps.text import check_selection, kind_of, parse_exception
from pykbroker.workbench.shake.mishaps.writes import WriteMishap
from pykbroker.workbench.shake.observation.evidence import Evidence
from pykbroker.workbench.shake.observation.history import History, note_use
from pykbroker.workbench.shake.runs.inference import Feeder, feeder_of
from pykbroker.workbench.shake.runs.service import recorder_of, service_of

NO_CLIENT = "it uses no client"
ALL_LEFT_OUT = "all its mishaps are left out"
DECLARE_WRITES = "If the service makes them, declare them in `writes` of [service]"
_ALSO = "--kafka-shake-also {0} (run: --shake-also {0})"


class MishapPlan(NamedTuple):
    """`mishaps` are the texts to try, in order. `numbered` has the same ones with positions in place of all names.

    `not_shaken` says why no mishap can be tried. `left_out` says why single ones are missing.
    `accepts_redelivery`: the test leaves out evict-before-commit, and so accepts the duplicates of evict-after-commit.
    `doubts` has the entries of `mishaps` that may hit the test's own producer. `service` is declared or inferred.
    `used_names` are its names and globs that the run has used, such as "groups=billing-*".
    """

    mishaps: list[str]
    not_shaken: str | None
    numbered: list[str]
    left_out: list[str]
    accepts_redelivery: bool = False
    doubts: dict[str, Feeder] | None = None
    service: Service | None = None
    used_names: Sequence[str] = ()


@operation(public=False)
async def plan_mishaps(
    cluster: Cluster, leave_out: list[str] | None = None, also: list[str] | None = None, only: list[str] | None = None
) -> MishapPlan:
    """Returns the mishaps that Kafka may cause at the requests since watch_for_mishaps().

    An entry of `leave_out` is a name, optionally with `topic=` or `group=`. `also` names mishaps that are off by
    default, or that `left_out` would list. "all" adds those that are off by default. `only` leaves out all other
    mishaps than its entries, which are like those of `leave_out`.
    """
    check_selection(leave_out, also, only)
    recorder = recorder_of(cluster)
    kit, history, service = recorder.kit, recorder.history, service_of(cluster)
    # A test that makes its own faults usually asserts on requests or times, which a mishap would change.
    not_shaken = recorder.own_disturbance() or (None if history.has_client else NO_CLIENT)
    plan = MishapPlan([], not_shaken, [], [], service=service, used_names=used_names(service, history))
    if plan.not_shaken:
        return plan
    exceptions, also, has_any = [parse_exception(entry) for entry in leave_out or ()], also or [], False
    chosen = [parse_exception(entry) for entry in only or ()]
    objections: dict[str, list[str]] = {}
    obstacles: dict[str, list[str]] = {}
    doubts: dict[str, Feeder] = {}
    for name in NAMES:
        is_on = name in also or "all" in also or is_on_by_default(name, is_declared=not service.is_inferred)
        if not (any(each.name == name for each in chosen) if chosen else is_on):
            continue
        kind = kind_of(name)
        for options, reason in kind.unplannable(history):
            spec = Spec(name, **options)
            if not _covers(exceptions, spec) and (not chosen or _covers(chosen, spec)):
                note_use(obstacles.setdefault(reason, []), name)
        for options in kind.plan(history):
            spec = Spec(name, **options)
            named, numbered = (kind.planned_spec(kit, spec, by_position=each) for each in (False, True))
            if named is None or numbered is None or (chosen and not _covers(chosen, spec, numbered)):
                continue
            has_any = True
            if _covers(exceptions, spec, numbered):
                continue
            if obstacle := kind.obstacle(history, spec):
                note_use(obstacles.setdefault(obstacle, []), name)
                continue
            if name not in also and (objection := kind.objection(kit, spec)):
                note_use(objections.setdefault(objection, []), name)
                continue
            plan.mishaps.append(named.text)
            plan.numbered.append(numbered.text)
            if issubclass(kind, WriteMishap) and (feeder := feeder_of(history, options["topic"])):
                doubts[named.text] = Feeder(feeder.topic, is_likely=False) if name in also else feeder
    impossible = [_left_out(names, reason) for reason, names in obstacles.items()]
    if topics := listed(undeclared_topics(history)):
        impossible.append(f"the writes to {topics} were not shaken. {DECLARE_WRITES}")
    plan = plan._replace(left_out=left_out_lines(objections) + impossible, doubts=doubts)
    if plan.mishaps:
        return plan._replace(accepts_redelivery=any(each.name == "evict-before-commit" for each in exceptions))
    if history.declared and not plan.used_names:
        return plan._replace(not_shaken="it uses no group or topic of the declared service")
    none_applies = f"no {'selected ' if chosen else ''}mishap applies to its requests"
    return plan._replace(not_shaken=ALL_LEFT_OUT if has_any else none_applies)


def left_out_lines(names_by_objection: Mapping[str, Sequence[str]]) -> list[str]:
    return [
        f"{_left_out(names, objection)}. To include "
        + (f"one, add {_ALSO.format('NAME')}" if names[1:] else f"it, add {_ALSO.format(names[0])}")
        for objection, names in names_by_objection.items()
    ]


def _left_out(names: Sequence[str], reason: str) -> str:
    return f"{listed(names)} {'were' if names[1:] else 'was'} left out, because {reason}"


def undeclared_topics(history: History) -> list[str]:
    """Returns the topics that may be missing from `writes`."""
    run = Evidence(history, {})
    producers = {each for topic in run.roles.outputs for each in history.producers(topic)}
    others = (topic for topic in run.reactions if history.declared and topic not in run.roles.outputs)
    return [topic for topic in others if topic not in run.inputs or producers & history.producers(topic)]


def used_names(service: Service, history: History) -> list[str]:
    groups = {*history.attendance, *history.topics_by_group}.union(*(each.groups for each in history.deliveries))
    return [
        f"{key}={pattern}"
        for key in NAME_KEYS
        for pattern in getattr(service, key)
        if any(matches(name, [pattern]) for name in (groups if key == "groups" else history.written))
    ]


def _covers(entries: Sequence[Spec], *specs: Spec) -> bool:
    pairs = ((entry, spec) for entry in entries for spec in specs if entry.name == spec.name)
    return any(all(getattr(entry, key) in (None, getattr(spec, key)) for key in NAME_OPTIONS) for entry, spec in pairs)


def why_not_shaken(plans: Sequence[MishapPlan]) -> str:
    reasons = dict.fromkeys(plan.not_shaken or "no mishap applies to its requests" for plan in plans)
    default = NO_CLIENT if plans else "it started no broker"
    return " and ".join(reason for reason in reasons if reason != NO_CLIENT) or default
