"""What the account says about consumers after a broker has restarted, from plain values."""

from math import inf

import pytest

from pykbroker.workbench.diagnostics.clients.combining import account_of
from pykbroker.workbench.diagnostics.clients.model import BrokerClients, Failure, Figure
from tests.workbench.diagnostics.test_identity import connection, member, membership, reader

RESTART = 100


def entries(*connections, has_restarted=True):
    part = BrokerClients(200, RESTART if has_restarted else 0, has_restarted, None, list(connections), {"t": 1}, [], [])
    return account_of([part], [], inf, is_complete=True).clients


def at_end(at, until=None, *, listed_at=None, **fields):
    """Returns a connection that fetches from the end, after 3 records."""
    fetching = reader(at, until, listed_ends=(("t", 0, 3, listed_at),) if listed_at else (), **fields)
    facts = {"was_empty": False, "at_beginning": False, "skipped": Figure(3, 3)}
    return fetching._replace(reads=[fetching.reads[0]._replace(start=3, sent_end=3, **facts)])


def from_beginning(at, until=None):
    fetching = reader(at, until)
    facts = {"was_empty": False, "at_end": False, "has_responses": True, "sent": Figure(3, 3), "sent_end": 3}
    return fetching._replace(reads=[fetching.reads[0]._replace(**facts)])


@pytest.mark.parametrize("reads_since", [RESTART - 50, RESTART + 1])
def test_a_member_that_rejoins_is_not_said_not_to_fetch(reads_since):
    rejoined = connection(110, groups=[membership("g", 110)._replace(assigned=[("t", 0)])])
    texts = [each.text for each in entries(at_end(reads_since, broker=2), rejoined)]
    assert not [text for text in texts if "did not fetch" in text or "no group" in text]
    assert "did not fetch" in entries(rejoined)[0].text


def test_a_member_is_not_said_not_to_have_joined():
    looks_up = connection(110, groups=[membership("g", 110, [1])._replace(standing="assign", member_id="")])
    assert not [each for each in entries(member("g", 50, broker=2), looks_up) if "without joining" in each.text]


def test_two_groups_that_reconnect_together_stay_apart():
    before = member("a", 1), from_beginning(2, 50), member("b", 20), at_end(21, 50, listed_at=21)
    found = entries(*before, at_end(51), at_end(52), has_restarted=False)
    origins = {tuple(use.group for use in each.groups): each.reads[0].origins for each in found if each.groups}
    assert origins == {("a",): ["beginning"], ("b",): ["end"]}
    assert not [each.text for each in found if "no group" in each.text or "last fetched" in each.text]


def test_the_skip_of_one_group_is_not_counted_for_another_in_its_entry():
    connections = member("a", 1), member("b", 1), at_end(2, listed_at=2), from_beginning(3)
    [entry] = entries(*connections, has_restarted=False)
    assert entry.reads[0].skipped == Figure()


@pytest.mark.parametrize(("listed_at", "is_reset"), [(110, True), (111, False), (None, False)])
@pytest.mark.parametrize("earlier", [[], [from_beginning(1, 50)]])
def test_a_consumer_without_a_group_starts_at_the_end_if_it_lists_it_only_before(earlier, listed_at, is_reset):
    found = entries(*earlier, at_end(110, listed_at=listed_at), has_restarted=not earlier)
    assert found[0].text.startswith("no group: started at the end of t, after 3 records") == is_reset


def test_a_member_whose_fetches_have_all_failed_is_not_said_not_to_fetch():
    joined = connection(1, groups=[membership("g", 1)._replace(assigned=[("t", 0)])])
    failing = reader(2)._replace(reads=[], errors=[Failure("Fetch", "OFFSET_OUT_OF_RANGE", "t", False)])
    assert not [each.text for each in entries(joined, failing, has_restarted=False) if "did not fetch" in each.text]


@pytest.mark.parametrize(("assignments", "claim"), [(0, "before it had partitions"), (1, "without leaving")])
def test_nothing_is_denied_of_a_member_that_was_here_before_the_restart(assignments, claim):
    left = connection(50, 150, groups=[membership("g", 50)._replace(assignments=assignments)])
    assert claim in entries(left, has_restarted=False)[0].text
    assert claim not in entries(left)[0].text
