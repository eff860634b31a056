"""Loads a node's static config. Precedence, lowest first: defaults, project, server.properties, environment, --set."""

import os
import re
import stat
from collections.abc import Mapping, Sequence

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import BROKER, Row
from pykbroker.broker.config.errors import ConfigError as ConfigError
from pykbroker.broker.config.known_names import (
    KAFKA_PRODUCER_IDS,
    KAFKA_SESSIONS,
    KAFKA_STRICT,
    KAFKA_TIMING,
    base_name,
    enforced_definition,
    is_accepted_without_definition,
    is_effective_without_definition,
    is_of_zookeeper,
    nearest,
)
from pykbroker.broker.config.sources.environment import (
    ALONE_REASON_VARIABLE,
    BITNAMI_PREFIX,
    OLD_VALUES_VARIABLE,
    SETTINGS_REPORTED_VARIABLE,
    is_image_security,
    settings,
)
from pykbroker.broker.config.sources.setting import COMMAND_LINE, escaped, is_variable
from pykbroker.broker.config.sources.setting import Setting as Setting
from pykbroker.broker.config.types import INERT, InvalidValue, is_valid, parse_valid
from pykbroker.broker.config.validation.validate import validate_broker
from pykbroker.broker.config.validation.validate_coordinator import clamp_intervals
from pykbroker.broker.config.values import definitions_for, is_enabled, names_zookeeper, release_in, stronger_synonyms
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol import LATEST_KAFKA

LOG = get_logger("pykbroker.config")

# Alternative names for the same setting, in addition to BROKER_SYNONYMS.
_ALSO_SYNONYMS = {
    "broker.id": ("node.id",),
    "log.dir": ("log.dirs",),
    "log.dirs": ("log.dir",),
    "node.id": ("broker.id",),
}
_ABOUT_LISTENERS = ("advertised.listeners", "inter.broker.listener.name")
_DIRECTORIES = ("log.dirs", "log.dir", "metadata.log.dir")
_WITHOUT_ZOOKEEPER = (
    "it does not use ZooKeeper to find other brokers, and ignores %s. For a cluster, use --brokers N or "
    "controller.quorum.voters"
)
_PIPES: dict[str, bytes] = {}
# Characters that are probably a mistake in a directory name.
_SUSPICIOUS_CHARACTERS = frozenset("\"'$%{:#\t\n\f\r")


def load(
    path: str | None,
    environ: Mapping[str, str],
    overrides: Sequence[str],
    *,
    runs_here: bool = True,
    project: Sequence[Setting] = (),
) -> BrokerConfig:
    """Loads and validates the node's config, and logs warnings about it. Raises ConfigError.

    `overrides` are name=value strings. If `runs_here` is true, listener hosts are checked against this machine.
    """
    merged, remarks = _collect(path, environ, overrides, project)
    written = _texts(merged)
    if any(setting.source != COMMAND_LINE for setting in merged.values()):
        from pykbroker.broker.config.sources.adapt_to_host import adapt

        remarks += adapt(merged, runs_here=runs_here)
    table = definitions_for(release_in(_texts(merged))).broker
    unknown = [setting for setting in merged.values() if not _is_known(setting, table, merged)]
    remarks += _check_directories(merged)
    for name in (KAFKA_TIMING, KAFKA_STRICT, KAFKA_PRODUCER_IDS, KAFKA_SESSIONS):
        try:
            is_enabled(name, _texts(merged))
        except InvalidValue as error:
            raise ConfigError(escaped(f"{merged[name]}: {error.reason}")) from None
    config = BrokerConfig(_texts(merged))
    config.from_file = frozenset(name for name, each in merged.items() if each.source.rpartition(":")[0] == path)
    config.from_variables = frozenset(name for name, each in merged.items() if is_variable(each))
    config.adapted = frozenset(name for name, each in merged.items() if each.value != written.get(name))
    try:
        validate_broker(config)
    except ConfigError as error:
        raise ConfigError(escaped(_with_source(str(error), merged))) from None
    if config.has_kafka_timing:
        config = clamp_intervals(config)  # bounds that the user has set win over Kafka's defaults
    if SETTINGS_REPORTED_VARIABLE in environ:
        return config
    if unknown:
        from pykbroker.broker.config.sources.unknown import remarks_on

        remarks += remarks_on(unknown)
    for remark in remarks:
        LOG.warning("%s", remark)
    _report_ineffective_settings(config, merged, environ.get(ALONE_REASON_VARIABLE))
    return config


def given(
    path: str | None,
    environ: Mapping[str, str],
    overrides: Sequence[str],
    *,
    keeps_old_values: bool = False,
    project: Sequence[Setting] = (),
) -> dict[str, Setting]:
    """Returns the explicitly configured settings by name, without validating them. Raises ConfigError."""
    return _collect(path, environ, overrides, project, keeps_old_values=keeps_old_values)[0]


