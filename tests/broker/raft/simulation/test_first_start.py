"""Runs the first start through seeded faults. PYKBROKER_SEEDS works as in test_quorum.py."""

from collections import Counter
from collections.abc import Iterable
from contextlib import suppress

import pytest

from pykbroker.broker.controller_link.cluster_search import ClusterSearch
from pykbroker.broker.raft.quorum import observer
from tests.broker.raft.simulation.cluster import run_seeds
from tests.broker.raft.simulation.first_start import (
    AheadOfLeader,
    AheadOfRestoredLeader,
    ElectedByEmptiedVoter,
    FirstStart,
    KnownLimit,
    NewProcess,
)
from tests.broker.raft.simulation.history import Violation
from tests.broker.raft.simulation.test_planted_faults import vote_is_granted_to_a_shorter_log
from tests.support.seeds import seeds

EXPECTED = {
    "clusters created",
    "clusters joined",
    "crashes while formatting",
    "disks lost",
    "stops at two leaders",
    "stops at another log",
    "recoveries",
    "logs with a history of their own",
    "voters formatted again",
    "voters restored from a copy",
    "sound first starts",
}
USUAL_SEEDS, COUNTED_SEEDS = range(40), range(1000, 1040)
# The seeds that must fail, each with its cause. An xfail marker would count as a skip.
KNOWN_FAILURES = {
    **dict.fromkeys([35, 777, 1001, 1004, 1039], (ElectedByEmptiedVoter, "a committed record is lost")),
    775: (ElectedByEmptiedVoter, "two leaders in one epoch"),
    695: (AheadOfLeader, "the nodes do not form one quorum"),
    **dict.fromkeys([1710, 5000692], (AheadOfRestoredLeader, "the nodes do not form one quorum")),
}


def run_sound_seeds(wanted: Iterable[int]) -> Counter[str]:
    """Leaves the known failures out. A seed that no list covers may fail, but only by a known limit."""
    counts: Counter[str] = Counter()
    for seed in wanted:
        is_listed = seed in USUAL_SEEDS or seed in COUNTED_SEEDS
        if seed not in KNOWN_FAILURES:
            with suppress(*(() if is_listed else (KnownLimit,))):
                run_seeds([seed], counts=counts, kind=FirstStart)
    return counts


@pytest.mark.slow
def test_invariants_hold() -> None:
    assert run_sound_seeds(seeds(len(USUAL_SEEDS)))["starts"]


@pytest.mark.slow
def test_runs_have_every_kind_of_fault_and_event() -> None:
    assert EXPECTED - run_sound_seeds(COUNTED_SEEDS).keys() == set()


@pytest.mark.parametrize("seed", KNOWN_FAILURES)
def test_known_failure_still_fails(seed: int) -> None:
    cause, text = KNOWN_FAILURES[seed]
    with pytest.raises(cause, match=text):
        run_seeds([seed], kind=FirstStart)


def test_higher_epoch_does_not_hide_that_a_node_cannot_join() -> None:
    class WithoutJoining(FirstStart):
        def _suspected_limit(self) -> type[KnownLimit]:
            limit = super()._suspected_limit()
            assert limit
            self._held.add(3)
            self._end(3)
            return limit

    with pytest.raises(Violation, match="do not form one quorum") as caught:
        run_seeds([1710], kind=WithoutJoining)
    assert not isinstance(caught.value, KnownLimit)


def test_only_the_node_with_the_lowest_address_creates_a_cluster_without_the_others() -> None:
    creators = set()

    class WithOneList(FirstStart):
        def first_address(self, _number: int) -> tuple[str, int]:
            return self.bootstrap[0]

        def decided(self, process: NewProcess, *, creates: bool, has_timed_out: bool) -> None:
            if creates and self._is_dynamic:
                creators.add(process.id)
            super().decided(process, creates=creates, has_timed_out=has_timed_out)

    run_seeds(range(10), kind=WithOneList)
    assert creators == {1}


def test_log_that_ends_where_another_begins_is_not_continued() -> None:
    counts: Counter[str] = Counter()
    run_seeds([5000669], counts=counts, kind=FirstStart)
    assert counts["logs saved for a leader that has the offset only in a snapshot"]


def test_fault_among_several_logs_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    """The fault is planted only when nodes return empty. Without it, test_invariants_hold passes this seed."""
    return_empty = FirstStart._return_empty

    def plant(cluster: FirstStart) -> None:
        vote_is_granted_to_a_shorter_log(monkeypatch)
        return_empty(cluster)

    monkeypatch.setattr(FirstStart, "_return_empty", plant)
    with pytest.raises(Violation, match="a committed record is lost") as caught:
        run_seeds([28], kind=FirstStart)
    assert not isinstance(caught.value, KnownLimit)


def test_node_that_trusts_any_leader_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(observer, "OriginCheck", lambda _log, _log_dirs: None)
    monkeypatch.setattr(observer.Observer, "check_one_leader", lambda *_: None)
    with pytest.raises(Violation, match=r"committed metadata is given up|a committed record is lost"):
        run_sound_seeds(range(100))


def test_node_that_always_creates_a_cluster_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ClusterSearch, "creates", lambda search, _now: None if search.problems else True)
    with pytest.raises(Violation, match=r"two leaders in one epoch|do not form one quorum"):
        run_sound_seeds(range(100))
