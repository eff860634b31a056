"""Computes a partition's leader, ISR and ELR after a change to its replicas (PartitionChangeBuilder, KIP-966)."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.metadata.features import allows_directories, bumps_epoch_on_isr_shrink
from pykbroker.broker.metadata.partition_change import NO_LEADER_CHANGE
from pykbroker.broker.metadata.topics import NO_LEADER, RECOVERING, PartitionImage
from pykbroker.ids import DIRECTORY_UNASSIGNED, Uuid

if TYPE_CHECKING:
    from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord

ONLINE = "online"
PREFERRED = "preferred"
UNCLEAN = "unclean"


class Rules(NamedTuple):
    """A topic's election settings.

    `election` is ONLINE, PREFERRED or UNCLEAN. `min_isr` is at most the replica count.
    """

    metadata_version: int
    elr_enabled: bool
    min_isr: int
    election: str = ONLINE


class Assignment(NamedTuple):
    """A partition's replicas, and those that a reassignment is removing or adding (KIP-455)."""

    replicas: tuple[int, ...]
    removing: tuple[int, ...] = ()
    adding: tuple[int, ...] = ()


class _Target(NamedTuple):
    isr: tuple[int, ...]
    elr: tuple[int, ...]
    assignment: Assignment


class Election(NamedTuple):
    leader: int
    unclean: bool = False


# Returns whether an election in a partition (topic id, index) must wait. See longest_log/.
Postpones = Callable[[Uuid, int, Rules, Election], bool]


def partition_change(
    partition: PartitionImage,
    topic_id: Uuid,
    index: int,
    *,
    isr: Sequence[int],
    is_acceptable: Callable[[int], bool],
    rules: Rules,
    unclean_shutdown: Iterable[int] = (),
    assignment: Assignment | None = None,
    directory_of: Callable[[int], Uuid] = lambda _: DIRECTORY_UNASSIGNED,
    directories: Mapping[int, Uuid] | None = None,
    recovery_state: int | None = None,
    postpones: Postpones | None = None,
) -> PartitionChangeRecord | None:
    """Returns the record that sets the partition's ISR to `isr` and elects a leader, or None if nothing changes.

    `is_acceptable`: returns whether a broker may lead. `unclean_shutdown`: brokers that may have lost data.
    `assignment`: the new replicas (default: unchanged). `directory_of`: returns the log directory of a new replica.
    `directories`: replicas whose log directory changes. `recovery_state`: the state reported by the leader.
    `postpones`: may leave the partition without a leader for now.
    """
    from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord

    record = PartitionChangeRecord(topic_id=topic_id, partition_id=index)
    wanted = assignment or Assignment(partition.replicas, partition.removing_replicas, partition.adding_replicas)
    target = _target(partition, *completed(wanted, tuple(isr)), rules, frozenset(unclean_shutdown))
    election = _election(partition, target, is_acceptable, rules)
    if (
        postpones
        and election.leader not in (NO_LEADER, partition.leader)
        and postpones(topic_id, index, rules, election)
    ):
        election = Election(NO_LEADER)
    target = _elect(record, partition, target, election, rules)
    if record.leader == NO_LEADER_CHANGE and not set(partition.replicas) <= set(target.assignment.replicas):
        # Setting the same leader again bumps the leader epoch, which fences the removed replica.
        record.leader = partition.leader
    _set_elr(record, partition, target, rules)
    # An ISR may become empty only if ELR is enabled.
    if record.isr is None and target.isr != partition.isr and (target.isr or rules.elr_enabled):
        record.isr = list(target.isr)
    _bump_epoch_on_shrink(record, partition, rules)
    _set_last_known_leader(record, partition, rules)
    _set_assignment(record, partition, target.assignment)
    if recovery_state is not None and recovery_state != partition.leader_recovery_state:
        record.leader_recovery_state = recovery_state
    if allows_directories(rules.metadata_version):
        _set_directories(record, partition, target.assignment.replicas, directory_of, directories or {})
    return None if _is_empty(record) else record


def completed(assignment: Assignment, isr: tuple[int, ...]) -> tuple[Assignment, tuple[int, ...]]:
    """Returns the assignment and ISR, with the reassignment completed if it is ready.

    It is ready when the added replicas are in sync. If the replica count shrinks, all remaining replicas must be in
    sync. Kafka: PartitionReassignmentReplicas.
    """
    replicas, removing, adding = assignment
    staying = tuple(replica for replica in replicas if replica not in removing)
    staying_isr = tuple(replica for replica in isr if replica not in removing)
    # A second reassignment can remove a replica that the first is adding. Kafka waits for that replica for ever.
    joining = tuple(replica for replica in adding if replica not in removing)
    awaited = staying if len(joining) < len(removing) else joining
    is_over = staying and staying_isr and set(awaited) <= set(staying_isr)
    if not (removing or adding) or not is_over:
        return assignment, isr
    return Assignment(staying), staying_isr


