"""The preview of deleting groups, and the check that it still applies."""

from typing import NamedTuple

from pykbroker.broker.pending import in_turns
from pykbroker.text import words
from pykbroker.text.globs import select
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.recent_clients import assigned_by_group
from pykbroker.workbench.state.groups import find_group
from pykbroker.workbench.state.model import Group
from pykbroker.workbench.state.previews import outdated_offsets
from pykbroker.workbench.state.shift import overwrite_problem
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.sampling import Flow


class GroupBasis(NamedTuple):
    """The facts behind the preview of deleting a group. `group` lacks its members.

    A group has no id. If it is created again with the same offsets, only the time of its `last_commit` shows that.
    """

    group: Group
    last_commit: int


class MatchingGroup(NamedTuple):
    """The preview of deleting a group. It can be deleted only if it has no `members`, and no other `obstacle`."""

    name: str
    members: int
    obstacle: str | None
    basis: GroupBasis


@endpoint("GET", "/api/groups/matching")
async def matching_groups(cluster: Cluster, glob: str, kind: str = "") -> list[MatchingGroup]:
    """Lists the groups whose whole name matches `glob`, such as `test-*,tmp-*`.

    `kind` is classic, consumer, share or streams.
    """
    groups = await _groups(cluster)
    names = select(glob, (name for name, group in groups.items() if kind in ("", group.type))).names
    return await _previews(cluster, [groups[name] for name in names])


@endpoint("GET", "/api/groups/preview")
async def preview_group(cluster: Cluster, name: str) -> MatchingGroup:
    """Returns the preview of deleting one group."""
    if (group := (await _groups(cluster)).get(name)) is None:
        raise LookupError(f"There is no group {name!r}.")
    return (await _previews(cluster, [group]))[0]


@endpoint("POST", "/api/groups/check_preview")
async def check_group_preview(cluster: Cluster, shown: dict[str, GroupBasis]) -> None:
    """Fails if a group is no longer as its preview has shown it. `shown` has the `basis` of each group."""
    groups = await _groups(cluster)
    current = await _bases(cluster, [groups[name] for name in shown if name in groups])
    for name, basis in shown.items():
        if change := _outdated(basis, current.get(name)):
            raise LookupError(f"Nothing was changed, because {change}. Check the new preview, then confirm.")


def _outdated(shown: GroupBasis, now: GroupBasis | None) -> str | None:
    name = words.name(shown.group.name)
    if now is None:
        return f"{name} has been deleted since the preview"
    if change := outdated_offsets(shown.group, now.group, [*shown.group.offsets, *now.group.offsets]):
        return change
    if (now.group.type, now.last_commit) != (shown.group.type, shown.last_commit):
        return f"{name} has been used or created again since the preview"
    return None


async def _groups(cluster: Cluster) -> dict[str, Group]:
    return {name: group.state for name, group in (await cluster.part(Flow).picture(fresh=True)).groups.items()}


async def _previews(cluster: Cluster, groups: list[Group]) -> list[MatchingGroup]:
    bases, assigned = await _bases(cluster, groups), await assigned_by_group(cluster)
    return [
        MatchingGroup(name, len(group.members), overwrite_problem(name, assigned.get(name, ())), bases[name])
        for name, group in zip(bases, groups, strict=True)
    ]


async def _bases(cluster: Cluster, groups: list[Group]) -> dict[str, GroupBasis]:
    by_broker = (await cluster.brokers.call_all(last_commits, [group.name for group in groups])).values()
    return {
        group.name: GroupBasis(group._replace(members=[]), max((own[index] for own in by_broker), default=-1))
        for index, group in enumerate(groups)
    }


@broker_call
async def last_commits(local: LocalBroker, names: list[str]) -> list[int]:
    """Returns the time of each group's last commit, or -1 if this broker has none."""
    views = (find_group(local.broker, name) for name in names)
    return await in_turns(-1 if view is None else view.last_commit for view in views)
