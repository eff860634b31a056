"""Replaces values that Kafka 2 or 3 accepted and Kafka 4.4 rejects.

Only the container image and a broker with such a release do this.
The tables come from comparing the config definitions of Kafka 2.2, 2.8 and 3.9 with those of 4.4.
"""

import re
from collections.abc import Mapping
from math import inf

from pykbroker.broker.config.definitions import BROKER, Row
from pykbroker.broker.config.known_names import enforced_definition
from pykbroker.broker.config.sources.setting import COMMAND_LINE, Setting
from pykbroker.broker.config.types import LIST, InvalidValue, is_valid, parse, to_text
from pykbroker.broker.config.validation.validate_node import OLD_AUTHORIZERS

# Maps a setting to its old minimum. The nearest valid number replaces a number that is now out of range.
_NEAREST = {
    "log.cleaner.delete.retention.ms": -inf,
    "log.cleaner.min.cleanable.ratio": -inf,
    "log.cleaner.min.compaction.lag.ms": -inf,
    "log.segment.bytes": 14,
    "metadata.log.segment.bytes": 12,
    "num.replica.fetchers": -inf,
}
# The default replaces a number that is now out of range, because the minimum would keep the broker busy.
_DEFAULT = {
    "controller.quorum.append.linger.ms",
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "controller.quorum.request.timeout.ms",
    "controller.quorum.retry.backoff.ms",
    "leader.imbalance.check.interval.seconds",
    "log.cleaner.max.compaction.lag.ms",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
}
# Besides these entries, every list could have empty ones.
_REMOVED_ENTRIES = {"group.coordinator.rebalance.protocols": "unknown"}
_ANY_CASE = "security.inter.broker.protocol"


def replace_old_values(
    settings: dict[str, Setting], table: Mapping[str, Row] = BROKER, *, skipped_source: str | None = COMMAND_LINE
) -> list[str]:
    """Replaces or removes such values, and returns a warning for each. Validation reports other invalid values."""
    warnings = []
    for setting in list(settings.values()):
        name, text, source = setting
        definition = enforced_definition(name, table)
        if definition is None or source == skipped_source or is_valid(name, text, definition):
            continue
        replacement = _replacement(name, text, definition)
        if replacement == "":
            del settings[name]
        elif replacement is not None and is_valid(name, replacement, definition):
            settings[name] = setting._replace(value=replacement)
        else:
            continue
        warnings.append(f"{setting}: Kafka 4 no longer accepts this value; using {replacement or 'the default'}")
    return warnings + _replace_no_cleaner_threads(settings, skipped_source)


def is_old_value(name: str, text: str) -> bool:
    """Returns whether Kafka 4.4 would not start with this value, which pykbroker replaces or treats as an alias."""
    if name == "authorizer.class.name":
        return text.strip() in OLD_AUTHORIZERS
    return bool(replace_old_values({name: Setting(name, text, COMMAND_LINE)}, skipped_source=None))


def _replace_no_cleaner_threads(settings: dict[str, Setting], skipped_source: str | None) -> list[str]:
    """Turns the log cleaner off if it has no threads, which had the same effect."""
    threads = settings.get("log.cleaner.threads")
    if threads is None or threads.source == skipped_source or not re.fullmatch(r"[+-]?0+", threads.value.strip()):
        return []
    del settings[threads.name]
    settings["log.cleaner.enable"] = Setting("log.cleaner.enable", "false", threads.source)
    return [
        f"{threads}: Kafka 4 no longer accepts this value; using log.cleaner.enable=false, so no topic is compacted"
    ]


def _replacement(name: str, text: str, definition: Row) -> str | None:
    """Returns the new value, an empty string for the default, or None if older versions also rejected `text`."""
    kind, _, validator, *_ = definition
    try:
        value = parse(name, text, kind)
    except InvalidValue:
        return None
    if kind == LIST:
        return ",".join(entry for entry in value if entry not in ("", _REMOVED_ENTRIES.get(name)))
    if name == _ANY_CASE:
        return text.upper()
    if validator is not None and name in _NEAREST and value >= _NEAREST[name]:
        _, low, high = validator
        return to_text(low if value < low else high)
    return "" if name in _DEFAULT else None
