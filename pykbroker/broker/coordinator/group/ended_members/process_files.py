"""Stores each member's processes, or its container, in a file of the user's runtime folder.

That folder is not copied with a data directory, and all brokers of a local cluster share it. The files are not synced,
because no process survives a power failure. Any doubt about a file means that the member's origin is unknown.
"""

import json
import stat
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from hashlib import sha256
from typing import Final

from pykbroker.broker.coordinator.group.ended_members.containers_loop import Container
from pykbroker.isolation.kit import get_logger
from pykbroker.isolation.unpatched import real_open, real_os
from pykbroker.system.runtime import members_folder, members_prefix
from pykbroker.system.socket_holders import Holder, PidScope, is_replaced, pid_scope

logger = get_logger(__name__)

MemberKey = tuple[str, str]  # the group id and the member id
Origin = frozenset[Holder] | Container  # where a member runs; the empty set if that is unknown
MAX_AGE_SECONDS: Final = 2 * 24 * 3600  # an older file is left over, because a broker renews its files
MAX_FILE_BYTES: Final = 65536
MAX_WRITE_SECONDS: Final = 2.0  # a file that has changed later than this after it was written is a restored copy


class ProcessFiles:
    """The files of one cluster. The methods block, and log their errors instead of raising them."""

    def __init__(self, cluster_id: str) -> None:
        self._cluster_id = cluster_id

    def write(self, entries: Mapping[MemberKey, Origin]) -> None:
        """Replaces the members' files. A member of unknown origin has none."""
        for key, origin in entries.items():
            try:
                folder, name = members_folder(), self._name(key)
                with suppress(FileNotFoundError):  # first, so that a full disk leaves no outdated file
                    real_os.unlink(f"{folder}/{name}")
                if origin:
                    self._create(folder, name, origin)
            except OSError as error:
                logger.debug("Cannot store the processes of a group member: %r", error)

    def read(self, keys: Iterable[MemberKey]) -> dict[MemberKey, Origin]:
        """Returns the origins of the members whose files can be trusted."""
        entries = {}
        try:
            folder, scope = members_folder(), pid_scope()
            for key in keys:
                if origin := _read(folder, self._name(key), scope):
                    entries[key] = origin
        except OSError as error:
            logger.debug("Cannot read the stored processes of group members: %r", error)
        return entries

    @staticmethod
    def prune() -> None:
        """Deletes the files that any cluster has left over."""
        # write() logs a folder that cannot be used.
        with suppress(OSError), real_os.scandir(members_folder()) as entries:
            for entry in entries:  # one at a time, because two days of tests can leave many thousands
                with suppress(OSError):  # another broker has deleted it
                    if entry.stat(follow_symlinks=False).st_mtime < time.time() - MAX_AGE_SECONDS:
                        real_os.unlink(entry.path)

    def _name(self, key: MemberKey) -> str:
        return members_prefix(self._cluster_id) + _digest(json.dumps([self._cluster_id, *key]).encode())

    @staticmethod
    def _create(folder: str, name: str, origin: Origin) -> None:
        scope = pid_scope()
        stored = origin._asdict() if isinstance(origin, Container) else sorted(origin)
        with suppress(FileExistsError):
            real_os.mkdir(folder, 0o700)
        with real_open(f"{folder}/{name}", "xb") as file:
            inode = real_os.fstat(file.fileno()).st_ino
            content = json.dumps([name, inode, time.time(), scope, stored]).encode()
            file.write(b"%b %b" % (_digest(content).encode(), content))


def _digest(content: bytes) -> str:
    return sha256(content).hexdigest()[:32]


def _read(folder: str, name: str, scope: PidScope) -> Origin:
    """Returns no processes if the file is missing, damaged or a copy, or if its pids now mean other processes."""
    try:
        status = real_os.lstat(path := f"{folder}/{name}")
        if not stat.S_ISREG(status.st_mode):
            return frozenset()
        with real_open(path, "rb") as file:
            digest, _, content = file.read(MAX_FILE_BYTES).partition(b" ")
        if digest != _digest(content).encode():
            return frozenset()
        stored_name, inode, written, stored_scope, stored = json.loads(content)
        is_original = (stored_name, inode) == (name, status.st_ino) and status.st_ctime < written + MAX_WRITE_SECONDS
        if isinstance(stored, dict):  # the scope is ignored, because a restarted container has a new pid namespace
            return Container(**stored) if is_original else frozenset()
        holders = frozenset(Holder(*fields) for fields in stored)
        is_trusted = is_original and scope.matches(PidScope(*stored_scope)) and not any(map(is_replaced, holders))
    except (OSError, ValueError, TypeError):  # the last two are from another release's format
        return frozenset()
    return holders if is_trusted else frozenset()
