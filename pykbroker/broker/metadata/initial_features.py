"""Computes a new cluster's feature levels (Formatter.calculateEffectiveFeatureLevels, KIP-1022).

Applies the options of the format commands on top of features.default_levels.
"""

from collections.abc import Iterable, Mapping

from pykbroker.broker.metadata.features import KRAFT_VERSION, default_levels, highest_metadata_version
from pykbroker.broker.metadata.image import METADATA_VERSION
from pykbroker.protocol import LATEST_KAFKA
from pykbroker.protocol.feature_levels import (
    FEATURES,
    LATEST_METADATA_VERSION,
    LATEST_PRODUCTION_METADATA_VERSION,
    METADATA_VERSIONS,
    MINIMUM_METADATA_VERSION,
)


class InvalidFeature(ValueError):
    """An invalid feature or release option. The message lists the valid choices."""


def metadata_version_of(release: str, *, unstable: bool) -> int:
    """Returns the metadata.version of a release such as 4.4-IV0 or 4.4 (MetadataVersion.fromVersionString).

    A name without -IV selects that release's last stable level. A patch number is ignored. Raises InvalidFeature.
    """
    wanted = ".".join(release.split(".")[:2])
    highest = highest_metadata_version(unstable=unstable)
    known = [entry for level, entry in METADATA_VERSIONS.items() if level <= highest]
    for entry in reversed(known):
        # As in Kafka, a name without -IV, such as 4.4, matches only stable levels.
        if wanted == entry.version or (wanted == entry.short and entry.is_production):
            return entry.level
    names = ", ".join(entry.version for entry in known)
    raise InvalidFeature(f"{release} is not a known release; choose one of {names}")


def parse_levels(texts: Iterable[str]) -> dict[str, int]:
    """Parses NAME=LEVEL strings. For a duplicate name, the last one wins. Raises InvalidFeature."""
    levels = {}
    for text in texts:
        name, equals, level = (part.strip() for part in text.partition("="))
        if not equals or not level.isdecimal() or int(level) > 0x7FFF:
            raise InvalidFeature(f"{text} must be NAME=LEVEL with a number as level, e.g. share.version=1")
        levels[name] = int(level)
    return levels


def initial_levels(
    release: int | None, chosen: Mapping[str, int], *, has_dynamic_quorum: bool, unstable: bool
) -> dict[str, int]:
    """Returns each feature's level, in the order in which they are written. Includes kraft.version and level 0.

    `release` is a metadata.version, or None for the highest. `chosen` holds the levels that the user gave. Raises
    InvalidFeature.
    """
    for name in chosen:
        if name not in FEATURES and name != METADATA_VERSION:
            raise InvalidFeature(
                f"{name} is not a feature of Kafka {LATEST_KAFKA}; choose from {', '.join(sorted(FEATURES))}"
            )
    levels = default_levels(_metadata_version(release, chosen.get(METADATA_VERSION), unstable=unstable))
    levels[KRAFT_VERSION] = int(has_dynamic_quorum)
    levels |= chosen
    _check_quorum(levels[KRAFT_VERSION], has_dynamic_quorum=has_dynamic_quorum)
    for name in FEATURES:
        _check_level(name, levels)
    return levels


def _metadata_version(release: int | None, chosen: int | None, *, unstable: bool) -> int:
    if chosen is None:
        return release or highest_metadata_version(unstable=unstable)
    if release is not None:
        raise InvalidFeature(f"{METADATA_VERSION}={chosen} and a release are both given: leave one of them out")
    if not MINIMUM_METADATA_VERSION <= chosen <= LATEST_METADATA_VERSION:
        raise InvalidFeature(
            f"{METADATA_VERSION}={chosen} does not exist: levels are "
            f"{MINIMUM_METADATA_VERSION} to {highest_metadata_version(unstable=unstable)}"
        )
    if chosen > highest_metadata_version(unstable=unstable):
        raise InvalidFeature(
            f"{METADATA_VERSION}={chosen} ({METADATA_VERSIONS[chosen].version}) is not yet stable: choose at most "
            f"{LATEST_PRODUCTION_METADATA_VERSION}, or set unstable.feature.versions.enable=true"
        )
    return chosen


def _check_quorum(level: int, *, has_dynamic_quorum: bool) -> None:
    if level == 0 and has_dynamic_quorum:
        raise InvalidFeature(
            f"{KRAFT_VERSION}=0 needs voters in controller.quorum.voters, which is not set; without it the quorum is "
            f"dynamic: leave {KRAFT_VERSION} out"
        )
    if level and not has_dynamic_quorum:
        raise InvalidFeature(
            f"{KRAFT_VERSION}={level} is for dynamic quorums: leave controller.quorum.voters out, set "
            "controller.quorum.bootstrap.servers, and choose one of --standalone, --initial-controllers and "
            "--no-initial-controllers"
        )


def _check_level(name: str, levels: Mapping[str, int]) -> None:
    level = levels[name]
    entry = next((each for each in FEATURES[name].levels if each.level == level), None)
    if entry is None:
        feature = FEATURES[name]
        raise InvalidFeature(f"{name} has no level {level}, only {feature.minimum} to {feature.latest_production}")
    for other, needed in entry.needs.items():
        if levels.get(other, 0) < needed:
            raise InvalidFeature(
                f"{name}={level} needs {other}={needed} or higher, but {other} is {levels.get(other, 0)}"
            )
