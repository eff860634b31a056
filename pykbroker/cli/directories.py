"""Data directory paths: the defaults, `~` expansion, validation, and the command that wipes them."""

import os
import re
from argparse import ArgumentTypeError
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from pykbroker.config.errors import ConfigError
from pykbroker.system import terminal
from pykbroker.system.paths import native, plain

if TYPE_CHECKING:
    from pykbroker.config.broker_config import BrokerConfig

_SETTINGS = ("log.dir", "log.dirs", "metadata.log.dir")
# `_OWN` matches the names that pykbroker creates in a data directory. A folder that matches a key of `_FOLDERS` counts
# as pykbroker's only if it contains one of the files listed for that key.
_OWN = (
    r"\.lock|\.kafka_cleanshutdown|meta\.properties|console\.sock|[a-z.-]+checkpoint(\.tmp)?"
    r"|.+-\d+\.[0-9a-f]{32}-(delete|stray|future)"
)
_FOLDERS = {r".+-\d+": ("partition.metadata", "quorum-state"), r"broker-\d+|controller": ("meta.properties",)}


def default_directory(name: str) -> str:
    """Returns `name` under the user's data directory. The path begins with ~ if the home directory is unknown."""
    return expand_home(os.path.join(terminal.data_home(), name))


def expand_home(path: str) -> str:
    """Expands `~` and `~user`, which a shell does not do in --data-dir=~/kafka. An existing directory is kept as is."""
    return os.path.expanduser(path) if path.startswith("~") and not os.path.isdir(path) else path


def need_home(path: str) -> str:
    """Returns `path`. Raises ConfigError if it begins with a ~ that could not be expanded."""
    if path.startswith("~") and not os.path.isdir(path):
        raise ConfigError(
            "there is no home directory to keep the data in: HOME is not set. Give a directory with --data-dir DIR, or "
            "use a temporary one with --ephemeral"
        )
    return path


def data_dir(text: str) -> str:
    """Validates the value of --data-dir, a list as in log.dirs. Raises ArgumentTypeError."""
    if not text.strip(" ,"):
        raise ArgumentTypeError("the value is empty: give the path of a directory")
    if "," in text and os.path.isdir(text):
        raise ArgumentTypeError(
            f"the directory {text} has a comma in its name, but commas separate directories in this option: rename it"
        )
    return text


def with_home(config: "BrokerConfig") -> "BrokerConfig":
    """Returns the config with `~` expanded in log.dir, log.dirs and metadata.log.dir."""
    written = {name: config.texts[name] for name in _SETTINGS if "~" in config.texts.get(name, "")}
    if not written:
        return config
    return config.with_overrides(
        {name: ",".join(expand_home(path.strip()) for path in text.split(",")) for name, text in written.items()}
    )


@contextmanager
def temporary_directory() -> Iterator[str]:
    """Creates the data directory for --ephemeral and removes it afterwards. Raises ConfigError."""
    from tempfile import TemporaryDirectory, gettempdir

    from pykbroker.log.directory.log_dir import EPHEMERAL_PREFIX

    try:
        made = TemporaryDirectory(prefix=EPHEMERAL_PREFIX, dir=native(gettempdir()))
    except OSError as error:
        raise ConfigError(f"--ephemeral: {error.strerror}; set TMPDIR to a writable directory") from None
    with made as folder:
        yield plain(folder)


def shown(path: str) -> str:
    """Returns a short form of the path that can be pasted into a shell."""
    return terminal.for_shell(os.path.abspath(path))


def wipe_command(paths: Iterable[str]) -> str | None:
    """Returns the shell command that removes the directories, or None if they contain other programs' files."""
    # Symbolic links are resolved, because rm would remove only the link.
    real = list(dict.fromkeys(os.path.realpath(path) for path in paths))
    command = terminal.removal_command(real)
    if command is None or not all(_is_ours(path, name) for path in real for name in os.listdir(path)):
        return None
    return command


def _is_ours(path: str, name: str) -> bool:
    from pykbroker.log.directory.log_dir import FOR_CLIENTS

    return (
        name in FOR_CLIENTS
        or bool(re.fullmatch(_OWN, name))
        or any(
            re.fullmatch(pattern, name) and any(os.path.exists(os.path.join(path, name, mark)) for mark in marks)
            for pattern, marks in _FOLDERS.items()
        )
    )


def remove_client_files(directory: str) -> None:
    """Removes the client configuration files that an earlier start with --tls or --user wrote."""
    from pykbroker.log.directory.log_dir import CLIENT_FILES

    if not os.path.exists(os.path.join(directory, CLIENT_FILES)):
        return
    from logging import getLogger

    from pykbroker.node.client_files import remove_own

    log = getLogger("pykbroker.broker")
    try:
        removed = remove_own(directory)
    except OSError as error:
        log.error("%s: cannot remove the outdated client configuration: %s", error.filename, error.strerror)
    else:
        if removed:
            log.info(
                "Removed client files from %s, because there is no --tls or --user: %s", directory, ", ".join(removed)
            )
