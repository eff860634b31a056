"""The endpoints of the view Trace. Closing a search's request ends it. A second request reads its progress."""

import time
from typing import NamedTuple

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.records.trace import Progress, find_trace
from pykbroker.workbench.serde.position import OffsetChanges, parse
from pykbroker.workbench.state.trace import Trace, gaps_of, omission_of
from pykbroker.workbench.web.api.endpoint import endpoint

_RUNNING: dict[str, Progress] = {}  # by the random token that the page gives each search


class ShownTrace(NamedTuple):
    """`gaps` has a sentence for each reason why the trace may be incomplete. `omission` is about partial hits."""

    trace: Trace
    gaps: list[str]
    omission: str | None


@endpoint("POST", "/api/records/trace")
async def trace_id(
    cluster: Cluster,
    token: str,
    id: str,  # noqa: A002
    names: list[str] | None = None,
    topics: str = "*",
    start: str | None = None,
    exact: bool = False,
    utc_offset: int = 0,
    utc_offset_changes: OffsetChanges = (),
) -> ShownTrace:
    """Works like the operation trace, but also returns an incomplete trace. `start` is in the browser's time zone."""
    if start and (position := parse(start, time.time(), utc_offset, utc_offset_changes)).kind == "time":
        start = f"@{position.number:018}"
    try:
        trace = await find_trace(cluster, id, names, topics, start, exact, lambda done: _RUNNING.update({token: done}))
    finally:
        _RUNNING.pop(token, None)
    return ShownTrace(trace, gaps_of(trace), omission_of(trace))


@endpoint("GET", "/api/records/trace_progress")
async def trace_progress(_: Cluster, token: str) -> Progress | None:
    """Returns null before the search's first step, and after its end."""
    return _RUNNING.get(token)
