"""Explains why settings have no effect in pykbroker. Imported only if there are such settings."""

from collections.abc import Iterable

from pykbroker.broker.config.documentation import WITHOUT_EFFECT
from pykbroker.broker.config.known_names import PLUGIN_NAMES, PLUGIN_PREFIXES, base_name


def without_effect(names: Iterable[str]) -> str:
    """Returns a text that lists the settings, grouped by the reason why they have no effect."""
    by_reason: dict[str, list[str]] = {}
    for name in names:
        by_reason.setdefault(why_without_effect(name), []).append(name)
    return "; ".join(f"{', '.join(together)} ({reason})" for reason, together in by_reason.items())


def why_without_effect(name: str) -> str:
    base = base_name(name)
    for reason, configs in WITHOUT_EFFECT.items():
        if (base or name) in configs:
            return reason
    if base:
        return "cannot be set per listener"
    is_read_by_plugins = name in PLUGIN_NAMES or name.startswith(PLUGIN_PREFIXES)
    return "no Java classes here" if is_read_by_plugins else "Kafka 4 has no such setting either"
