"""A folder below the user's home for each checkout's secrets, because builds and archives pack the checkout."""

import logging
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from pykbroker.broker.log.directory.log_dir import CLIENT_FILES, FOR_CLIENTS
from pykbroker.broker.security.private_file import write
from pykbroker.cli.background.folder import Folder
from pykbroker.system.runtime import private_home

LOG = logging.getLogger("pykbroker.project")
_POINTER, _SECRETS = "private.json", "secrets.json"
_SECRET_FILES = sorted(FOR_CLIENTS - {CLIENT_FILES, "ca.pem"})


def _pointer(folder: Folder, of: str | None = None) -> tuple[str | None, str | None]:
    """Returns the private folder that a broker's folder names, and the path of the folder that it was made for."""
    try:
        fields = folder.read(os.path.join(of or "", _POINTER))
    except OSError:  # the secrets then count as lost, which a start reports
        return None, None
    path, made_for = fields.get("path"), fields.get("made_for")
    is_valid = isinstance(path, str) and re.fullmatch(r"checkout-[0-9a-f]{16}", os.path.basename(path))
    return (path, str(made_for)) if is_valid else (None, None)


def _own_folder(folder: Folder) -> str:
    """Returns the checkout's private folder, and creates it. A copy of a checkout gets its own. Raises OSError."""
    path, made_for = _pointer(folder)
    is_copy = made_for != folder.path and _pointer(folder, made_for)[0] == path
    if path is None or is_copy or not os.path.isdir(path):
        name = f"checkout-{os.urandom(8).hex()}"
        try:
            if (home := private_home()) is None:
                raise FileNotFoundError("there is no home directory")
            os.makedirs(home, 0o700, exist_ok=True)
            os.mkdir(path := os.path.join(home, name), 0o700)
        except OSError as error:
            LOG.warning("The passwords and tokens stay in %s, so do not share that folder: %s", folder.path, error)
            os.mkdir(path := folder.file(name), 0o700)
    if (path, folder.path) != _pointer(folder):
        folder.write(_POINTER, {"path": path, "made_for": folder.path})
    return path


def load_secrets(folder: Folder) -> dict[str, Any]:
    """Returns the stored secrets, or none if they are lost, as in a checkout from another machine."""
    path, _ = _pointer(folder)
    try:
        return {} if path is None else folder.read(os.path.join(path, _SECRETS))
    except OSError:
        return {}


def save_secrets(folder: Folder, secrets: Mapping[str, Any]) -> None:
    """Raises OSError."""
    if any(secrets.values()) or _pointer(folder)[0] is not None:
        folder.write(os.path.join(_own_folder(folder), _SECRETS), secrets)


def move_out(folder: Folder, directory: str) -> None:
    """Replaces the data directory's keys and client files with links, so that their paths still work."""
    present = [name for name in _SECRET_FILES if os.path.exists(os.path.join(directory, name))]
    if not present and _pointer(folder)[0] is None:
        return
    try:
        # One broker and --brokers N have their own directories, and so their own certificates.
        os.makedirs(private := os.path.join(_own_folder(folder), os.path.basename(directory)), 0o700, exist_ok=True)
        for name in _SECRET_FILES:
            link, target = os.path.join(directory, name), os.path.join(private, name)
            if name in present:
                _replace_with_link(link, target)
            else:
                with suppress(FileNotFoundError):
                    os.unlink(target)
    except OSError as error:  # Windows lets few users create a link
        LOG.warning("%s keeps its keys and client files, so do not share that folder: %s", directory, error)


def _replace_with_link(link: str, target: str) -> None:
    with open(link, "rb") as file:
        write(target, file.read())
    with suppress(FileNotFoundError):
        os.unlink(f"{link}.tmp")
    os.symlink(target, f"{link}.tmp")
    os.replace(f"{link}.tmp", link)
