"""The decisions that voters base on each other's reports."""

import pytest

from pykbroker.errors import MalformedFrame
from pykbroker.raft.voter_report import (
    EMPTY,
    NOT_LOADED,
    TAG,
    UNDECIDED,
    VoterReport,
    choose_controller,
    conflict,
    most_advanced,
    report_in,
    supports,
)

FOLLOWER = VoterReport(2, 1, (3, 40), "cluster")


def new(node_id: int) -> VoterReport:
    return VoterReport(node_id, UNDECIDED, EMPTY, "")


def test_a_report_travels_in_a_tagged_field() -> None:
    assert report_in(FOLLOWER.as_tags()) == FOLLOWER
    assert report_in([(7, b"other")]) is None
    with pytest.raises(MalformedFrame):
        report_in([(TAG, b"short")])


def test_one_node_cannot_count_as_two_voters() -> None:
    assert conflict(FOLLOWER, 2, 1) is None
    assert conflict(FOLLOWER, 3, 1) == "has node.id=2, but is listed as voter 3"


def test_only_a_voter_that_has_read_its_log_and_accepts_the_controller_supports_it() -> None:
    assert supports(FOLLOWER, 1)
    assert not supports(FOLLOWER._replace(log_end=NOT_LOADED), 1)
    assert not supports(new(2), 1)


def test_only_the_lowest_new_node_leads_and_only_if_there_is_no_controller() -> None:
    assert choose_controller(1, [new(2), new(3)], is_final=True) == 1
    assert choose_controller(1, [new(2)], is_final=False) == UNDECIDED
    assert choose_controller(2, [new(1), new(3)], is_final=True) == UNDECIDED
    assert choose_controller(0, [FOLLOWER, new(3)], is_final=False) == 1


def test_a_newer_epoch_or_a_longer_log_is_ahead() -> None:
    assert most_advanced([FOLLOWER], (3, 40)) is None
    assert most_advanced([new(3), FOLLOWER], (3, 39)) == FOLLOWER
    assert most_advanced([FOLLOWER], (2, 99)) == FOLLOWER
