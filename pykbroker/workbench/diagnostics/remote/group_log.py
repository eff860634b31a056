"""Reads assignments and commits from the records of __consumer_offsets. Does no I/O.

Unlike a describe request, the records also show members that have left, such as a consumer that fails on its first
record. A coordinator stores an assignment before it sends it to the member.
"""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from math import inf
from typing import Any

from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.ids import TopicPartition
from pykbroker.protocol.coordinator_records import parse_key, parse_value
from pykbroker.protocol.primitives import read_int16
from pykbroker.workbench.state.groups import member_of, parse_classic
from pykbroker.workbench.state.model import Member

# The types of records, with which their keys begin.
_COMMIT, _CLASSIC_GROUP, _MEMBER, _MEMBERS_ASSIGNMENT = 1, 2, 5, 8


@dataclass
class Assignment:
    """The partitions of a member from `began_at` to `ended_at`. The member's host is empty if it joined earlier."""

    group: str
    member: Member
    began_at: float
    ended_at: float = inf


class GroupLog:
    """Collects the assignments of all groups, or the assignments and commits of the group `only`.

    `commits` has the highest committed offset of each partition, or -1 if the offset was only deleted.
    """

    def __init__(self, topics: TopicsImage, only: str | None) -> None:
        self.assignments: list[Assignment] = []
        self.commits: dict[TopicPartition, int] = {}
        self._topics, self._only = topics, only
        self._current: dict[str, dict[str, Assignment]] = defaultdict(dict)  # by group and member id
        self._clients: dict[str, tuple[str, str]] = {}  # the client id and host, by member id

    def take(self, raw_key: bytes, raw_value: bytes | None, at: float) -> None:
        """Reads the next record of a partition. Raises MalformedFrame."""
        kind = read_int16(raw_key, 0)[0]
        if kind not in (_CLASSIC_GROUP, _MEMBER, _MEMBERS_ASSIGNMENT) and (kind != _COMMIT or self._only is None):
            return
        key: Any = parse_key("group", raw_key)
        group = key.group if kind in (_COMMIT, _CLASSIC_GROUP) else key.group_id
        if self._only not in (None, group):
            return
        value: Any = None if raw_value is None else parse_value("group", key, raw_value)[0]
        if kind == _COMMIT:
            partition = TopicPartition(key.topic, key.partition)
            self.commits[partition] = max(self.commits.get(partition, -1), -1 if value is None else value.offset)
        elif kind == _CLASSIC_GROUP:
            entries = value.members if value is not None and value.protocol_type == "consumer" else ()
            members = [member_of(entry, *parse_classic(entry.subscription, entry.assignment)) for entry in entries]
            self._replace(group, list(self._current[group]), members, at)
        elif kind == _MEMBERS_ASSIGNMENT:
            self._replace(group, [key.member_id], [] if value is None else [self._member(key.member_id, value)], at)
        elif value is not None:
            self._clients[key.member_id] = value.client_id, value.client_host.lstrip("/")

    def _member(self, member_id: str, value: Any) -> Member:
        partitions = frozenset(
            TopicPartition(topic.name, number)
            for entry in value.assigned_partitions
            if (topic := self._topics.by_id(entry.topic_id))
            for number in entry.partitions
        )
        return Member(member_id, *self._clients.get(member_id, ("", "")), frozenset(), partitions)

    def _replace(self, group: str, old_ids: Iterable[str], members: list[Member], at: float) -> None:
        current = self._current[group]
        for member_id in old_ids:
            if (old := current.pop(member_id, None)) is not None:
                old.ended_at = at
        for member in members:
            if member.partitions:
                current[member.id] = Assignment(group, member, at)
                self.assignments.append(current[member.id])
