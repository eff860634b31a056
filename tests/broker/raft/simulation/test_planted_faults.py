"""Plants one fault at a time in the raft classes, and checks that the simulation reports it within a few seeds."""

from collections.abc import Callable
from copy import copy
from typing import Any

import pytest

from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.leader_state import LeaderState
from pykbroker.broker.raft.quorum.voter import Voter
from pykbroker.broker.raft.quorum.voter_changes import VoterChanges
from pykbroker.broker.raft.replicated_log import MetadataLost, ReplicatedLog
from pykbroker.ids import ZERO_UUID
from tests.broker.raft.simulation.cluster import run_seeds
from tests.broker.raft.simulation.history import Violation

# The search ends at the expected violation, which is usually within the first hundred seeds.
MAX_SEEDS = 1500


def vote_is_not_persisted(patch: pytest.MonkeyPatch) -> None:
    write = quorum_state.write

    def write_without_vote(directory: str, state: quorum_state.QuorumState, files: Any) -> None:
        write(directory, state._replace(voted_id=-1, voted_directory_id=ZERO_UUID), files)

    patch.setattr(quorum_state, "write", write_without_vote)


def record_of_an_older_epoch_is_committed(patch: pytest.MonkeyPatch) -> None:
    lead = LeaderState.lead
    patch.setattr(LeaderState, "lead", lambda state, _epoch_start: lead(state, -1))


def follower_fetches_before_the_fsync(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(MetadataLog, "is_durable", True)


def vote_is_granted_to_a_shorter_log(patch: pytest.MonkeyPatch) -> None:
    on_vote = Voter.on_vote

    def ignore_length(voter: Voter, voter_id: int, request: Any, now: float) -> bool:
        request = copy(request)
        request.last_offset = 2**62
        return on_vote(voter, voter_id, request, now)

    patch.setattr(Voter, "on_vote", ignore_length)


def voter_changes_overlap(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(VoterChanges, "_check_is_ready", lambda _changes: None)


def diverged_log_is_not_truncated(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ReplicatedLog, "truncate", lambda log, _epoch, _end_offset: log.end_offset)


def leader_does_not_report_divergence(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(MetadataLog, "end_offset_for_epoch", lambda log, epoch: (epoch, log.end_offset))


def new_leader_reports_its_old_high_watermark(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(LeaderState, "has_committed", property(lambda state: state.is_leader))


def candidate_needs_no_majority(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Voter, "_has_majority", lambda _voter, *, granted: granted)


# Each fault, and how the violation that must be reported begins. A fault can cause other violations too.
FAULTS = {
    vote_is_not_persisted: "two votes in one epoch",
    record_of_an_older_epoch_is_committed: "a committed record",
    follower_fetches_before_the_fsync: "a committed record",
    vote_is_granted_to_a_shorter_log: "a committed record is lost",
    voter_changes_overlap: "a committed record",
    diverged_log_is_not_truncated: "no progress",
    leader_does_not_report_divergence: "logs differ below the high watermark",
    new_leader_reports_its_old_high_watermark: "the high watermark went back",
    candidate_needs_no_majority: "two leaders in one epoch",
}


@pytest.mark.full
@pytest.mark.parametrize("plant", FAULTS)
def test_planted_fault_is_caught(plant: Callable[[pytest.MonkeyPatch], None], monkeypatch: pytest.MonkeyPatch) -> None:
    plant(monkeypatch)
    others = []
    for seed in range(MAX_SEEDS):
        try:
            run_seeds([seed])
        except (Violation, MetadataLost) as error:
            if str(error).startswith(FAULTS[plant]):
                return
            others.append(str(error))
    pytest.fail(f"No seed reported {FAULTS[plant]!r}. Other violations: {others[:5]}")
