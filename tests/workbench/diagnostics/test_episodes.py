"""A finding is reported once, counted when it repeats, and reported again when it ends."""

from pykbroker.workbench.diagnostics.episodes import MAX_OPEN_EPISODES, MAX_REPORTED_EPISODES, Episodes
from pykbroker.workbench.diagnostics.rule import Finding, Over


def play(episodes, now, *said, rule="cause", is_state=False):
    for one in said:
        episodes.take(rule, one, now, is_state=is_state)
    return [(one.finding.text, one.count, one.has_ended) for one in episodes.settle(now)]


def fresh():
    return Episodes({"cause": (), "consequence": ("cause",)})


def test_repeated_finding_is_reported_once_and_ends_when_it_stops():
    episodes, said = fresh(), Finding("a", "text", times=2, lasts=10)
    assert play(episodes, 0, said) == []
    assert play(episodes, 1, said) == [("text", 2, False)]
    assert play(episodes, 2, said) == play(episodes, 12) == []
    assert play(episodes, 13) == [("text", 3, True)]


def test_state_is_reported_once_it_has_lasted_without_a_break():
    episodes, said = fresh(), Finding("a", "text", after=5)
    assert play(episodes, 0, said, is_state=True) == play(episodes, 4) == play(episodes, 6, said, is_state=True) == []
    assert play(episodes, 11, said, is_state=True) == [("text", 1, False)]
    assert play(episodes, 12) == [("text", 1, True)]


def test_finding_that_ends_before_it_is_reported_is_dropped():
    assert play(fresh(), 0, Finding("a", "text"), Over("a")) == []


def test_consequence_is_not_reported_while_its_cause_is():
    episodes = fresh()
    play(episodes, 0, Finding("a", "died", group="billing"))
    same, other = Finding("b", "same", group="billing"), Finding("c", "other", group="mail")
    assert play(episodes, 1, same, other, rule="consequence") == [("other", 1, False)]


def test_past_event_is_no_cause():
    episodes = fresh()
    play(episodes, 0, Finding("a", "was removed", group="billing", may_be_cause=False))
    assert play(episodes, 1, Finding("b", "idle", group="billing"), rule="consequence") == [("idle", 1, False)]


def test_number_of_episodes_is_bounded():
    episodes = fresh()
    for now in range(0, 2000, 100):
        play(episodes, now, *(Finding((now, number), "text") for number in range(500)))
        assert len(episodes.open()) <= MAX_OPEN_EPISODES
    assert len(episodes.reported) == MAX_REPORTED_EPISODES
