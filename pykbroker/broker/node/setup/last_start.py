"""The file in each data directory of a node that has the settings of its last start. It has no secrets.

It also keeps what node/restored/ stores about the restore of a snapshot.
"""

import json
import logging
import os
from collections.abc import Mapping, Sequence
from typing import Any

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.quorum import quorum_voters
from pykbroker.broker.log.directory.log_dir import LAST_START
from pykbroker.broker.log.files import Files, newest
from pykbroker.broker.node.setup.retention import RETENTION, kept_settings, restates_default, stock_lines
from pykbroker.ids import STAND_IN_ID
from pykbroker.isolation.kit import get_logger

_OF_KRAFT = (
    *("node.id", "process.roles", "controller.listener.names"),
    *("controller.quorum.voters", "controller.quorum.bootstrap.servers"),
)
MEMBERSHIP = (*_OF_KRAFT, "broker.id", "zookeeper.connect")
DIRECTORIES = ("log.dir", "log.dirs", "metadata.log.dir")
LISTENERS = ("listeners", "advertised.listeners", "listener.security.protocol.map")
DELETING = (*RETENTION, "log.retention.bytes")
DIRECTORY_IDS = "directory.ids"  # not a setting: the log directories that may have records, separated by commas
_STORED = (*MEMBERSHIP, *DIRECTORIES, *LISTENERS, *DELETING, "min.insync.replicas")
_UNREADABLE = (OSError, ValueError, LookupError, TypeError, AttributeError, ArithmeticError, RecursionError)


def settings_of(config: BrokerConfig) -> dict[str, str]:
    """Returns the settings to store, without those that are derived from node.id or from zookeeper.connect."""
    has_stand_in = STAND_IN_ID in quorum_voters(config)
    derived = (*_OF_KRAFT, "listener.security.protocol.map") if has_stand_in else ("broker.id",)
    omitted = {*derived, *stock_lines(config)}  # --set with the value of such a line must count as new
    return only([name for name in _STORED if name not in omitted], config.texts)


def only(names: Sequence[str], texts: Mapping[str, str]) -> dict[str, str]:
    return {name: texts[name].strip() for name in names if name in texts}


def load(directories: Sequence[str]) -> dict[str, str]:
    """Returns the settings in the first intact file, if there is one."""
    return next(filter(None, map(_read, directories)), {})


def save(directories: Sequence[str], settings: Mapping[str, str]) -> None:
    """Writes the files that differ. A failure is only logged, because a broker also starts on a full disk."""
    protects_data = bool(kept_settings(BrokerConfig(), settings))
    for directory in directories:
        path = os.path.join(directory, LAST_START)
        try:
            if _read(directory) != settings:
                _write(directory, settings, load_restore(directory), sync=protects_data)
        except OSError as error:
            level = logging.WARNING if protects_data else logging.INFO
            message = "Cannot store this start's settings for the next one: %s: %s"
            get_logger("pykbroker.config").log(level, message, path, error.strerror)


def load_restore(directory: str) -> Any:
    """Returns what save_restore() has stored, or None."""
    try:
        return _fields(directory).get("restore")
    except _UNREADABLE:
        return None


def save_restore(directory: str, restore: object) -> None:
    """Raises OSError."""
    _write(directory, _read(directory) or {}, restore, sync=True)


def _write(directory: str, settings: Mapping[str, str], restore: object, *, sync: bool) -> None:
    fields = {"settings": settings, **({"restore": restore} if restore else {})}
    path = os.path.join(directory, LAST_START)
    Files().write_atomically(path, json.dumps(fields).encode(), sync=sync or bool(restore))


def _fields(directory: str) -> Any:
    path = newest(os.path.join(directory, LAST_START))
    return json.loads(Files().read_bytes(path)) if os.path.isfile(path) else {}


def _read(directory: str) -> dict[str, str] | None:
    """Returns None if the file is missing, unreadable or damaged."""
    try:
        fields = _fields(directory)
        settings = _valid((*_STORED, DIRECTORY_IDS), fields)
        # Release 0.9.2 has listed here the retention that a later start had left out.
        earlier = [_valid(RETENTION, each) for each in fields.get("earlier_retention", ())]
        named = {name: text for name, text in only(RETENTION, settings).items() if not restates_default(name, text)}
        return settings | kept_settings(BrokerConfig(named), *earlier)
    except _UNREADABLE:
        return None


def _valid(names: Sequence[str], fields: Mapping[str, Any]) -> dict[str, str]:
    """Returns the settings in `fields`. Raises ValueError if a broker would reject their retention."""
    settings = only(names, fields["settings"])
    BrokerConfig(only(DELETING, settings))
    return settings
