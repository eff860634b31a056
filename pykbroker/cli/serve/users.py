"""Parses --user NAME:PASSWORD. The form NAME:@FILE keeps the password out of the process list."""

import re
from argparse import ArgumentTypeError
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.serve.directories import expand_home
from pykbroker.text.files import read_text

# SCRAM sends the name in a message of at most 8 KiB, and may triple its length.
MAX_NAME_BYTES = 1024
MAX_PASSWORD_BYTES = 16 * 1024


class User(NamedTuple):
    name: str
    password: str


def user(text: str) -> User:
    """Parses one --user value. Raises ArgumentTypeError, whose message never contains the password."""
    name, colon, password = text.partition(":")
    if not name:
        raise ArgumentTypeError("the name is missing: write NAME:PASSWORD")
    if not _is_line(name):
        raise ArgumentTypeError(f"{name!r}: a user name must be one line of text")
    if not colon:
        raise ArgumentTypeError(
            f"{name} has no password: write {name}:PASSWORD, or {name}:@FILE to read it from a file"
        )
    if password.startswith("@"):
        password = _from_file(name, password[1:])
    if not password:
        raise ArgumentTypeError(f"the password of {name} is empty: give a password")
    if not _is_line(password):
        raise ArgumentTypeError(f"the password of {name} must be one line of text")
    if len(name.encode()) > MAX_NAME_BYTES:
        raise ArgumentTypeError(f"the name is longer than {MAX_NAME_BYTES:,} bytes: choose a shorter one")
    if len(password.encode()) > MAX_PASSWORD_BYTES:
        raise ArgumentTypeError(f"the password of {name} is longer than {MAX_PASSWORD_BYTES:,} bytes: shorten it")
    return User(name, password)


def _is_line(text: str) -> bool:
    """Returns whether `text` is free of control characters and of bytes that were not valid UTF-8."""
    return re.search(r"[\x00-\x1f\x7f\ud800-\udfff]", text) is None


def _from_file(name: str, path: str) -> str:
    try:
        return read_text(expand_home(path)).removesuffix("\n").removesuffix("\r")
    except ValueError as error:
        problem = f"its file {path!r} cannot be read: {error}"
    raise ArgumentTypeError(f"the password of {name}: {problem} (a password that begins with @ must be in a file)")


def by_name(users: Iterable[User]) -> Mapping[str, str]:
    """Returns the passwords by user name. Raises ConfigError for a name that is given twice."""
    result: dict[str, str] = {}
    for entry in users:
        if entry.name in result:
            raise ConfigError(f"--user {entry.name} is given twice: leave one of them out")
        result[entry.name] = entry.password
    return result
