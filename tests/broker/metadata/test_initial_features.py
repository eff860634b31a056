"""Tests the feature levels of a new cluster. The expected values are from kafka-storage 4.4.0."""

import pytest

from pykbroker.broker.metadata.initial_features import InvalidFeature, initial_levels, metadata_version_of, parse_levels
from tests.support.metadata_logs import FRESH_LEVELS

Levels = dict[str, int]


def levels(release: int | None = None, *, dynamic: bool = False, unstable: bool = False, **chosen: int) -> Levels:
    named = {name.replace("_", "."): level for name, level in chosen.items()}
    return initial_levels(release, named, has_dynamic_quorum=dynamic, unstable=unstable)


def test_default_levels_equal_those_of_automatic_formatting() -> None:
    made = levels()
    assert {name: level for name, level in made.items() if level} == FRESH_LEVELS


@pytest.mark.parametrize(
    ("release", "level"),
    [
        ("4.4", 33), ("4.4.0", 33), ("4.4-IV1", 32), ("4.3", 30), ("4.3.1", 30), ("4.3-IV0", 30), ("4.2", 29),
        ("4.2-IV0", 28), ("4.0", 25), ("3.7.1", 19),
        ("3.3", 7),
    ],
)  # fmt: skip
def test_release_name_maps_to_its_metadata_version(release: str, level: int) -> None:
    assert metadata_version_of(release, unstable=False) == level


@pytest.mark.parametrize("release", ["9.9", "4.5", "4.5-IV0", "4", "", "4.3-IV1"])
def test_error_for_an_unknown_release_lists_the_known_ones(release: str) -> None:
    with pytest.raises(InvalidFeature, match=r"is not a known release; .* 3.3-IV3, .* 4.4-IV2$"):
        metadata_version_of(release, unstable=False)


def test_an_unstable_level_has_no_short_name() -> None:
    assert metadata_version_of("4.5-IV0", unstable=True) == 34
    with pytest.raises(InvalidFeature):
        metadata_version_of("4.5", unstable=True)


def test_default_feature_levels_depend_on_the_release() -> None:
    at_4_0 = levels(25)
    assert at_4_0 == {
        "metadata.version": 25,
        "eligible.leader.replicas.version": 0,
        "group.version": 1,
        "kraft.version": 0,
        "share.version": 0,
        "streams.version": 0,
        "transaction.version": 2,
    }
    assert {name for name, level in levels(19).items() if level} == {"metadata.version"}
    assert levels(unstable=True)["metadata.version"] == 34


def test_explicit_levels_override_the_defaults() -> None:
    assert levels(share_version=0)["share.version"] == 0
    assert levels(metadata_version=29)["metadata.version"] == 29
    assert levels(transaction_version=1)["transaction.version"] == 1


def test_kraft_version_must_match_the_quorum_type() -> None:
    assert levels(dynamic=True)["kraft.version"] == 1
    assert levels(dynamic=True, kraft_version=1)["kraft.version"] == 1
    with pytest.raises(InvalidFeature, match=r"kraft.version=0 needs voters in controller.quorum.voters"):
        levels(dynamic=True, kraft_version=0)
    with pytest.raises(InvalidFeature, match=r"kraft.version=1 is for dynamic quorums"):
        levels(kraft_version=1)


@pytest.mark.parametrize(
    ("release", "chosen", "message"),
    [
        (
            None,
            {"foo": 1},
            "foo is not a feature of Kafka 4.4; choose from eligible.leader.replicas.version, group.version",
        ),
        (None, {"share_version": 7}, "share.version has no level 7, only 0 to 2"),
        (30, {"metadata_version": 29}, "metadata.version=29 and a release are both given"),
        (None, {"metadata_version": 99}, "metadata.version=99 does not exist: levels are 7 to 33"),
        (None, {"metadata_version": 34}, r"metadata.version=34 \(4.5-IV0\) is not yet stable"),
        (
            21,
            {"eligible_leader_replicas_version": 1},
            "needs metadata.version=23 or higher, but metadata.version is 21",
        ),
    ],
)
def test_invalid_feature_choice_is_rejected_with_a_reason(
    release: int | None, chosen: dict[str, int], message: str
) -> None:
    named = {name.replace("_", "."): level for name, level in chosen.items()}
    with pytest.raises(InvalidFeature, match=message):
        initial_levels(release, named, has_dynamic_quorum=False, unstable=False)


def test_levels_are_parsed() -> None:
    assert parse_levels(["share.version=0", " group.version = 1", "share.version=1"]) == {
        "share.version": 1,
        "group.version": 1,
    }


@pytest.mark.parametrize("text", ["foo", "share.version=x", "share.version=", "share.version=-1", "a=40000"])
def test_malformed_feature_level_is_rejected(text: str) -> None:
    with pytest.raises(InvalidFeature, match="must be NAME=LEVEL"):
        parse_levels([text])
