"""Fills state.model.Group from the responses of any Kafka."""

from collections import defaultdict
from typing import Any, NamedTuple

from pykbroker.cli.client.screen import missing
from pykbroker.cli.client.topic_facts import if_available
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import request_class
from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.workbench.client import Client, offsets
from pykbroker.workbench.client.errors import BrokerError, check
from pykbroker.workbench.state.groups import member_of, parse_classic, subscribed_topics, with_tasks
from pykbroker.workbench.state.model import SHARE_ISOLATION, Group, Member, Subtopology, by_topic

# The request that describes each type of group. Its first field is a list of names.
_DESCRIBE = {
    "classic": ApiKey.DESCRIBE_GROUPS,
    "consumer": ApiKey.CONSUMER_GROUP_DESCRIBE,
    "share": ApiKey.SHARE_GROUP_DESCRIBE,
    "streams": ApiKey.STREAMS_GROUP_DESCRIBE,
}
_SHARE_LAG_VERSION = 1  # the first version of DescribeShareGroupOffsets that has the lag
_NOT_DESCRIBED = ""  # the value of Group.protocol if the group could not be described


class Listed(NamedTuple):
    """A group without members and offsets, and the broker that has listed it."""

    group: Group
    coordinator: int


def is_described(group: Group) -> bool:
    """Returns whether the group's members are known. They are not if ACLs deny describing the group or its topics."""
    return group.protocol != _NOT_DESCRIBED


def is_active(group: Group) -> bool:
    return bool(group.members) if is_described(group) else group.state not in ("Empty", "Dead")


def listed(kafka: Client) -> dict[str, Listed]:
    return kafka.retry(lambda: _listed_once(kafka))


def _listed_once(kafka: Client) -> dict[str, Listed]:
    groups: dict[str, Listed] = {}
    for node_id, response in kafka.send_to_all_once(ListGroupsRequest()).items():
        check(response.error_code)
        groups |= {entry.group_id: Listed(_listed_group(entry), node_id) for entry in response.groups}
    return dict(sorted(groups.items()))


def find(kafka: Client, names: list[str] | None = None) -> dict[str, Group]:
    """Returns the existing groups among `names`, or all groups that the user may see if `names` is None."""
    return kafka.retry(lambda: find_once(kafka, names))


def find_once(kafka: Client, names: list[str] | None = None) -> dict[str, Group]:
    """Like find(), but does not retry."""
    by_coordinator = defaultdict(list)
    for name, (group, coordinator) in _listed_once(kafka).items():
        if names is None or name in names:
            by_coordinator[coordinator].append(group)
    described = [
        group
        for coordinator, groups in by_coordinator.items()
        for group in (_described if names else _described_if_allowed)(kafka, coordinator, groups)
    ]
    return {group.name: group for group in sorted(described, key=lambda group: group.name)}


def readers(kafka: Client) -> dict[str, list[str]] | None:
    """Returns the groups that subscribe to each topic or have offsets for it, or None if they are not reported."""
    if (groups := if_available(kafka, lambda: find_once(kafka), "groups")) is None:
        return None
    by_name: dict[str, list[str]] = {}
    for group in groups.values():
        for topic in group.topics:
            by_name.setdefault(topic, []).append(group.name)
    return by_name


def require(kafka: Client, names: list[str]) -> list[Group]:
    """Returns the groups. Raises Failure if one does not exist."""
    groups = find(kafka, names)
    for name in names:
        if name not in groups:
            raise missing("group", name, listed(kafka))
    return list(groups.values())


def _listed_group(entry: Any) -> Group:
    kind = (entry.group_type or "classic").lower()
    if kind == "classic" and entry.protocol_type not in ("", "consumer"):
        kind = entry.protocol_type
    return Group(entry.group_id, kind, entry.group_state, [], [], {}, protocol=_NOT_DESCRIBED)


def _described_if_allowed(kafka: Client, coordinator: int, groups: list[Group]) -> list[Group]:
    """A user who may describe the cluster gets the names of all groups, but may not be allowed to describe each."""
    try:
        return _described(kafka, coordinator, groups)
    except BrokerError as error:
        if error.code != ErrorCode.GROUP_AUTHORIZATION_FAILED:
            raise
    if len(groups) == 1:
        return groups
    return [_described_if_allowed(kafka, coordinator, [group])[0] for group in groups]