def _collect(
    path: str | None,
    environ: Mapping[str, str],
    overrides: Sequence[str],
    project: Sequence[Setting],
    *,
    keeps_old_values: bool = False,
) -> tuple[dict[str, Setting], list[str]]:
    """Returns the settings of all sources, and warnings about how they were read. Raises ConfigError."""
    merged = {setting.name: setting for setting in project}
    if path is not None:
        _merge(merged, _from_file(path, is_told=SETTINGS_REPORTED_VARIABLE in environ))
    variables, remarks = _from_environment(environ)
    _merge(merged, variables)
    command_line = _from_command_line(overrides)
    if any(setting.name == "listeners" for setting in command_line):
        # Options such as --port replace the configured listeners, so drop the settings that refer to those listeners.
        for name in _ABOUT_LISTENERS:
            merged.pop(name, None)
        if any(setting.name == "inter.broker.listener.name" for setting in command_line):
            merged.pop("security.inter.broker.protocol", None)  # only one of the two may be set
    _merge(merged, command_line)
    for name in ("broker.id", "node.id"):
        # Before Kafka 4, the id -1 let ZooKeeper generate an id. Treat -1 as unset, so that the default id applies.
        if name in merged and merged[name].value.strip() == "-1":
            del merged[name]
    if any("${" in setting.value for setting in merged.values()):
        from pykbroker.broker.config.sources.providers import resolve

        resolve(merged, environ)
    if not keeps_old_values:
        remarks += _replace_old_values(merged, is_image=OLD_VALUES_VARIABLE in environ)
    if any(is_image_security(variable) or variable.startswith(BITNAMI_PREFIX) for variable in environ):
        from pykbroker.broker.config.sources.image_security import add_security

        remarks += add_security(merged, environ)
    return merged, remarks


def _replace_old_values(merged: dict[str, Setting], *, is_image: bool) -> list[str]:
    """Replaces the values of Kafka 2 and 3 that this node cannot run with, and returns a warning for each."""
    release = release_in(_texts(merged))
    if release is None and not is_image:
        return []
    from pykbroker.broker.config.sources.old_values import replace_old_values

    warnings = []
    # Without a version, the image keeps to the ranges of Kafka 4.4, because small segments would reject large batches.
    if is_image and (release is None or release.also is not None):
        warnings += replace_old_values(merged)
    # Kafka 4.0 removed most of the old values, together with the old request versions.
    if release is not None and "removed_request_versions" in release.behaviours:
        warnings += replace_old_values(merged, definitions_for(release).broker, skipped_source=None)
    return warnings


def _from_environment(environ: Mapping[str, str]) -> tuple[list[Setting], list[str]]:
    parsed, warnings = [], []
    for variable, name, value in settings(environ):
        setting = Setting(name, value, variable)
        if "\\" in value:
            from pykbroker.broker.config.sources.variable_escapes import read_escapes

            setting, warning = read_escapes(setting)
            warnings += [warning] if warning else []
        parsed.append(setting)
    return parsed, warnings


def _from_file(path: str, *, is_told: bool) -> list[Setting]:
    from pykbroker.broker.config.properties import parse_properties
    from pykbroker.broker.config.sources import kafka_file
    from pykbroker.system.paths import HAS_DRIVES

    try:
        text = kafka_file.decode(_content(path), path, (lambda _: None) if is_told else kafka_file.log_once)
        if HAS_DRIVES:
            from pykbroker.broker.config.sources.backslashes import escape_paths

            text = escape_paths(text)
        entries = list(parse_properties(text))
    except OSError as error:
        raise ConfigError(f"cannot read {path}: {error.strerror}") from None
    except ValueError as error:
        raise ConfigError(f"cannot read {path}: {error}") from None
    if entries and not any(entry.name in BROKER for entry in entries):
        from pykbroker.broker.config.sources.wrong_file import check

        check(path, [entry.name for entry in entries])
    return [Setting(name, value, f"{path}:{line}") for name, value, line in entries]


def _content(path: str) -> bytes:
    """Reads a file. Caches the content of a pipe, such as <(…), because it can be read only once. Raises OSError."""
    if path in _PIPES:
        return _PIPES[path]
    with open(path, "rb") as file:
        content = file.read()
        if not stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            _PIPES[path] = content
    return content


def _from_command_line(overrides: Sequence[str]) -> list[Setting]:
    result = []
    for override in overrides:
        name, separator, value = override.partition("=")
        if not separator or not name.strip():
            raise ConfigError(f"--set {override}: must be NAME=VALUE")
        result.append(Setting(name.strip(), value, COMMAND_LINE))
    return result


