"""Handles what an earlier Kafka release rejects or ignores, although pykbroker accepts it."""

from collections.abc import Iterator
from functools import cache

from pykbroker.events.removed import Tolerated, note_tolerated
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.releases.configs import ADDED
from pykbroker.protocol.releases.release import RELEASES, Release

LOG = get_logger("pykbroker.config")
OWN_SETTINGS = "the broker's configuration"
_MAX_ELEMENTS = 10  # more than any list with a later value can have


def tolerate(release: Release, use: Tolerated) -> None:
    """Records a use for the summary of --kafka-versions, and logs the first of its kind that `release` rejects."""
    note_tolerated(use)
    if not use.is_ignored:
        _warn_once(release, use.what)


@cache
def _warn_once(release: Release, what: str) -> None:
    LOG.warning("Apache Kafka %s would have rejected %s", release, what)


def later_settings(release: Release, kind: str, name: str, text: str, subject: str) -> Iterator[Tolerated]:
    """Yields the config if `release` does not have it yet, and otherwise its values that came later."""
    if _is_later(release, kind, name):
        # Every release accepts broker configs that it does not know.
        yield Tolerated(f"the {kind} setting {name}", subject, is_ignored=kind == "broker")
    elif kind == "broker":
        for value in text.lower().split(",", _MAX_ELEMENTS):
            if _is_later(release, kind, setting := f"{name}={value.strip()}"):
                yield Tolerated(f"the {kind} setting {setting}", subject)


def _is_later(release: Release, kind: str, setting: str) -> bool:
    first = ADDED.get((kind, setting))
    return first is not None and RELEASES.index(first) > RELEASES.index(release.name)
