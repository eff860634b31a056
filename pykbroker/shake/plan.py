"""Plans the mishaps to try, from the history of a clean run."""

from typing import Any, NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.faults.registry import Faults
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.operation import operation
from pykbroker.shake.mishaps import NAMES
from pykbroker.shake.mishaps.spec import NAME_OPTIONS, Spec, address_of
from pykbroker.shake.mishaps.text import check_selection, kind_of
from pykbroker.shake.observation.recorder import Recorder


class MishapPlan(NamedTuple):
    """`mishaps` are the texts to try, in order. `numbered` has the same ones with positions in place of all names.

    `not_shaken` says why no mishap can be tried. `left_out` says why single ones are missing.
    """

    mishaps: list[str]
    not_shaken: str | None
    numbered: list[str]
    left_out: list[str]


def kit_of(cluster: Cluster) -> LocalCluster:
    """Raises ValueError unless all brokers run in this process."""
    if not isinstance(cluster, LocalCluster):
        raise ValueError("mishaps need all brokers in one process: use `pykbroker run` or KafkaBroker")
    return cluster


@operation(deprecated=True)
async def plan_mishaps(
    cluster: Cluster, leave_out: list[str] | None = None, also: list[str] | None = None
) -> MishapPlan:
    """Returns the mishaps that Kafka may cause at the requests since watch_for_mishaps(), except the named ones."""
    check_selection(leave_out, also)
    kit = kit_of(cluster)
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
