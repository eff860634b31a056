"""The notes of `pykbroker why` on injected faults, and on groups and replicas that lag. Each may be harmless.

A group gets a note if it has unread records and no members, as with assign(), or if the page shows it in red. Trends
are known only if the page was open in the last 15 minutes.
"""

from pykbroker.broker.pending import in_turns
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.registry import Faults
from pykbroker.workbench.admin.groups import describe_groups
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.report import shortened
from pykbroker.workbench.admin.topics import describe_topics
from pykbroker.workbench.diagnostics import replication
from pykbroker.workbench.state.lag import Lag
from pykbroker.workbench.state.model import Group
from pykbroker.workbench.web.api.flow.group import PROBLEMS, Health
from pykbroker.workbench.web.api.flow.sampling import Flow


def fault_notes(cluster: Cluster) -> list[str]:
    """Lists all active faults, because a fault on one name also affects the clients and groups that use it."""
    active = [fault.state for fault in cluster.part(Faults).unlifted() if fault.is_active]
    return shortened(
        [
            f"The injected fault {fault.description} is on, and has fired {words.count(fault.fired, 'time')}. "
            f"To end it, switch it off on the page, or call `lift` with id {fault.id}."
            for fault in active
        ]
    )


@broker_call(timeout=5.0)
async def replica_notes(local: LocalBroker) -> tuple[list[str], str]:
    """Returns notes on the replicas that are out of sync, and a wrong address if the metadata shows one."""
    image, endpoints = local.broker.image, local.broker.why.view().endpoints
    notes, cause = [], replication.shared_address(endpoints)
    for (number, _), partitions in sorted(replication.out_of_sync_replicas(image).items()):
        where = replication.describe_partitions(partitions)
        notes.append(f"Broker {number} is out of sync in {where}, and may still be catching up.")
        cause = cause or replication.loopback_leader(number, partitions, image, endpoints)
    return shortened(notes), cause


async def group_notes(cluster: Cluster, name: str | None) -> list[str]:
    """Lists the groups that the page shows in red, and those with a lag and no members."""
    groups = [
        group
        for group in (await describe_groups(cluster)).values()
        if name in (None, group.name, *group.topics, *(member.client for member in group.members))
    ]
    health = cluster.part(Flow).sampled_health()
    problems = [(group, problem) for group in groups if (problem := _problem(group, health.get(group.name)))]
    readers = [group for group, _ in problems]
    names = sorted({topic for group in readers for topic in group.topics})
    topics = await describe_topics(cluster, names, readers=readers)
    lags = await in_turns(Lag.of(group, topics) for group, _ in problems)
    notes = [
        (health.get(group.name) in PROBLEMS, lag.records or 0, f"Group {words.name(group.name)} {problem}: {lag}.")
        for (group, problem), lag in zip(problems, lags, strict=True)
    ]
    return shortened([text for is_red, lag, text in sorted(notes, reverse=True) if is_red or lag])


def _problem(group: Group, health: Health | None) -> str | None:
    if health is None or health is Health.STOPPED:
        return None if group.members else "has no members"
    return PROBLEMS.get(health)