def _merge(merged: dict[str, Setting], settings: Sequence[Setting]) -> None:
    """Adds `settings` to `merged`, replacing earlier values of the same settings and of synonyms that would win."""
    given = {setting.name for setting in settings}
    for name in given:
        for synonym in (*stronger_synonyms(name), *_ALSO_SYNONYMS.get(name, ())):
            if synonym not in given:
                merged.pop(synonym, None)
    merged.update((setting.name, setting) for setting in settings)


def _is_known(setting: Setting, table: Mapping[str, Row], merged: Mapping[str, Setting]) -> bool:
    """Returns whether the name is known. Raises ConfigError for an invalid value, or an unknown name in --set."""
    name, value, source = setting
    definition = enforced_definition(name, table) if name in BROKER or base_name(name) else None
    if name == "broker.id":
        # Validate broker.id by the stricter rules of node.id, because its value also becomes node.id.
        definition = BROKER["node.id"]
    if definition is not None:
        try:
            parse_valid(name, value, definition)
        except InvalidValue as error:
            if not value.strip():
                raise ConfigError(f"{source}: {name} is empty: give it a value, or leave it out") from None
            hint = _hint(setting, error.reason, merged) or _version_hint(setting)
            raise ConfigError(escaped(f"{setting}: {error.reason}{hint}")) from None
        return True
    if name in table or is_accepted_without_definition(name):
        return True
    if source == COMMAND_LINE:
        suggestion = nearest(name)
        hint = _version_hint(setting) or (f"; did you mean {suggestion}?" if suggestion else "")
        raise ConfigError(f"{source}: unknown setting {name}: Kafka {LATEST_KAFKA} has no such config{hint}")
    return False


def _hint(setting: Setting, reason: str, merged: Mapping[str, Setting]) -> str:
    from pykbroker.broker.config.sources.hints import hint

    return hint(setting, reason, merged)


def _version_hint(setting: Setting) -> str:
    from pykbroker.broker.config.releases.removed import version_hint

    return version_hint("broker", setting.name, setting.value)


def _check_directories(merged: Mapping[str, Setting]) -> list[str]:
    """Returns a warning for each suspicious directory name. Raises ConfigError if no such directory exists yet."""
    remarks = []
    for name in _DIRECTORIES:
        if name in merged and not _SUSPICIOUS_CHARACTERS.isdisjoint(merged[name].value):
            from pykbroker.broker.config.sources.hints import check_directories

            remarks += check_directories(merged[name], merged)
    return remarks


def _with_source(message: str, merged: Mapping[str, Setting]) -> str:
    """Adds the setting's source and a hint to an error message that starts with the name of a setting."""
    setting = merged.get(re.split("[=: ]", message, maxsplit=1)[0])
    return message if setting is None else f"{setting.source}: {message}{_hint(setting, message, merged)}"


def _texts(merged: Mapping[str, Setting]) -> dict[str, str]:
    texts = {setting.name: setting.value for setting in merged.values()}
    # Setting node.id or broker.id sets both (KafkaConfig.populateSynonyms).
    for name, other in (("node.id", "broker.id"), ("broker.id", "node.id")):
        if name in texts and other not in texts:
            texts[other] = texts[name]
    return texts


def _report_ineffective_settings(config: BrokerConfig, merged: Mapping[str, Setting], alone_reason: str | None) -> None:
    names = sorted(name for name in merged if name in config.texts and _has_no_effect(config, name))
    old = [name for name in names if is_of_zookeeper(name)]
    is_kraft = "process.roles" in merged or len(config.controller_quorum_voters) > 1
    if names_zookeeper(config.texts) and not is_kraft:
        LOG.warning("This broker runs alone, because %s", alone_reason or _WITHOUT_ZOOKEEPER % ", ".join(old))
    elif old and alone_reason is None:
        LOG.info("ignoring ZooKeeper settings, because ZooKeeper is not needed: %s", ", ".join(old))
    if others := [name for name in names if name not in old]:
        from pykbroker.broker.config.sources.without_effect import without_effect

        LOG.warning("these settings are accepted, but have no effect in pykbroker: %s", without_effect(others))


def _has_no_effect(config: BrokerConfig, name: str) -> bool:
    definition = config.TABLE.get(name)
    if definition is None:
        return is_accepted_without_definition(name) and not is_effective_without_definition(name)
    if name not in BROKER:
        return bool(definition[4] & INERT) or not is_valid(name, config.texts[name], definition)
    if not definition[4] & INERT:
        return False
    default = getattr(BrokerConfig, name.replace(".", "_"), None)
    return bool(config.get(name) != default)
