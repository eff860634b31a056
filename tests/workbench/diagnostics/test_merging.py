from pykbroker.workbench.diagnostics.event import Event
from pykbroker.workbench.diagnostics.merging import Merger, distinct


def event(number=1, **changes):
    names = {"rule": "r", "group": None, "topic": "t", "client": "c"}
    return {"id": number, "text": "x", "time": 0, "count": 1, "ended": False, "resolved": False, **names, **changes}


def test_a_merged_event_starts_with_the_first_broker_and_ends_with_the_last():
    merger = Merger()
    assert merger.take(1, event(text="3 times"))["text"] == "3 times"
    assert merger.take(2, event(7, text="5 times", time=500)) is None
    assert merger.take(1, event(ended=True)) is None
    assert merger.events() == [event(text="5 times", count=2)]
    assert merger.take(2, event(7, ended=True))["ended"]
    assert merger.take(3, event()) == event()


def test_events_of_different_topics_or_of_the_same_broker_are_not_merged():
    assert len(Merger().take_all([(1, event()), (1, event(2)), (2, event(topic="u"))])) == 3


def test_the_events_of_a_stopped_broker_end_and_are_removed():
    merger = Merger()
    merger.take_all([(1, event()), (2, event())])
    assert merger.take_all([(2, event())]) == []
    assert merger.take_all([]) == [event(ended=True)]
    assert merger.events() == []


def test_an_event_whose_update_names_another_client_still_ends_and_is_removed():
    merger = Merger()
    merger.take_all([(1, event())])
    assert merger.take_all([(1, event(client="other"))]) == []
    assert merger.take_all([]) == [event(client="other", ended=True)]
    assert merger.events() == []


def test_a_merged_event_is_resolved_only_if_every_broker_has_seen_the_cure():
    merger, cured = Merger(), event(ended=True, resolved=True)
    merger.take_all([(1, event()), (2, event())])
    assert merger.take_all([(1, cured), (2, event(ended=True))]) == [event(ended=True, count=2)]
    assert Merger().take(1, cured) == cured


def test_one_problem_is_listed_once_although_the_brokers_know_other_names():
    denials = [event(rule="missing_permission", client=client) for client in "ab"]
    typos = [event(rule="unknown_topic", group=group) for group in (None, "g")]
    merger = Merger()
    merger.take_all(list(enumerate(denials + typos)))
    assert [(one["count"], one["group"]) for one in merger.events()] == [(2, None), (2, "g")]


def test_a_report_has_the_earliest_confirmed_event_of_each_problem():
    subscribes = Event(1, "unknown_topic", "subscribes", 5.0, "warning", 1, False, "g", "paymnts", "app")
    asks = subscribes._replace(text="keeps asking", time=9.0, group=None)
    unconfirmed = [asks._replace(id=0, time=1.0, topic=topic) for topic in ("paymnts", "ordrs", "bils")]
    assert distinct({1: [asks], 2: [subscribes], 3: unconfirmed}) == [subscribes, *unconfirmed[1:]]
