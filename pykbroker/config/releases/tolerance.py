"""Handles what an earlier Kafka release rejects or ignores, although pykbroker accepts it by default."""

from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from pykbroker.config.values import BrokerValues
from pykbroker.events.removed import Tolerated, note_tolerated
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.releases.configs import ADDED
from pykbroker.protocol.releases.release import RELEASES, Release
from pykbroker.protocol.releases.table import Behaviour

LOG = get_logger("pykbroker.config")
OWN_SETTINGS = "the broker's configuration"
_MAX_ELEMENTS = 10  # more than any list with a later value can have


class Tolerance(NamedTuple):
    """A rejection of `release` that applies only with pykbroker.kafka.strict=true."""

    release: Release
    is_strict: bool

    def note(self, what: str, subject: str) -> None:
        """Records that the node has accepted `what`, because it is not strict."""
        tolerate(self.release, Tolerated(what, subject), "; pykbroker.kafka.strict=true rejects it")


def tolerance_for(config: BrokerValues, behaviour: Behaviour) -> Tolerance | None:
    """Returns how the node treats a rejection, or None if its release does not have `behaviour`."""
    if config.release is None or behaviour not in config.release.behaviours:
        return None
    return Tolerance(config.release, config.is_strict)


def tolerate(release: Release, use: Tolerated, hint: str = "") -> None:
    """Records a use for the summary of --kafka-versions, and logs the first of its kind that `release` rejects."""
    note_tolerated(use)
    if not use.is_ignored:
        _warn_once(release, use.what, hint)


@cache
def _warn_once(release: Release, what: str, hint: str) -> None:
    LOG.warning("Apache Kafka %s would have rejected %s%s", release, what, hint)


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
