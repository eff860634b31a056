"""Decides how the partitions get rid of the brokers that are gone.

A plan depends only on the cluster's current state. The command makes a new one after each step, so it can also continue
after an interruption.

A running leader has all committed records, and a reassignment completes only when the remaining replicas have them too.
The controller elects any running replica that it knows to be complete, from the ISR or the ELR. Records can therefore
be lost in the partitions that have no leader, and in those whose leader was elected while a removed broker was ahead.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from pykbroker.broker.controller.election.longest_log.election import LogEnd, longest
from pykbroker.ids import TopicPartition


class Partition(NamedTuple):
    """`leader` is negative if there is none. `adding` and `removing` belong to an ongoing reassignment."""

    leader: int
    replicas: Sequence[int]
    isr: Sequence[int]
    adding: Sequence[int] = ()
    removing: Sequence[int] = ()
    elr: Sequence[int] = ()


class Plan(NamedTuple):
    """The partitions that have a broker that is gone as a replica or as an eligible leader."""

    targets: dict[TopicPartition, list[int]]  # their replicas after the removal
    moves: dict[TopicPartition, list[int] | None]  # the reassignments to request now; None cancels one
    behind: set[TopicPartition]  # without a leader, so the remaining replicas may lack records
    emptied: set[TopicPartition]  # without a remaining replica that has ever been in sync
    stopped: set[int]  # the other brokers that have replicas of these partitions, and do not run
    holders: set[int]  # the brokers that are gone and are still part of these partitions

    @property
    def leaderless(self) -> set[TopicPartition]:
        return self.behind | self.emptied


def plan_removal(
    partitions: Mapping[TopicPartition, Partition], running: Collection[int], gone: Collection[int]
) -> Plan:
    """Plans the removal of the brokers `gone`, none of which is in `running`."""
    plan, brokers = Plan({}, {}, set(), set(), set(), set()), sorted(running)
    for key, partition in partitions.items():
        others = [replica for replica in partition.replicas if replica not in gone]
        if len(others) == len(partition.replicas):
            # Apache Kafka keeps a removed replica in the ELR until the partition's next change, and would wait for it.
            if (eligible := set(partition.elr).intersection(gone)) and not (partition.adding or partition.removing):
                plan.holders.update(eligible)
                plan.targets[key] = plan.moves[key] = others
            continue
        plan.holders.update(replica for replica in partition.replicas if replica in gone)
        plan.stopped.update(replica for replica in others if replica not in running)
        has_leader = partition.leader in running
        if not has_leader:
            (plan.behind if set(others).difference(partition.adding) else plan.emptied).add(key)
        is_stuck = any(replica in gone for replica in partition.adding)  # that reassignment can never complete
        if is_stuck and has_leader and partition.leader not in partition.adding:
            # Apache Kafka would wait for the added broker even after another reassignment.
            plan.targets[key] = [replica for replica in others if replica not in partition.adding]
            plan.moves[key] = None
            continue
        # A user's reassignment continues, unless a replica that it removes may be needed.
        staying = [replica for replica in others if replica not in partition.removing]
        target = (staying if has_leader and not is_stuck else []) or others or [brokers[key.partition % len(brokers)]]
        plan.targets[key] = target
        is_requested = set(partition.removing) == set(partition.replicas).difference(target)
        # An election does not complete a reassignment, so that must be requested again.
        if not is_requested or not has_leader or set(target) <= set(partition.isr):
            plan.moves[key] = target
    return plan


def best_first(replicas: Sequence[int], ends: dict[int, LogEnd]) -> list[int]:
    """Orders the replicas for an unclean election, which chooses the first one."""
    best = longest(ends, replicas[0])
    return sorted(replicas, key=lambda replica: replica != best)
