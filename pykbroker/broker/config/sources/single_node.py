"""Adapts replication settings that were written for a multi-broker cluster to a single broker."""

import re
from collections.abc import Iterator

from pykbroker.broker.config.sources.setting import COMMAND_LINE, Setting

_COPIES = (
    "default.replication.factor",
    "min.insync.replicas",
    "offsets.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
    "share.coordinator.state.topic.replication.factor",
    "transaction.state.log.min.isr",
    "transaction.state.log.replication.factor",
)


def adapt_to_single_node(settings: dict[str, Setting]) -> list[str]:
    """Lowers the settings that a single broker cannot satisfy, and returns warnings."""
    voters = settings.get("controller.quorum.voters")
    if voters is not None and voters.value.count("@") > 1:
        return []  # the node does not start without the others
    warnings = list(_lower_replication(settings))
    servers = settings.get("controller.quorum.bootstrap.servers")
    if servers is not None and "," in servers.value and not _is_open_to_others(settings):
        warnings.append(f"{servers}: this node runs alone, because it has no listener in controller.listener.names")
    return warnings


def _lower_replication(settings: dict[str, Setting]) -> Iterator[str]:
    """Lowers replication factors and minimum ISRs to 1, and yields a warning.

    If other brokers can join through a controller listener, keeps the values and only warns.
    """
    many = [
        setting
        for name in _COPIES
        if (setting := settings.get(name)) and setting.source != COMMAND_LINE and _number(setting) > 1
    ]
    if not many:
        return
    summary = ", ".join(f"{setting.name}={setting.value.strip()}" for setting in many)
    if _is_open_to_others(settings):
        yield f"{summary}: the affected topics are unavailable until enough brokers join; use 1 for a single broker"
        return
    for setting in many:
        settings[setting.name] = setting._replace(value="1")
        if setting.name == "transaction.state.log.replication.factor":
            # With only the factor set to 1, a release before 3.7 would reject every transaction.
            min_isr = "transaction.state.log.min.isr"
            settings.setdefault(min_isr, Setting(min_isr, "1", setting.source))
    yield f"a single broker can have only one replica: using 1 instead of {summary}"


def _is_open_to_others(settings: dict[str, Setting]) -> bool:
    names = settings.get("controller.listener.names")
    controllers = _upper_words(names.value if names is not None else "CONTROLLER")
    listeners = settings.get("listeners")
    listener_names = re.findall(r"([^,:/\s]+)://", listeners.value if listeners is not None else "")
    return not controllers.isdisjoint(_upper_words(",".join(listener_names)))


def _upper_words(text: str) -> set[str]:
    return set(filter(None, re.split(r"\s*,\s*", text.strip().upper())))


def _number(setting: Setting) -> int:
    text = setting.value.strip()
    return int(text) if text.isascii() and text.isdecimal() and len(text) < 6 else 0
