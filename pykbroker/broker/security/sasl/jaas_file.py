"""Reads the JAAS file that -Djava.security.auth.login.config names. Java: sun.security.provider.ConfigFile."""

import re
from collections.abc import Mapping

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources import kafka_file
from pykbroker.broker.config.sources.java_options import JAAS_FILE, expand, location, system_properties
from pykbroker.broker.config.sources.setting import escaped
from pykbroker.broker.security.sasl.jaas import LoginModule, parse_jaas_file
from pykbroker.system.file_url import unquote_path


def modules_in_file(listener: str) -> tuple[str | None, list[LoginModule]]:
    """Returns the path of the file, if one is named, and the listener's modules in it. Raises ConfigError."""
    return modules_in_sections(system_properties(), f"{listener.lower()}.KafkaServer", "KafkaServer")


def modules_in_sections(properties: Mapping[str, str], *names: str) -> tuple[str | None, list[LoginModule]]:
    """Returns the path of the file, and the modules of the first of these sections that has any. Raises ConfigError."""
    path = location(properties, JAAS_FILE)
    if path is None:
        return None, []
    try:
        path = _without_scheme(expand(path.lstrip("="), properties))
        sections = parse_jaas_file(kafka_file.read(path))
        modules = next((sections[name] for name in names if sections.get(name)), [])
        return path, [_expanded(module, properties) for module in modules]
    except ValueError as error:
        raise ConfigError(escaped(f"the JAAS file {path} cannot be read: {error}")) from None


def _without_scheme(path: str) -> str:
    """Converts a file: URL to a path, which on Windows begins with the drive."""
    prefix = re.match(r"file:(//(localhost(?=/))?)?(/(?=[A-Za-z]:))?", path)
    return unquote_path(path[prefix.end() :]) if prefix else path


def _expanded(module: LoginModule, properties: Mapping[str, str]) -> LoginModule:
    """Replaces system properties in the values. Raises ValueError."""
    options = {}
    for name, text in module.options.items():
        try:
            options[name] = expand(text, properties)
        except ValueError as error:
            raise ValueError(f"{name}: {error}") from None
        if text and not options[name]:
            raise ValueError(f"{name}: the system property in {text} is empty: give it a value")
    return module._replace(options=options)
