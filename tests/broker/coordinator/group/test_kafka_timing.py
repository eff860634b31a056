"""The setting behind --kafka-timing, and the detection of rebalances that it would avoid."""

import pytest

from pykbroker.broker.config.definitions import BROKER
from pykbroker.broker.config.describe import describe_broker, describe_group
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.parse import load
from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings
from pykbroker.broker.coordinator.group.share.settings import ShareSettings
from pykbroker.broker.coordinator.group.streams.settings import StreamsSettings
from pykbroker.protocol.enums import ConfigSource
from tests.broker.coordinator.group.classic.test_adaptive_delay import DELAY, TOPICS, arrives, assignment, new_play
from tests.broker.coordinator.group.consumer.plays import ConsumerPlay, joins
from tests.broker.coordinator.group.plays import GROUP, in_state, sync
from tests.support.playbook import after, answered, nothing

ON = "pykbroker.kafka.timing=true"


def test_every_group_timing_has_kafkas_default():
    config = load(None, {}, [ON])
    kafkas = {name: row[1] for name, row in BROKER.items() if name.startswith("group.") and name.endswith(".ms")}
    assert {name: config.get(name) for name in kafkas} == kafkas


@pytest.mark.parametrize("kind", [ConsumerSettings, ShareSettings, StreamsSettings])
@pytest.mark.parametrize(("value", "is_fixed"), [(" True", True), ("false", False)])
def test_heartbeats_are_not_adaptive(kind, value, is_fixed):
    config = load(None, {}, [f"pykbroker.kafka.timing={value}"])
    assert kind(config, lambda: TOPICS).has_heartbeat_interval(GROUP) == is_fixed


def test_explicit_values_and_bounds_win():
    variables = {"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0", "KAFKA_GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS": "7"}
    config = load(None, variables, [ON])
    assert (config.group_initial_rebalance_delay_ms, config.group_share_assignment_interval_ms) == (0, 7)


@pytest.mark.parametrize("version", ["", "4.2"])
def test_kafkas_timings_are_described_as_defaults(version):
    settings = [ON, f"pykbroker.kafka.version={version}", "group.share.assignment.interval.ms=7"]
    configs = DynamicBrokerConfig(load(None, {}, settings), 1)
    entries = describe_group(configs.group_config(GROUP), configs.levels)
    entries += describe_broker(configs.current, configs.levels)
    described = {entry.name: (entry.value, [synonym[1:] for synonym in entry.synonyms]) for entry in entries}
    static, default = ConfigSource.STATIC_BROKER_CONFIG, ConfigSource.DEFAULT_CONFIG
    assert described["share.assignment.interval.ms"] == ("7", [("7", static), ("1000", default)])
    assert described["consumer.assignment.interval.ms"] == ("1000", [("1000", default)])
    assert described["consumer.heartbeat.interval.ms"] == ("5000", [("5000", default)])
    assert described[DELAY] == ("3000", [("3000", default)])


def test_these_settings_are_not_described():
    configs = DynamicBrokerConfig(load(None, {}, [ON]), 1)
    assert not [each for each in describe_broker(configs.current, configs.levels) if each.name.startswith("pykbroker.")]


def test_groups_and_members_are_listed_in_kafkas_order():
    groups, members = ["grp-1", "grp-4"], ["member-1", "member-2"]
    play = ConsumerPlay()
    for group in groups:
        for member in members:
            play << joins(member, group_id=group) >> answered(member)
    assert [entry.group_id for entry in play.shard.list_groups(frozenset(), frozenset())] == groups[::-1]
    assert [entry.member_id for entry in play.shard.describe_consumer_group("grp-1").members] == members[::-1]


def test_an_invalid_value_is_rejected():
    with pytest.raises(ConfigError, match=r"pykbroker\.kafka\.timing=.*true or false"):
        load(None, {}, ["pykbroker.kafka.timing=ture"])


def test_members_that_start_apart_share_the_first_generation():
    play = new_play(None, ON) << arrives("a") << after(0.7) << arrives("b") << after(5.29) >> nothing
    play << after(0.02) >> answered("a", generation_id=1) >> answered("b", generation_id=1)


@pytest.mark.parametrize(
    ("settings", "first", "seconds", "is_early"),
    [
        ([], "a", 2.9, True),
        ([], "a", 3.1, False),
        ([], "ab", 5.9, True),
        ([], "ab", 6.1, False),
        ([f"{DELAY}=0"], "a", 0.7, False),
    ],
)
def test_a_rebalance_is_early_only_if_kafka_would_have_avoided_it(settings, first, seconds, is_early):
    play = new_play(None, *settings)
    for name in first:
        play << arrives(name)
    play << after(0.2)
    for name in first:
        play >> answered(name, generation_id=1)
    play << sync("a", {"a": assignment("t")}) >> answered("a") >> in_state("Stable")
    play << after(seconds - 0.2) << arrives("late")
    assert (play.shard.groups.get(GROUP).early_rebalance_at >= 0) == is_early