def _described(kafka: Client, coordinator: int, groups: list[Group]) -> list[Group]:
    commits = offsets.committed_at(kafka, coordinator, [group.name for group in groups if group.type != "share"])
    entries: dict[str, Any] = {}
    for kind, api_key in _DESCRIBE.items():
        if names := [group.name for group in groups if _kind(group) == kind]:
            request: Any = request_class(api_key)
            response = kafka.send_once(request(names), coordinator)
            entries |= {entry.group_id: entry for entry in response.groups}
    described = []
    for listed_group in groups:
        group = listed_group._replace(offsets=by_topic(commits.get(listed_group.name, {})))
        entry = entries.get(group.name)
        # A streams group is described only to a user who may describe all its topics. Others still get its offsets.
        if entry and (group.type, entry.error_code) != ("streams", ErrorCode.TOPIC_AUTHORIZATION_FAILED):
            if entry.error_code == ErrorCode.GROUP_ID_NOT_FOUND:  # it was deleted after it was listed
                described.append(_with_members(group._replace(state="Dead"), []))
                continue
            check(entry.error_code, entry.error_message)
            group = _with_description(group._replace(state=entry.group_state), entry)
        described.append(_with_share_offsets(kafka, coordinator, group) if group.type == "share" else group)
    return described


def _kind(group: Group) -> str:
    """Returns the key in _DESCRIBE. Any other type, such as "connect", is the protocol of a classic group."""
    return group.type if group.type in _DESCRIBE else "classic"


def _with_description(group: Group, entry: Any) -> Group:
    if group.type == "classic":
        return _with_members(group._replace(assignor=entry.protocol_data), list(map(_classic_member, entry.members)))
    if group.type in ("consumer", "share"):
        return _with_members(group._replace(assignor=entry.assignor_name), list(map(_member, entry.members)))
    group = _with_members(group, [member_of(member, (), ()) for member in entry.members])
    if group.type == "streams":
        return _with_streams_tasks(group, entry)
    return group._replace(protocol=group.type, assignor=entry.protocol_data)


def _with_streams_tasks(group: Group, entry: Any) -> Group:
    topology = tuple(
        Subtopology(
            part.subtopology_id,
            [*part.source_topics, *(topic.name for topic in part.repartition_source_topics)],
            part.repartition_sink_topics,
            [topic.name for topic in part.state_changelog_topics],
        )
        for part in (entry.topology and entry.topology.subtopologies) or ()
    )
    held = {}
    for member in entry.members:
        roles = member.assignment.active_tasks, member.assignment.standby_tasks, member.assignment.warmup_tasks
        held[member.member_id] = [{task.subtopology_id: task.partitions for task in tasks} for tasks in roles]
    described = with_tasks(group, topology, held)
    return described._replace(subscribed=sorted(set(described.subscribed)))


def _with_members(group: Group, members: list[Member]) -> Group:
    members.sort(key=lambda member: member.id)
    return group._replace(members=members, subscribed=sorted(subscribed_topics(members)), protocol="consumer")


def _with_share_offsets(kafka: Client, coordinator: int, group: Group) -> Group:
    from pykbroker.protocol.messages import describe_share_group_offsets as messages

    group = group._replace(isolation=_share_isolation(kafka, coordinator, group.name))
    if kafka.api_versions(coordinator).get(ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, (0, -1))[1] < _SHARE_LAG_VERSION:
        return group
    wanted = messages.DescribeShareGroupOffsetsRequestGroup(group.name, topics=None)
    [entry] = kafka.send_once(messages.DescribeShareGroupOffsetsRequest([wanted]), coordinator).groups
    check(entry.error_code, entry.error_message)
    return group.with_share_offsets(entry)


def _share_isolation(kafka: Client, coordinator: int, group: str) -> str | None:
    """Returns a share group's isolation level, or None if the broker does not report it to this user."""
    from pykbroker.protocol.enums import ConfigResourceType
    from pykbroker.workbench.client.admin import describe_configs

    result = describe_configs(kafka, ConfigResourceType.GROUP, group, [SHARE_ISOLATION], node_id=coordinator)
    return next((entry.value for entry in result.configs if entry.name == SHARE_ISOLATION), None)


def _classic_member(entry: Any) -> Member:
    """Converts a classic member, which has neither subscription nor assignment during a rebalance."""
    return member_of(entry, *parse_classic(entry.member_metadata, entry.member_assignment))


def _member(entry: Any) -> Member:
    assigned = entry.assignment.topic_partitions
    partitions = (TopicPartition(topic.topic_name, number) for topic in assigned for number in topic.partitions)
    return member_of(entry, entry.subscribed_topic_names, partitions)
