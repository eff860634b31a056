"""Rates and group health in the flow view, computed from one simulated sample per second."""

from types import SimpleNamespace

import pytest
from trio.testing import assert_checkpoints, assert_no_checkpoints

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.state.model import Count, Group, Member, Offsets
from pykbroker.workbench.web.api.flow import steps
from pykbroker.workbench.web.api.flow.picture import Picture
from pykbroker.workbench.web.api.flow.scan import Changes, Trouble, _Scan

MEMBER = Member("m", "reader", "host", frozenset("t"), frozenset([("t", 0)]))


def apply(picture, changes, second):
    list(picture.take({1: changes}, second))
    list(picture.update({1: changes}, second))


def sample(picture, second, end, offset, *, start=0, runs=True, topic_id="a", markers=0, **more):
    members, subscribed = ([MEMBER], ["t"]) if runs else ([], [])
    offsets = {} if offset is None else {"t": {0: offset}}
    group = Group("g", "classic", "Stable", members, subscribed, offsets)
    led = {0: Offsets(start, end, end - markers, end, size=10 * end)}
    changes = Changes("", False, False, 0, {"t": (topic_id, 1, led, {})}, {"g": group}, [], [], [])
    apply(picture, [changes._replace(**more)], second)
    return picture.groups["g"]


def health_sequence(end, offset, *, every=5, runs=lambda _: True):
    """Returns the health states during two minutes. `end`, `offset` and `runs` are functions of the second."""
    picture, healths = Picture(), []
    for second in range(120):
        health = sample(picture, second, end(second), offset(second - second % every), runs=runs(second)).health
        if [health] != healths[-1:]:
            healths.append(health)
    return " ".join(healths)


def steady(second):
    return 100 * second


