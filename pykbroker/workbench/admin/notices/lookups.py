"""Remembers the calls that would also succeed with a wrong name."""

from typing import Any

from pykbroker.workbench.admin.cluster import Cluster

_MAX_LOOKUPS = 10_000


class Lookups:
    """`calls` has the names in each of the latest distinct calls, by the call's text."""

    def __init__(self, _: Cluster) -> None:
        self.calls: dict[str, dict[str, Any]] = {}


def note_lookup(cluster: Cluster, operation: str, **names: str | int | None) -> None:
    """Remembers a call whose result does not prove that its names exist. The keywords are fields of Match."""
    calls = cluster.part(Lookups).calls
    given = {kind: name for kind, name in names.items() if name is not None}
    calls[f"{operation}({', '.join(f'{kind}={name!r}' for kind, name in given.items())})"] = given
    if len(calls) > _MAX_LOOKUPS:
        del calls[next(iter(calls))]
