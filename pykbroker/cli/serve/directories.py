"""Data directory paths: the defaults, `~` expansion, validation, and the command that wipes them."""

import os
import re
from argparse import ArgumentTypeError
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from pykbroker.broker.config.errors import ConfigError
from pykbroker.system import terminal
from pykbroker.system.paths import is_desktop_file, native, plain
from pykbroker.workbench.project.location import folder_in, is_broker_folder

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

_SETTINGS = ("log.dir", "log.dirs", "metadata.log.dir")
# `_OWN` matches the names that pykbroker creates in a data directory. A folder that matches a key of `_FOLDERS` counts
# as pykbroker's only if it contains one of the files listed for that key.
_OWN = (
    r"\.kafka_cleanshutdown|meta\.properties|console\.sock|\.pykbroker_(projects|restored)"
    r"|\.pykbroker_(rename|setup)(\.tmp|\.pending)?"
    r"|([a-z-]+-offset-|(closed|lost)-logs-|bootstrap\.)checkpoint(\.tmp|\.pending)?"
    r"|.+-\d+\.[0-9a-f]{32}-(delete|stray|future)"
)
NODE_FOLDER = r"broker-\d+|controller"
PARTITION_MARKS = ("partition.metadata", "quorum-state")
_FOLDERS = {r".+-\d+": PARTITION_MARKS, NODE_FOLDER: ("meta.properties",)}


def default_directory(name: str) -> str:
    """Returns `name` under the user's data directory. The path begins with ~ if the home directory is unknown."""
    return expand_home(os.path.join(terminal.data_home(), name))


def own_directory(checkout: str | None, *, is_cluster: bool) -> str | None:
    """Returns the data directory in the checkout's folder .pykbroker, or None if `up` has made no such folder."""
    if checkout is None or not is_broker_folder(folder := folder_in(checkout)):
        return None
    return os.path.join(folder, "cluster" if is_cluster else "data")


def shared_directory(*, is_cluster: bool) -> str:
    """Returns the default data directory, which all projects without a folder of their own share."""
    return default_directory("pykbroker-cluster" if is_cluster else "pykbroker")


def without_comma(path: str) -> str:
    """Returns `path`. Raises ConfigError if log.dirs would take it for two directories."""
    if "," in path:
        raise ConfigError(f"the data directory {path} has a comma in its path: start in the project's folder")
    return path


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


def with_home(config: BrokerConfig) -> BrokerConfig:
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

    from pykbroker.broker.log.directory.log_dir import EPHEMERAL_PREFIX

    try:
        made = TemporaryDirectory(prefix=EPHEMERAL_PREFIX, dir=native(gettempdir()))
    except OSError as error:
        raise ConfigError(f"--ephemeral: {error.strerror}; set TMPDIR to a writable directory") from None
    with made as folder:
        try:
            yield plain(folder)
        finally:
            _forget_members(plain(folder))


def _forget_members(folder: str) -> None:
    """Deletes what the runtime folder has about the members of the broker or the cluster in a data directory."""
    from pykbroker.broker.log.directory.log_dir import LogDirError, read_meta_properties
    from pykbroker.broker.log.files import Files
    from pykbroker.system.runtime import members_folder, members_prefix

    # Most brokers have no such files, and another one prunes those that stay.
    with suppress(OSError, LogDirError), os.scandir(members_folder()) as files:
        nodes = [folder, *(entry.path for entry in os.scandir(folder) if entry.is_dir())]
        if known := next(filter(None, (read_meta_properties(Files(), node) for node in nodes)), None):
            prefix = members_prefix(known.cluster_id)
            for file in files:
                if file.name.startswith(prefix):
                    os.unlink(file.path)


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
    from pykbroker.broker.log.directory.log_dir import FOR_CLIENTS, LOCK, MADE_BY_UP

    return name in (*FOR_CLIENTS, LOCK, MADE_BY_UP) or is_desktop_file(name) or is_broker_data(path, name)


def is_broker_data(path: str, name: str) -> bool:
    """Returns whether the entry `name` of a data directory has a broker's records, metadata or checkpoints."""
    return bool(re.fullmatch(_OWN, name)) or any(
        re.fullmatch(pattern, name) and any(os.path.exists(native(os.path.join(path, name, mark))) for mark in marks)
        for pattern, marks in _FOLDERS.items()
    )


def projects_of(directory: str) -> list[str]:
    """Returns the project files that have started from a default directory. Raises OSError."""
    from pykbroker.broker.log.directory.log_dir import PROJECTS

    try:
        with open(os.path.join(directory, PROJECTS), "rb") as file:
            return [os.fsdecode(line) for line in file.read().splitlines()]
    except (FileNotFoundError, NotADirectoryError):
        return []


def client_file_in(directories: Iterable[str]) -> str | None:
    """Returns the file for -F, if a broker with --tls or --user has written it to one of its directories."""
    return next(filter(os.path.exists, (os.path.join(each, "client.properties") for each in directories)), None)


def remove_client_files(directory: str) -> None:
    """Removes the client configuration files that an earlier start with --tls or --user wrote."""
    from pykbroker.broker.log.directory.log_dir import CLIENT_FILES

    if not os.path.exists(os.path.join(directory, CLIENT_FILES)):
        return
    from logging import getLogger

    from pykbroker.broker.node.client_files import remove_own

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
