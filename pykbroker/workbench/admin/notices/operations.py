"""The operation that lists the calls which have checked nothing."""

from collections.abc import Iterator
from itertools import islice

from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.registry import Faults
from pykbroker.workbench.admin.notices.call_warnings import CallWarnings
from pykbroker.workbench.admin.notices.known import KnownNames, known_names
from pykbroker.workbench.admin.notices.lookups import Lookups
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.shaken_waits import mishap_delay

_MAX_NOTICES = 50


@operation
async def notices(cluster: Cluster) -> list[str]:
    """Returns a line for each call with a name that has never existed, and for each fault that never fired.

    It also has the warnings of load() and copy() that a key may be split or a record misread, and those of sql().
    It covers the time since the start, also before clear(). The test kits print these lines when they end.
    """
    # A mishap can keep a correct name from appearing, and the clean run has already reported the wrong ones.
    has_candidates = cluster.part(Lookups).calls or cluster.part(Faults).all or cluster.part(CallWarnings).lines
    if mishap_delay(cluster) is not None or not has_candidates:
        return []
    lines = _describe(cluster, await known_names(cluster))
    shown = list(dict.fromkeys(map(one_line, islice(lines, _MAX_NOTICES))))
    return [*shown, "Further notices are left out."] if any(lines) else shown


def labelled(lines: list[str], test: str | None) -> list[str]:
    """Returns the notices as the front ends print them."""
    return [one_line(f"pykbroker notice: {f'{test}: ' if test else ''}{line}") for line in lines]


def _describe(cluster: Cluster, known: KnownNames) -> Iterator[str]:
    yield from cluster.part(CallWarnings).lines
    for call, names in cluster.part(Lookups).calls.items():
        if causes := " ".join(known.explain_unknown(names)):
            yield f"{call} matched nothing. {causes}"
    for fault in cluster.part(Faults).all:
        # `skip` and `probability` let matching requests pass on purpose.
        if fault.UNFIRED_CAUSE and not (fault.state.fired or fault.counters.get("matched")):
            causes = " ".join(known.explain_unknown(fault.spec.match._asdict()))
            if causes or not fault.is_inspected:
                yield f"{fault.spec.description} never fired. {causes or fault.UNFIRED_CAUSE}"
