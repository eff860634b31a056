"""Fills state.model.Group from the responses of any Kafka."""

from types import SimpleNamespace
from typing import Any

from kafka import errors

from pykbroker.cli.client import kafka_python_patches
from pykbroker.cli.client.connection import Kafka, check, check_text
from pykbroker.cli.client.kafka_python_patches import OwnRequest
from pykbroker.cli.client.screen import missing
from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages import consumer_group_describe as consumer
from pykbroker.protocol.messages import describe_share_group_offsets as share_offsets
from pykbroker.protocol.messages import share_group_describe as share
from pykbroker.state.groups import member_of, subscribed_topics
from pykbroker.state.model import Group, Member, by_topic

# Maps a group type to the request, version and response that describe such a group. kafka-python itself can describe
# only classic groups.
_DESCRIBE: dict[str, tuple[Any, int, Any]] = {
    "consumer": (consumer.ConsumerGroupDescribeRequest, 0, consumer.ConsumerGroupDescribeResponse),
    "share": (share.ShareGroupDescribeRequest, 1, share.ShareGroupDescribeResponse),
}
_SHARE_LAG_VERSION = 1  # the first version of DescribeShareGroupOffsets that has the lag
_NOT_DESCRIBED = ""  # the value of Group.protocol if the group could not be described


def is_described(group: Group) -> bool:
    """Returns whether the group's members are known.

    They are unknown for streams and Connect groups, and if ACLs deny describing the group.
    """
    return group.protocol != _NOT_DESCRIBED


def is_active(group: Group) -> bool:
    return bool(group.members) if is_described(group) else group.state not in ("Empty", "Dead")


def listed(kafka: Kafka) -> dict[str, Any]:
    return {row["group_id"]: row for row in kafka.ask(kafka.admin.list_groups)}


def find(kafka: Kafka, names: list[str] | None = None) -> dict[str, Group]:
    """Returns the existing groups among `names`, or all groups that the user may see if `names` is None."""
    rows = {name: row for name, row in sorted(listed(kafka).items()) if names is None or name in names}
    try:
        return _described(kafka, rows)
    except errors.GroupAuthorizationFailedError:
        if names:
            raise
    # A user who may describe the cluster gets the names of all groups, but may not be allowed to describe each.
    groups: dict[str, Group] = {}
    for name, row in rows.items():
        try:
            groups |= _described(kafka, {name: row})
        except errors.GroupAuthorizationFailedError:
            groups[name] = _listed_group(name, row)
    return groups


def require(kafka: Kafka, names: list[str]) -> list[Group]:
    """Returns the groups. Raises Failure if one does not exist."""
    groups = find(kafka, names)
    for name in names:
        if name not in groups:
            raise missing("group", name, listed(kafka))
    return list(groups.values())


def _listed_group(name: str, row: dict[str, Any]) -> Group:
    kind = str(row.get("group_type") or "classic").lower()
    if kind == "classic" and row["protocol_type"] not in ("", "consumer"):
        kind = row["protocol_type"]
    return Group(name, kind, row.get("group_state", ""), [], [], {}, protocol=_NOT_DESCRIBED)


def _described(kafka: Kafka, rows: dict[str, Any]) -> dict[str, Group]:
    groups = {name: _listed_group(name, row) for name, row in rows.items()}
    classic = kafka.ask(kafka.admin.describe_groups, [name for name in rows if groups[name].type == "classic"])
    commits = kafka.ask(kafka.admin.list_group_offsets, [name for name in rows if groups[name].type != "share"])
    for name in rows:
        group = groups[name]._replace(offsets=by_topic({key: at.offset for key, at in commits.get(name, {}).items()}))
        if group.type == "classic":
            state = classic[name]["group_state"]
            if state != "Dead":  # a group may be deleted after it was listed
                check_text(name, classic[name]["error"])
            group = _with_members(group._replace(state=state), list(map(_classic_member, classic[name]["members"])))
        elif group.type in _DESCRIBE:
            request, version, response = _DESCRIBE[group.type]
            described = _from_coordinator(kafka, name, OwnRequest(request(group_ids=[name]), version, response))
            group = _with_members(group, list(map(_member, described.members)))
        groups[name] = _with_share_offsets(kafka, group) if group.type == "share" else group
    return groups


def _from_coordinator(kafka: Kafka, name: str, request: OwnRequest) -> Any:
    described = kafka.ask(kafka_python_patches.send_to_coordinator, kafka.admin, request, name).groups[0]
    check(name, described.error_code, described.error_message)
    return described


def _with_members(group: Group, members: list[Member]) -> Group:
    members.sort(key=lambda member: member.id)
    return group._replace(members=members, subscribed=sorted(subscribed_topics(members)), protocol="consumer")


def _with_share_offsets(kafka: Kafka, group: Group) -> Group:
    request = share_offsets.DescribeShareGroupOffsetsRequest(
        [share_offsets.DescribeShareGroupOffsetsRequestGroup(group.name, topics=None)]
    )
    if not kafka_python_patches.supports(kafka.admin, request, _SHARE_LAG_VERSION):
        return group
    message = OwnRequest(request, _SHARE_LAG_VERSION, share_offsets.DescribeShareGroupOffsetsResponse)
    return group.with_share_offsets(_from_coordinator(kafka, group.name, message))


def _classic_member(row: dict[str, Any]) -> Member:
    """Converts a classic member, which has neither subscription nor assignment during a rebalance."""
    subscription, assignment = row["member_metadata"], row["member_assignment"]
    topics = subscription["topics"] if isinstance(subscription, dict) else []
    assigned = assignment["assigned_partitions"] if isinstance(assignment, dict) else []
    partitions = (TopicPartition(topic["topic"], number) for topic in assigned for number in topic["partitions"])
    return member_of(SimpleNamespace(**row), topics, partitions)


def _member(row: Any) -> Member:
    assigned = row.assignment.topic_partitions
    partitions = (TopicPartition(topic.topic_name, number) for topic in assigned for number in topic.partitions)
    return member_of(row, row.subscribed_topic_names, partitions)
