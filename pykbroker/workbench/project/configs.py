"""Checks a project's broker settings and topic configs for its Kafka release. All functions raise Mistake."""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Literal

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import Row
from pykbroker.broker.config.known_names import KAFKA_VERSION, enforced_definition, is_accepted_without_definition
from pykbroker.broker.config.sources.backslashes import is_path_setting
from pykbroker.broker.config.sources.units import without_unit
from pykbroker.broker.config.types import LIST, STRING, Definitions, InvalidValue, parse_valid, to_text
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.broker.config.values import definitions_for, release_in
from pykbroker.errors import KafkaError
from pykbroker.text.near_names import most_similar
from pykbroker.workbench.project.document import Float, Mistake, Place, Table, flattened, spelled, with_slashes
from pykbroker.workbench.project.keys import PROJECT_KEYS, TOPIC_KEYS
from pykbroker.workbench.project.model import Project

Kind = Literal["broker", "topic"]
MOVE_UP = "move it above the first [table] of the file"


def read_settings(table: Table, version: str | None, folder: Path) -> tuple[dict[str, str], BrokerConfig]:
    """Returns the settings, and a config with them for read_topic_config().

    The broker checks their combination when it starts, because other sources may add to them."""
    settings = dict(_texts(table, ("settings",)))
    if KAFKA_VERSION in settings:
        raise Mistake(("settings", KAFKA_VERSION), "write kafka_version at the top of the file instead")
    checked = {KAFKA_VERSION: version or ""}
    definitions = definitions_for(release_in(settings | checked))
    for name, text in settings.items():
        place = ("settings", name)
        if name not in definitions.broker and not is_accepted_without_definition(name):
            raise Mistake(place, f"unknown broker setting{_advice('broker', name, text, definitions)}")
        if "${" in text:  # the broker gets the value from a config provider
            continue
        if definition := enforced_definition(name, definitions.broker):
            if definition[0] in (STRING, LIST) and is_path_setting(f"{name}="):
                text = _absolute(with_slashes(text, place), folder, is_list=definition[0] == LIST)
            text = _valid("broker", place, text, definition)
        settings[name] = checked[name] = text
    return settings, BrokerConfig(checked)


def read_topic_config(table: Table, place: Place, broker: BrokerConfig) -> dict[str, str]:
    config, definitions = {}, broker.definitions
    for name, text in _texts(table, place):
        if name not in definitions.topic:
            raise Mistake((*place, name), f"unknown topic config{_advice('topic', name, text, definitions)}")
        config[name] = _valid("topic", (*place, name), text, definitions.topic[name])
    if config:
        try:
            validate_topic_overrides(config, broker)
        except KafkaError as error:
            raise Mistake(place, error.message or str(error)) from None
    return config


def dotted(name: str) -> str:
    """Returns Kafka's spelling of a name such as RETENTION_MS."""
    return name.strip().lower().replace("_", ".").replace("-", ".")


def _texts(table: Table, place: Place) -> Iterator[tuple[str, str]]:
    seen = set()
    for name, value in flattened(table):
        if name in seen:
            raise Mistake((*place, name), "it is given twice, with and without quotes")
        seen.add(name)
        yield name, ",".join(_text(part, (*place, name)) for part in (value if isinstance(value, list) else [value]))


def _text(value: Any, place: Place) -> str:
    if isinstance(value, Float):
        return value.text
    if isinstance(value, str | int):
        return to_text(value)
    raise Mistake(place, "must be a string, a number, true, false or a list of these")


def _absolute(text: str, folder: Path, *, is_list: bool) -> str:
    paths = map(str.strip, text.split(",") if is_list else [text])
    return ",".join(path if path in ("", "*") else str(folder / os.path.expanduser(path)) for path in paths)


def _valid(kind: Kind, place: Place, text: str, definition: Row) -> str:
    name = place[-1]
    text = without_unit(name, text)
    try:
        parse_valid(name, text, definition)
    except InvalidValue as error:
        raise Mistake(place, error.reason + _release_advice(kind, name, text)) from None
    return text


def _advice(kind: Kind, name: str, text: str, definitions: Definitions) -> str:
    """Returns the end of the message about an unknown name. It may be empty."""
    if name in PROJECT_KEYS:
        return f"; {MOVE_UP}"
    if advice := _release_advice(kind, name, text):
        return advice
    wanted, synonyms = dotted(name).removeprefix("kafka."), definitions.topic_synonyms
    if kind == "broker":
        meant = _nearest(wanted, definitions.broker, {own: names[0] for own, names in synonyms.items() if names})
    else:
        meant = _nearest(wanted, definitions.topic, {other: own for own in synonyms for other in synonyms[own]})
    advice = f"; did you mean {spelled((meant,))}?" if meant else ""
    if kind == "topic" and (key := wanted.replace(".", "_")) in TOPIC_KEYS:
        return f"{advice or '.'} The key {key} belongs directly in the topic's table"
    return advice


def _nearest(name: str, known: Mapping[str, Row], synonyms: Mapping[str, str]) -> str | None:
    return synonyms.get(name) or most_similar(name, known)


def _release_advice(kind: Kind, name: str, text: str) -> str:
    from pykbroker.broker.config.releases.removed import last_release_with

    release = last_release_with(kind, name, text)
    return f'; Kafka {release} accepts it, and so does kafka_version = "{release}"' if release else ""


def assumed_broker(project: Project) -> BrokerConfig:
    """Returns the config of a kit that has no settings of its own."""
    settings = {name: text for name, text in project.settings.items() if "${" not in text}
    return BrokerConfig(settings | {KAFKA_VERSION: project.kafka_version or ""})
