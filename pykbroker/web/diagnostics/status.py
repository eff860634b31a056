"""How a group, topic or client is, from the reports of all brokers. Without I/O."""

from collections.abc import Iterator
from typing import Any

from pykbroker.supervisor.merging import Told
from pykbroker.text import words
from pykbroker.text.near_names import closest
from pykbroker.web.diagnostics.report import Report

_Offsets = dict[tuple[str, int], tuple[int, int]]


def _first(key: str, reports: list[Report]) -> Any:
    return next((one[key] for one in reports if one.get(key) is not None), None)


def _all(key: str, reports: list[Report]) -> list[Any]:
    return [row for one in reports for row in one.get(key, ())]


def _read_by_group(reports: list[Report]) -> set[str]:
    group = _first("group", reports)
    return set() if group is None else {row[0] for row in group["assigned"] or group["committed"]}


def topics_of(name: str, reports: list[Report]) -> tuple[str, ...]:
    """The topics whose offsets status() needs; other brokers than the coordinator may lead them."""
    return tuple(_read_by_group(reports) | ({name} if _first("topic", reports) else set()))


def similar_names(name: str | None, reports: list[Report]) -> list[str]:
    """Returns the groups, topics and clients that an unknown name may mean, the closest first."""
    return [] if not name or any(_things(reports)) else closest(name, _all("similar", reports))


def status(name: str, reports: list[Report], events: list[Told], *, all_serve: bool) -> tuple[list[Told], list[str]]:
    """Those of `events` that concern the name, and a sentence for each thing that has the name."""
    groups = set(_all("member_of", reports))
    own = [
        one
        for one in events
        if name in (one["group"], one["topic"], one["client"]) or (one["client"] is None and one["group"] in groups)
    ]
    is_well = not own and all_serve
    return own, [
        f"{kind} {words.name(name)}{' is well' if is_well and works else ''}: {', '.join(figures)}."
        for kind, works, figures in _things(reports)
    ]


def _things(reports: list[Report]) -> Iterator[tuple[str, bool, list[str]]]:
    offsets = {(topic, number): (start, end) for topic, number, start, end in _all("offsets", reports)}
    if (group := _first("group", reports)) is not None:
        yield "Group", group["is_stable"], list(_of_group(group, offsets))
    if (topic := _first("topic", reports)) is not None:
        spans = [end - start for (name, _), (start, end) in offsets.items() if name == topic["name"]]
        leaderless, readers = topic["partitions"] - len(spans), _all("readers", reports)
        figures = [
            words.count(topic["partitions"], "partition"),
            f"{leaderless:,} without a leader" if leaderless else words.count(sum(spans), "offset"),
            f"read by {words.names(readers)}" if readers else "no group reads it now",
        ]
        yield "Topic", not leaderless, figures
    connections, groups = sum(one.get("connections", 0) for one in reports), _all("member_of", reports)
    if connections or groups:
        membership = f"member of {words.names(groups)}" if groups else "in no group"
        yield "Client", connections > 0, [words.count(connections, "connection"), membership]


def _of_group(group: dict[str, Any], offsets: _Offsets) -> Iterator[str]:
    committed = {(topic, number): offset for topic, number, offset in group["committed"]}
    read = {(topic, number) for topic, number in group["assigned"]} or set(committed)
    yield words.count(group["members"], "member")
    if group["members"] and not group["is_stable"]:
        yield "rebalancing"
    if read:
        yield f"{words.count(len(read), 'partition')} of {words.names(topic for topic, _ in read)}"
    if known := read & committed.keys() & offsets.keys():
        behind = sum(max(0, offsets[tp][1] - max(offsets[tp][0], committed[tp])) for tp in known)
        is_whole = all(tp in offsets and offsets[tp][0] == offsets[tp][1] for tp in read - known)
        yield f"{behind:,} behind" + ("" if is_whole else f" on {len(known):,} of them")
    elif not read & committed.keys():
        yield "no committed offsets"
