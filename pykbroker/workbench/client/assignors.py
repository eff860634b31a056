"""Assigns partitions as the leader of a classic group. Sans-I/O. Kafka: ConsumerPartitionAssignor."""

from collections import defaultdict
from collections.abc import Mapping
from itertools import cycle
from typing import TypeAlias

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import TopicPartition
from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolSubscription
from pykbroker.protocol.primitives import read_int32, read_string

Subscriptions: TypeAlias = Mapping[str, list[str]]  # the topics of each member id
Assignments: TypeAlias = dict[str, list[TopicPartition]]
Claims: TypeAlias = Mapping[TopicPartition, list[str]]  # the member ids that report a partition as theirs

COOPERATIVE = "cooperative-sticky"
NAMES = ("range", "roundrobin", "RoundRobinAssigner", "sticky", COOPERATIVE)  # the third is kafkajs's


def assign(name: str, members: Mapping[str, ConsumerProtocolSubscription], sizes: Mapping[str, int]) -> Assignments:
    """Runs the assignor `name`. `sizes` has the partition count of each subscribed topic."""
    subscriptions = {member: subscription.topics for member, subscription in members.items()}
    if name == "range":
        return assign_ranges(subscriptions, sizes)
    if name not in ("sticky", COOPERATIVE):
        return assign_round_robin(subscriptions, sizes)
    claims = _claims(members, is_cooperative=name == COOPERATIVE)
    assignments = assign_sticky(subscriptions, sizes, claims)
    if name == COOPERATIVE:
        # The owner still reads a partition that moves. It revokes the partition and rejoins, and only that second
        # rebalance assigns the partition (KIP-429).
        for member, partitions in assignments.items():
            partitions[:] = [partition for partition in partitions if claims.get(partition, [member]) == [member]]
    return assignments


def assign_ranges(subscriptions: Subscriptions, sizes: Mapping[str, int]) -> Assignments:
    """Splits each topic into consecutive ranges. The first members get one partition more if there is a remainder."""
    assignments: Assignments = {member: [] for member in subscriptions}
    for topic, size in sorted(sizes.items()):
        members = sorted(member for member, topics in subscriptions.items() if topic in topics)
        share, extra = divmod(size, len(members))
        for index, member in enumerate(members):
            start = index * share + min(index, extra)
            assignments[member] += (TopicPartition(topic, start + n) for n in range(share + (index < extra)))
    return assignments


def assign_round_robin(subscriptions: Subscriptions, sizes: Mapping[str, int]) -> Assignments:
    """Gives each partition to the next member that subscribes to its topic."""
    assignments: Assignments = {member: [] for member in subscriptions}
    members = cycle(sorted(subscriptions))
    for topic, size in sorted(sizes.items()):
        for number in range(size):
            member = next(member for member in members if topic in subscriptions[member])
            assignments[member].append(TopicPartition(topic, number))
    return assignments


def assign_sticky(subscriptions: Subscriptions, sizes: Mapping[str, int], claims: Claims) -> Assignments:
    """Leaves each partition with its owner, unless another subscriber has at least two partitions fewer."""
    subscribers = {
        topic: sorted(member for member in subscriptions if topic in subscriptions[member]) for topic in sizes
    }
    topics = sorted(sizes, key=lambda topic: (len(subscribers[topic]), topic))
    partitions = [TopicPartition(topic, number) for topic in topics for number in range(sizes[topic])]
    owners: dict[TopicPartition, str] = {}
    loads = dict.fromkeys(subscriptions, 0)
    for partition in partitions:
        if len(claimants := claims.get(partition, [])) == 1 and claimants[0] in subscribers[partition.topic]:
            owners[partition] = claimants[0]
            loads[claimants[0]] += 1
    partitions.sort(key=owners.__contains__)  # moving a partition without an owner interrupts no member
    has_moved = True
    while has_moved:
        has_moved = False
        for partition in partitions:
            owner, idlest = owners.get(partition), min(subscribers[partition.topic], key=loads.__getitem__)
            if owner is None or loads[owner] > loads[idlest] + 1:
                owners[partition], has_moved = idlest, True
                loads[idlest] += 1
                if owner is not None:
                    loads[owner] -= 1
    assignments: Assignments = {member: [] for member in subscriptions}
    for partition, member in sorted(owners.items()):
        assignments[member].append(partition)
    return assignments


def _claims(members: Mapping[str, ConsumerProtocolSubscription], *, is_cooperative: bool) -> Claims:
    claims = defaultdict(list)
    for member, subscription in members.items():
        owned = [
            TopicPartition(entry.topic, number)
            for entry in subscription.owned_partitions
            for number in entry.partitions
        ]
        for partition in set(owned if is_cooperative else owned or _previous_assignment(subscription.user_data or b"")):
            claims[partition].append(member)
    return dict(claims)


def _previous_assignment(user_data: bytes) -> list[TopicPartition]:
    """Parses the user data of Java's StickyAssignor. Returns no partitions for another format, which is harmless."""
    partitions = []
    try:
        topics, at = read_int32(user_data, 0)
        for _ in range(topics):
            topic, at = read_string(user_data, at)
            count, at = read_int32(user_data, at)
            for _ in range(count):
                number, at = read_int32(user_data, at)
                partitions.append(TopicPartition(topic, number))
    except (MalformedFrame, KafkaError):
        return []
    return partitions