@pytest.mark.parametrize("every", [1, 5, 30])
@pytest.mark.parametrize("end", [steady, lambda s: s // 7, lambda s: s // 17 * 10_000, lambda s: s**3])
def test_health_of_a_healthy_group_never_changes(end, every):
    assert health_sequence(end, lambda second: end(max(second - 1, 0)), every=every) == "keeps_up"


@pytest.mark.parametrize("every", [1, 3, 5, 7, 30])
def test_a_slow_group_falls_behind(every):
    assert health_sequence(steady, lambda second: 70 * second, every=every) == "keeps_up falls_behind"


def test_a_group_that_no_longer_commits_is_stuck():
    assert health_sequence(steady, lambda second: steady(min(second, 20))) == "keeps_up stuck"


def test_transaction_marker_does_not_count_as_lag():
    picture = Picture()
    for second in range(120):
        group = sample(picture, second, 11, 10, markers=1)
        assert (group.health, group.lag) == ("keeps_up", 0)


def test_stopped_group_piles_up_lag_and_catches_up_after_a_restart():
    def offset(second):
        return min(steady(second), 1000 + 300 * max(second - 60, 0))

    assert (
        health_sequence(steady, offset, runs=lambda s: not 10 < s < 60)
        == "keeps_up piles_up behind catches_up keeps_up"
    )
    assert health_sequence(lambda _: 50, lambda _: 10, runs=lambda _: False) == "stopped"


def test_a_group_that_commits_without_members_is_not_stopped():
    assert health_sequence(steady, steady, runs=lambda _: False).partition("keeps_up")[1:] == ("keeps_up", "")


def test_an_offset_is_past_the_end_only_if_it_stays_there():
    assert health_sequence(steady, lambda second: steady(second) + 3) == "keeps_up"
    assert health_sequence(lambda _: 50, lambda _: 900) == "keeps_up past_end"


def test_deleted_records_count_neither_as_lag_nor_as_consumed():
    assert sample(picture := Picture(), 0, 100, 10, start=80).lag == 20
    assert sample(picture, 1, 120, 10, start=120).rates == {"t": 0}
    assert sample(picture, 2, 120, 120, start=120).rates == {"t": 0}


def test_open_warning_marks_only_its_own_group():
    picture = Picture()
    assert sample(picture, 0, 5, 5, troubles=[Trouble("idle_member", "g", "t", None)]).is_troubled
    assert not sample(picture, 1, 5, 5, troubles=[Trouble("idle_member", "other", "t", None)]).is_troubled


@pytest.mark.parametrize("pause", [1, 20])
def test_rates_are_computed_per_topic_group_and_client(pause):
    picture, records = Picture(), 100 * pause
    moved = {"written": [("shop", "t", records)], "fetched": [("reader", "t", 10 * records), ("cat", "t", records)]}
    for second in range(0, 61, pause):
        group = sample(picture, second, steady(second), None, **moved)
    assert (picture.topics["t"].rate, group.rates) == (100, {"t": 100})
    assert (picture.writers, picture.lone_readers) == ({"t": {"shop": 100}}, {"t": {"cat": 10}})
    sample(picture, 60 + pause, 6000, None, runs=False, topics={}, **moved)
    assert list(picture.lone_readers["t"]) == ["cat"]
    sample(picture, 500, 6000, None, topics={})
    assert (picture.topics["t"].rate, picture.writers, picture.lone_readers) == (0, {}, {})


def transactional(second, markers):
    """Returns a topic that gets five records per second, each with a marker."""
    end = 10 * second
    return {"t": ("a", 1, {0: Offsets(0, end, end, end, counts={0: Count(5 * second)})}, {0: markers})}


@pytest.mark.parametrize(("offset", "rate"), [(lambda second: 10 * second, 5), (lambda second: 4 * second, 2)])
def test_rates_count_no_transaction_markers(offset, rate):
    picture = Picture()
    for second in range(60):
        markers = 5 * (second % 40)  # the broker's count restarts once
        group = sample(picture, second, 0, offset(second), topics=transactional(second, markers))
    assert (picture.topics["t"].rate, group.rates) == (5, {"t": rate})


def test_rate_without_commits_follows_the_size_of_new_records():
    picture = Picture()
    for second in range(20):
        end, size = 100 + 20 * second, 1_000_000 + 200 * second
        topics = {"t": ("a", 1, {0: Offsets(0, end, end, end, size)}, {})}
        group = sample(picture, second, 0, None, topics=topics, fetched=[("reader", "t", 200)])
    assert group.rates == {"t": 20}


def test_lag_history_keeps_15_minutes_and_resets_with_a_new_topic_id():
    picture = Picture()
    for second in range(1000):
        group = sample(picture, second, second, 0)
    assert group.positions["t", 0].lags.between(0, 1000) == list(range(99, 1000))
    assert sample(picture, 1000, 3, 0, topic_id="b").positions["t", 0].lags.between(0, 1000) == [3]


def test_group_stays_listed_for_a_minute_without_its_coordinator():
    group = sample(picture := Picture(), 0, 10, 5)
    apply(picture, [], 1)
    assert (list(picture.groups), group.health, group.lag) == (["g"], "unknown", None)
    apply(picture, [], 62)
    assert not picture.groups


def test_fetches_of_a_client_id_that_two_groups_share_count_once():
    picture, groups = Picture(), {name: Group(name, "classic", "Stable", [MEMBER], ["t"], {}) for name in "gh"}
    for second in range(20):
        sample(picture, second, steady(second), None, groups=groups, fetched=[("reader", "t", 2000)])
    assert [group.rates for group in picture.groups.values()] == [{"t": 100}] * 2


@pytest.mark.parametrize(("seconds_per_step", "expected"), [(0, assert_no_checkpoints), (1, assert_checkpoints)])
async def test_the_steps_yield_to_other_tasks_only_after_a_time_slice(monkeypatch, seconds_per_step, expected):
    done = []
    monkeypatch.setattr(steps, "monotonic", lambda: seconds_per_step * len(done))
    with expected():
        await steps.run(done.append(number) for number in range(2))
    assert done == [0, 1]


def test_a_stale_high_watermark_puts_no_offset_past_the_end():
    picture, topics = Picture(), {"t": ("a", 1, {0: Offsets(0, 40, 40, log_end=50)}, {})}
    assert [sample(picture, second, 0, 50, topics=topics).health for second in range(3)] == ["keeps_up"] * 3


@pytest.mark.parametrize("every", [1, 3, 5, 7, 30])
def test_the_rate_of_a_slow_group_does_not_depend_on_when_it_commits(every):
    picture = Picture()
    rates = [sample(picture, second, steady(second), 70 * (second - second % every)).rates for second in range(150)]
    assert rates[90:] == [{"t": 70}] * 60


def test_the_rate_of_a_group_leaves_out_aborted_records():
    picture = Picture()
    for second in range(30):  # each second, 5 records are committed and 5 aborted, with a marker each
        end = 12 * second
        topics = {"t": ("a", 1, {0: Offsets(0, end, end, end, counts={0: Count(5 * second)})}, {0: 2 * second})}
        group = sample(picture, second, 0, end, topics=topics)
    assert (picture.topics["t"].rate, group.rates) == (10, {"t": 5})


@pytest.mark.slow
def test_a_partition_that_is_added_during_a_sample_is_counted():
    async def begin(cluster):
        [node] = cluster.nodes.serving()
        scan = _Scan(SimpleNamespace(broker=node.broker, client=None, nursery=None))
        next(steps := scan._scan_topics())
        return scan, steps

    async def finish(_):
        list(steps)
        return scan._topics.known["t"]

    with KafkaBroker(topics={"t": 1}) as kafka:
        scan, steps = kafka._call(begin)
        assert main(["topics", "alter", "t", "-p", "2", "-b", kafka.bootstrap_servers]) == 0
        kafka.produce("t", "v", partition=1)
        _, count, led, _ = kafka._call(finish)
    assert (count, set(led)) == (2, {0, 1})
