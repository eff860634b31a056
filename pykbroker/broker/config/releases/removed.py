"""Recognizes and reports the configs and values that Kafka 4.4 rejects or has removed, and earlier releases accept."""

from collections.abc import Mapping
from functools import cache
from typing import Literal

from pykbroker.broker.config.definitions import Row
from pykbroker.broker.config.types import LATEST, Definitions, is_valid
from pykbroker.events.removed import RemovedInKafka4, note_removed
from pykbroker.protocol.releases.configs import CHANGES
from pykbroker.text.release_option import release_option

Kind = Literal["broker", "topic"]


def last_release_with(kind: Kind, name: str, text: str) -> str | None:
    """Returns the last release that has this config and value, or None if that is Kafka 4.4 or no release."""
    history = _history(kind).get(name)
    if history is None or _has(LATEST, kind, name, text):
        return None
    return next((release for release, row in history if is_valid(name, text, row)), None)


def is_of_other_release(definitions: Definitions, kind: Kind, name: str, text: str) -> bool:
    """Returns whether an earlier release has this config and value, and `definitions` do not."""
    return last_release_with(kind, name, text) is not None and not _has(definitions, kind, name, text)


def without_other_releases(definitions: Definitions, kind: Kind, texts: Mapping[str, str]) -> dict[str, str]:
    return {name: text for name, text in texts.items() if not is_of_other_release(definitions, kind, name, text)}


def version_hint(kind: Kind, name: str, text: str) -> str:
    """Returns the end of a message about a rejected config, which names the option to accept it. It may be empty."""
    release = last_release_with(kind, name, text)
    return "" if release is None else f"; Kafka {release} accepts it, and so does {release_option(release)}"


def note_settings(definitions: Definitions, kind: Kind, texts: Mapping[str, str], client_id: str | None) -> list[str]:
    """Records those of `texts` that Kafka 4.4 rejects or ignores, and returns the names that this node rejects.

    `client_id` is None for the node's own settings.
    """
    rejected = []
    for name in sorted(_history(kind).keys() & texts.keys()):
        text = texts[name]
        if last_release_with(kind, name, text) is None:
            continue
        is_removed = name not in _table(LATEST, kind)
        use = name if is_removed else f"{name}={text.strip()}"
        # Every release accepts broker configs that it does not know.
        is_ignored = is_removed and kind == "broker"
        was_accepted = is_ignored or _has(definitions, kind, name, text)
        note_removed(RemovedInKafka4(client_id, "ignored setting" if is_ignored else "setting", use, was_accepted))
        if not was_accepted:
            rejected.append(name)
    return rejected


@cache
def _history(kind: Kind) -> dict[str, list[tuple[str, Row]]]:
    """Returns the earlier definitions of each config with their last release, newest first."""
    history: dict[str, list[tuple[str, Row]]] = {}
    for name, release, row in CHANGES[kind]:
        history.setdefault(name, []).append((release, row))
    return history


def _has(definitions: Definitions, kind: Kind, name: str, text: str) -> bool:
    row = _table(definitions, kind).get(name)
    return row is not None and is_valid(name, text, row)


def _table(definitions: Definitions, kind: Kind) -> Mapping[str, Row]:
    return definitions.broker if kind == "broker" else definitions.topic
