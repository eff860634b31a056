"""What the brokers tell about groups."""

from typing import Any, NamedTuple

from kafka import TopicPartition, errors

from pykbroker.cli.client import kafka_python_patches
from pykbroker.cli.client.connection import Kafka, check, check_text
from pykbroker.cli.client.screen import missing
from pykbroker.cli.client.topic_facts import Offsets


class Member(NamedTuple):
    id: str
    client: str
    host: str
    topics: list[str]
    partitions: list[TopicPartition]


class Group(NamedTuple):
    """`members`: None for the types whose members are not asked for, such as streams and connect."""

    name: str
    type: str
    state: str
    members: list[Member] | None
    committed: Offsets

    @property
    def owners(self) -> dict[TopicPartition, Member]:
        return {partition: member for member in self.members or () for partition in member.partitions}

    @property
    def topics(self) -> list[str]:
        subscribed = {topic for member in self.members or () for topic in member.topics}
        return sorted(subscribed | {partition.topic for partition in (*self.committed, *self.owners)})

    @property
    def is_active(self) -> bool:
        return self.state not in ("Empty", "Dead") if self.members is None else bool(self.members)


def listed(kafka: Kafka) -> dict[str, Any]:
    return {row["group_id"]: row for row in kafka.ask(kafka.admin.list_groups)}


def find(kafka: Kafka, names: list[str] | None = None) -> dict[str, Group]:
    """Those of `names` that exist, or all that the user may see."""
    rows = {name: row for name, row in sorted(listed(kafka).items()) if names is None or name in names}
    try:
        return _described(kafka, rows)
    except errors.GroupAuthorizationFailedError:
        if names:
            raise
    # A user who may describe the cluster is told the names of all groups, but not more of each.
    found: dict[str, Group] = {}
    for name, row in rows.items():
        try:
            found |= _described(kafka, {name: row})
        except errors.GroupAuthorizationFailedError:
            found[name] = Group(name, _type(row), row.get("group_state", ""), None, {})
    return found


def require(kafka: Kafka, names: list[str]) -> list[Group]:
    """Raises Failure if one does not exist."""
    found = find(kafka, names)
    for name in names:
        if name not in found:
            raise missing("group", name, listed(kafka))
    return list(found.values())


def _type(row: dict[str, Any]) -> str:
    kind = str(row.get("group_type") or "classic").lower()
    return row["protocol_type"] if kind == "classic" and row["protocol_type"] not in ("", "consumer") else kind


def _described(kafka: Kafka, rows: dict[str, Any]) -> dict[str, Group]:
    types = {name: _type(row) for name, row in rows.items()}
    classic = kafka.ask(kafka.admin.describe_groups, [name for name in rows if types[name] == "classic"])
    offsets = kafka.ask(kafka.admin.list_group_offsets, [name for name in rows if types[name] != "share"])
    found = {}
    for name, kind in types.items():
        members = None
        if kind == "classic":
            if classic[name]["group_state"] != "Dead":  # a group may be deleted after it was listed
                check_text(name, classic[name]["error"])
            members = sorted(map(_classic_member, classic[name]["members"]))
        elif kind in kafka_python_patches.DESCRIBED:
            answer = kafka.ask(kafka_python_patches.describe_group, kafka.admin, kind, name)
            check(name, answer.error_code, answer.error_message)
            members = sorted(map(_member, answer.members))
        committed = {partition: one.offset for partition, one in offsets.get(name, {}).items() if one.offset >= 0}
        found[name] = Group(name, kind, classic.get(name, rows[name]).get("group_state", ""), members, committed)
    return found


def _classic_member(row: dict[str, Any]) -> Member:
    """During a rebalance a member has neither subscription nor assignment."""
    subscription, assignment = row["member_metadata"], row["member_assignment"]
    topics = subscription["topics"] if isinstance(subscription, dict) else []
    assigned = assignment["assigned_partitions"] if isinstance(assignment, dict) else []
    partitions = sorted(TopicPartition(one["topic"], number) for one in assigned for number in one["partitions"])
    return Member(row["member_id"], row["client_id"], row["client_host"].lstrip("/"), topics, partitions)


def _member(row: Any) -> Member:
    assigned = row.assignment.topic_partitions
    partitions = sorted(TopicPartition(one.topic_name, number) for one in assigned for number in one.partitions)
    return Member(row.member_id, row.client_id, row.client_host.lstrip("/"), row.subscribed_topic_names, partitions)
