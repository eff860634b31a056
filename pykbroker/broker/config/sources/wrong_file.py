"""Diagnoses a --config file that contains no broker settings."""

import os
from collections.abc import Iterable

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.environment import is_setting

_OTHER_FORMATS = {".json": "JSON", ".toml": "TOML", ".xml": "XML", ".yaml": "YAML", ".yml": "YAML"}


def check(path: str, names: Iterable[str]) -> None:
    """Raises ConfigError if the file is in another format, such as YAML, or lists KAFKA_* environment variables."""
    if kind := _OTHER_FORMATS.get(os.path.splitext(path)[1].lower()):
        raise ConfigError(
            f"{path} is {kind}: --config takes a file like Kafka's server.properties; set the entries in a "
            "compose file's `environment` section as environment variables"
        )
    if any(is_setting(name) for name in names):
        raise ConfigError(
            f"{path} contains environment variables, not Kafka properties: export them, for example with "
            f"`set -a; . {path}`, and leave out --config"
        )
