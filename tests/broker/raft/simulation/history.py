"""What the simulated quorum has elected and committed, and the safety invariants that every node is checked against."""

from collections.abc import Mapping
from typing import NamedTuple
from zlib import crc32

from pykbroker.broker.raft.quorum.voter_set import VoterSet
from pykbroker.ids import Uuid


class Violation(AssertionError):
    """An invariant is broken."""


class Position(NamedTuple):
    """The end of a log. Voters compare logs in this order."""

    epoch: int
    offset: int


class Durable(NamedTuple):
    """What a controller has left if it loses all unsynced writes."""

    directory_id: Uuid
    position: Position
    voters: VoterSet


class History:
    """`committed` is the end of the committed log. `durable` is kept current by the controllers."""

    def __init__(self) -> None:
        self.committed = Position(0, 0)
        self.durable: dict[int, Durable] = {}
        self._batches: dict[int, bytes] = {}
        self._checksums = {0: 0}
        self._voters: dict[int, VoterSet] = {}
        self._votes: dict[tuple[Uuid, int], int] = {}
        # The leader of each epoch, and the end of its log when it was elected.
        self._elections: dict[int, tuple[int, Position]] = {}

    @property
    def last_epoch(self) -> int:
        """The highest epoch that has had a leader."""
        return max(self._elections, default=0)

    def voted(self, node_id: int, directory_id: Uuid, epoch: int, candidate: int) -> None:
        if (first := self._votes.setdefault((directory_id, epoch), candidate)) != candidate:
            raise Violation(f"two votes in one epoch: node {node_id} voted for {first} and {candidate} in {epoch}")

    def forget_votes(self, directory_id: Uuid) -> None:
        """Allows new votes of a directory id that was given to an empty disk."""
        self._votes = {key: candidate for key, candidate in self._votes.items() if key[0] != directory_id}

    def restart_from(self, copy: Position) -> None:
        """Forgets what happened after `copy`, when every voter has lost its log and gets a copy that ends there."""
        self.committed = min(self.committed, copy)
        self._batches = {offset: batch for offset, batch in self._batches.items() if offset < copy.offset}
        self._voters = {offset: voters for offset, voters in self._voters.items() if offset <= copy.offset}
        self._elections = {epoch: winner for epoch, winner in self._elections.items() if epoch <= copy.epoch}

    def has_state(self, offset: int, checksum: int) -> bool:
        return self._checksums.get(offset) == checksum

    def elected(self, node_id: int, epoch: int, position: Position) -> None:
        if epoch in self._elections:
            raise Violation(f"two leaders in one epoch: {self._elections[epoch][0]} and {node_id} in {epoch}")
        self._elections[epoch] = node_id, position
        if epoch > self.committed.epoch and not self._has_all_commits(position):
            raise Violation(f"a committed record is lost: {node_id} leads with {position}, not {self.committed}")

    def applied(self, node_id: int, offset: int, end: Position, batch: bytes) -> None:
        """Checks a batch that is below a node's high watermark, and commits it if it is new."""
        if self._batches.setdefault(offset, batch) != batch:
            raise Violation(f"logs differ below the high watermark: node {node_id} at offset {offset}")
        if offset not in self._checksums:
            raise Violation(f"logs differ below the high watermark: node {node_id} has a batch at offset {offset}")
        if end.offset > self.committed.offset:
            self._checksums[end.offset] = crc32(batch, self._checksums[offset])
            self.committed = end

    def check_state(self, node_id: int, offset: int, checksum: int, voters: VoterSet) -> None:
        """Checks the state that a node has built from a snapshot and the batches below `offset`."""
        if not self.has_state(offset, checksum) or self._voters.setdefault(offset, voters) != voters:
            raise Violation(f"logs differ below the high watermark: node {node_id} has another state at {offset}")

    def check_commit_is_safe(self) -> None:
        """Checks that no node could be elected without the committed records, if all nodes lost power now.

        This finds an unsafe commit immediately. The faults that would then lose the record are too rare to wait for.
        """
        for node_id, (_, position, voters) in self.durable.items():
            if self._has_all_commits(position):
                continue
            votes = sum(each.position <= position for each in intact(voters, self.durable).values())
            if 2 * votes > len(voters):
                raise Violation(
                    f"a committed record can be lost: node {node_id} can be elected by {sorted(voters)} with "
                    f"{position}, which lacks {self.committed}"
                )

    def _has_all_commits(self, position: Position) -> bool:
        while position.epoch > self.committed.epoch:
            if position.epoch not in self._elections:
                raise Violation(f"two logs are mixed: this one has had no leader in epoch {position.epoch}")
            position = self._elections[position.epoch][1]
        return position >= self.committed


def intact(voters: VoterSet, durable: Mapping[int, Durable]) -> dict[int, Durable]:
    """Returns the voters that still have the disk with which they became voters."""
    return {
        number: durable[number]
        for number, voter in voters.items()
        if voter.matches(number, durable[number].directory_id)
    }