def _target(
    partition: PartitionImage, assignment: Assignment, isr: tuple[int, ...], rules: Rules, unclean: frozenset[int]
) -> _Target:
    """Returns the target ISR and ELR. While the ISR is below min ISR, replicas that leave it join the ELR, unless they
    shut down uncleanly. A removed replica deletes its log, so it leaves the ELR. Kafka keeps it there.
    """
    if not rules.elr_enabled:
        return _Target(isr, partition.elr, assignment)
    if len(isr) >= rules.min_isr:
        return _Target(isr, (), assignment)
    # The candidates are sorted below, to match the order in which Kafka's HashSet iterates over small integers.
    candidates = {*partition.elr, *partition.isr}.difference(isr, unclean)
    # Kafka or an earlier release may have left a broker in the ELR that a reassignment now adds again.
    candidates.intersection_update(partition.replicas, assignment.replicas)
    return _Target(isr, tuple(sorted(candidates)), assignment)


def _elect(
    record: PartitionChangeRecord, partition: PartitionImage, target: _Target, election: Election, rules: Rules
) -> _Target:
    if election.leader == partition.leader:
        return target
    record.leader = election.leader
    if election.unclean:
        # After an unclean election the new leader is alone in the ISR and marked as recovering.
        record.isr = [election.leader]
        if partition.leader_recovery_state != RECOVERING:
            record.leader_recovery_state = RECOVERING
        return target
    if election.leader in target.elr:
        # If the minimum has been lowered to 1, the new leader commits records that the others lack.
        others = tuple(r for r in target.elr if r != election.leader) if rules.min_isr > 1 else ()
        return target._replace(isr=(election.leader,), elr=others)
    return target


def _election(
    partition: PartitionImage, target: _Target, is_acceptable: Callable[[int], bool], rules: Rules
) -> Election:
    def is_valid(replica: int) -> bool:
        member = replica in target.isr or (not target.isr and replica in target.elr)
        return member and is_acceptable(replica)

    replicas = target.assignment.replicas
    preferred = replicas[0]
    if rules.election == PREFERRED and is_valid(preferred):
        return Election(preferred)
    if is_valid(partition.leader):
        return Election(partition.leader)
    for replica in replicas:
        if is_valid(replica):
            return Election(replica)
    if _may_elect_last_known(partition, target, rules) and is_acceptable(partition.last_known_elr[0]):
        return Election(partition.last_known_elr[0], unclean=True)
    if rules.election == UNCLEAN:
        for replica in replicas:
            if is_acceptable(replica):
                return Election(replica, unclean=True)
    return Election(NO_LEADER)


def _may_elect_last_known(partition: PartitionImage, target: _Target, rules: Rules) -> bool:
    """Returns whether ISR and ELR are both empty and the last leader is known (Kafka's balanced recovery)."""
    return rules.elr_enabled and not target.isr and not target.elr and len(partition.last_known_elr) == 1


def _set_elr(record: PartitionChangeRecord, partition: PartitionImage, target: _Target, rules: Rules) -> None:
    elr = target.elr if record.isr is None and rules.elr_enabled else ()
    if elr != partition.elr:
        record.eligible_leader_replicas = list(elr)


def _bump_epoch_on_shrink(record: PartitionChangeRecord, partition: PartitionImage, rules: Rules) -> None:
    if not bumps_epoch_on_isr_shrink(rules.metadata_version) or record.leader != NO_LEADER_CHANGE or record.isr is None:
        return
    if not set(partition.isr) <= set(record.isr):
        record.leader = partition.leader


def _set_last_known_leader(record: PartitionChangeRecord, partition: PartitionImage, rules: Rules) -> None:
    if not rules.elr_enabled:
        return
    if record.leader == NO_LEADER and not partition.last_known_elr:
        record.last_known_elr = [partition.leader]
    elif record.isr == [] and not partition.last_known_elr:
        # The leader was lost before ELR was enabled, so it has stayed in the ISR. Kafka forgets it here.
        record.last_known_elr = [partition.isr[0]]
    elif record.leader >= 0 and partition.last_known_elr:
        record.last_known_elr = []


def _set_assignment(record: PartitionChangeRecord, partition: PartitionImage, assignment: Assignment) -> None:
    if assignment.replicas != partition.replicas:
        record.replicas = list(assignment.replicas)
    if assignment.removing != partition.removing_replicas:
        record.removing_replicas = list(assignment.removing)
    if assignment.adding != partition.adding_replicas:
        record.adding_replicas = list(assignment.adding)


def _set_directories(
    record: PartitionChangeRecord,
    partition: PartitionImage,
    replicas: tuple[int, ...],
    directory_of: Callable[[int], Uuid],
    changes: Mapping[int, Uuid],
) -> None:
    present = dict(zip(partition.replicas, partition.directories, strict=True))
    known = {**present, **changes}
    wanted = [known[replica] if replica in known else directory_of(replica) for replica in replicas]
    if wanted != list(partition.directories):
        record.directories = wanted


def _is_empty(record: PartitionChangeRecord) -> bool:
    return (
        record.isr is None
        and record.leader == NO_LEADER_CHANGE
        and record.eligible_leader_replicas is None
        and record.last_known_elr is None
        and record.leader_recovery_state == -1
        and record.replicas is None
        and record.removing_replicas is None
        and record.adding_replicas is None
        and record.directories is None
    )
