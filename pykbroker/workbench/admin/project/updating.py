"""Removes the differences between a running cluster and its project that have no obstacle."""

from collections.abc import Sequence

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.project import loading, schemas, types
from pykbroker.workbench.admin.project.applying import declare_subjects
from pykbroker.workbench.admin.project.comparing import compare
from pykbroker.workbench.admin.project.state import StartState, Warn
from pykbroker.workbench.admin.project.topics import create_missing
from pykbroker.workbench.admin.topics import add_partitions, alter_configs
from pykbroker.workbench.project.difference import Difference, Kind
from pykbroker.workbench.project.model import Project


async def update(cluster: Cluster, project: Project, state: StartState, warn: Warn) -> list[Difference]:
    """Returns the differences that remain. Raises ConfigError, KafkaError, BrokerUnavailable, TimeoutError."""
    plan = await compare(cluster, project, state)
    for level in _planned(plan, Kind.COMPATIBILITY):
        await schemas.declare_level(cluster, level.declared)
    if state.schemas and _planned(plan, Kind.SCHEMA):
        left = {(each.name, each.key) for each in plan if each.kind is Kind.SCHEMA and each.obstacle}
        entries = [entry for entry in state.schemas.entries if (entry.subject, str(entry.path)) not in left]
        await schemas.register(cluster, state.schemas._replace(entries=entries), warn)
    if new := {each.name: state.topics[each.name] for each in _planned(plan, Kind.TOPIC)}:
        await create_missing(cluster, new, warn)
    for each in _planned(plan, Kind.PARTITIONS):
        await add_partitions(cluster, each.name, int(each.declared or 0))
    configs: dict[str, dict[str, str | None]] = {}
    for each in _planned(plan, Kind.CONFIG):
        configs.setdefault(each.name, {})[each.key or ""] = each.declared
    for name, changes in configs.items():
        await alter_configs(cluster, name, changes)
    await types.declare(cluster, state, warn)
    if state.schemas:
        declare_subjects(cluster, state.schemas)
    if files := {each.name: state.files[each.name] for each in _planned(plan, Kind.RECORDS)}:
        await loading.load_once(cluster, files, warn)
    return await compare(cluster, project, state)


def _planned(plan: Sequence[Difference], kind: Kind) -> list[Difference]:
    return [each for each in plan if each.kind is kind and each.obstacle is None]
