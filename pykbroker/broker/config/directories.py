"""The directories that a node's settings name."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig


def log_directories(config: BrokerConfig) -> Sequence[str]:
    """Returns log.dirs, or log.dir if that is not set."""
    return config.log_dirs or config.log_dir


def metadata_directory(config: BrokerConfig) -> str:
    """Returns metadata.log.dir, or the first log directory if that is not set."""
    return config.metadata_log_dir or log_directories(config)[0]


def all_directories(config: BrokerConfig) -> list[str]:
    """Returns the log directories, followed by the metadata directory if it is a separate one."""
    return list(dict.fromkeys([*log_directories(config), *filter(None, [config.metadata_log_dir])]))
