"""The specs mark the configs that have no effect as inert. These tests check that against the source, in both
directions.
"""

import ast
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

from pykbroker.broker.config.definitions import (
    BROKER,
    BROKER_SYNONYMS,
    GROUP,
    GROUP_SYNONYMS,
    TOPIC,
    TOPIC_SYNONYMS,
    Row,
)
from pykbroker.broker.config.documentation import DOCUMENTATION, WITHOUT_EFFECT
from pykbroker.broker.config.types import INERT
from pykbroker.broker.config.values import attribute

PACKAGE = Path(__file__).parents[3] / "pykbroker"
# These modules only define, validate, describe or forward configs, which does not count as using them.
DEFINING_MODULES = {
    "admin.py",
    "broker_config.py",
    "broker_updates.py",
    "definitions.py",
    "describe.py",
    "documentation.py",
    "known_names.py",
    "parse.py",
    "topic_config.py",
    "validate.py",
    "validate_coordinator.py",
    "validate_group.py",
    "validate_node.py",
}
# These modules read and write client settings, which share some names with the broker's.
CLIENT_MODULES = {"client_config.py", "client_files.py"}
# This module only checks whether a test has given a setting, to decide which ones the kit adds.
KIT_MODULES = {"listener_security.py"}
# Names of the objects that hold configs. Other objects have fields with the same names.
CONFIGS = ("config", "static", "current", "topic", "group", "schedule")


@cache
def used_names() -> frozenset[str]:
    """Returns the config attributes and config names that the source reads."""
    return frozenset(name for path in PACKAGE.rglob("*.py") if can_use_configs(path) for name in _read(path))


def can_use_configs(path: Path) -> bool:
    if path.name in CLIENT_MODULES | KIT_MODULES:
        return False
    folder = path.parent.relative_to(PACKAGE).as_posix()
    if folder == "broker/config/sources":
        return path.name == "providers.py"
    if folder in ("broker/config", "broker/config/validation"):
        return path.name not in DEFINING_MODULES
    return not f"{folder}/".startswith(("protocol/", "workbench/client/", "image/", "cli/scripts/"))


def _read(path: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Attribute):
            source = node.value.func if isinstance(node.value, ast.Call) else node.value
            if ast.unparse(source).endswith(CONFIGS):
                yield node.attr
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and "." in node.value:
            yield node.value
        elif isinstance(node, ast.JoinedStr) and "{self.PROTOCOL}" in (text := ast.unparse(node)[2:-1]):
            yield from (text.replace("{self.PROTOCOL}", protocol) for protocol in ("consumer", "share", "streams"))


def is_used(name: str) -> bool:
    """Returns whether the config is used, directly or as the fallback of a topic config, group config or synonym."""
    through = {name}
    for synonyms in (BROKER_SYNONYMS, TOPIC_SYNONYMS, GROUP_SYNONYMS):
        through |= {other for other, names in synonyms.items() if name in names}
    return any(one in used_names() or attribute(one) in used_names() for one in through)


def is_bound(name: str) -> bool:
    """Returns whether `name` is a bound on group configs, which config/validation/validate_group.py enforces."""
    parts = name.split(".")
    return parts[0] == "group" and len(parts) > 3 and parts[2] in ("min", "max")


def mismatches(table: dict[str, Row]) -> list[str]:
    found = []
    for name, row in table.items():
        is_inert = bool(row[4] & INERT)
        if is_used(name) == is_inert and not (is_bound(name) and not is_inert):
            found.append(f"{name} is {'called inert and read' if is_inert else 'read nowhere and not called inert'}")
    return found


@pytest.mark.full
def test_broker_config_is_inert_exactly_if_it_is_unused() -> None:
    assert mismatches(BROKER) == []


@pytest.mark.slow
def test_topic_config_is_inert_exactly_if_it_is_unused() -> None:
    assert mismatches(TOPIC) == []


def test_group_config_is_inert_exactly_if_it_is_unused() -> None:
    assert mismatches(GROUP) == []


def test_each_inert_config_has_a_reason() -> None:
    assert {name for name, row in BROKER.items() if row[4] & INERT} == {
        name for names in WITHOUT_EFFECT.values() for name in names
    }
    assert DOCUMENTATION["broker"]["num.io.threads"][1].endswith(
        " Without effect here: one event loop, no pools of threads."
    )
