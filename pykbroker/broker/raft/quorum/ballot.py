"""Counts the votes or the pre-votes of one round of an election. (EpochElection)"""

from collections.abc import Iterable


class Ballot:
    """The responses so far. The voter set can change during a round, so the caller passes it when it counts."""

    def __init__(self) -> None:
        self._votes: dict[int, bool] = {}

    def record(self, voter_id: int, *, granted: bool) -> None:
        self._votes[voter_id] = granted

    def has_voted(self, voter_id: int) -> bool:
        return voter_id in self._votes

    @property
    def granting(self) -> list[int]:
        """The ids of the voters that have granted their vote, in ascending order."""
        return sorted(voter_id for voter_id, granted in self._votes.items() if granted)

    @property
    def has_rejection(self) -> bool:
        return not all(self._votes.values())

    def has_majority(self, voter_count: int, *, granted: bool) -> bool:
        """Returns whether more than half of the voters have granted their vote, or have rejected it."""
        return 2 * sum(vote == granted for vote in self._votes.values()) > voter_count

    def is_unopposed(self, voter_ids: Iterable[int], tried: set[int]) -> bool:
        """Returns whether each voter has granted its vote, or has not voted although it is among those `tried`."""
        return all(self._votes.get(voter_id, voter_id in tried) for voter_id in voter_ids)
