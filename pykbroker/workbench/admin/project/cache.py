"""Stores the result of checking a large project, so that another process need not check unchanged files again.

A result is used only for the same content of the files, the same settings and the same code. The cache is only an
optimization: a file that cannot be read or written is skipped.
"""

import hashlib
import os
import stat
import time
from collections.abc import Sequence
from functools import cache
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from pykbroker.clock import SystemClock
from pykbroker.isolation.kit import get_logger
from pykbroker.system.installation import code_name
from pykbroker.system.processes import create_private
from pykbroker.system.runtime import is_private, private_home
from pykbroker.workbench.admin.project.packing import Deferred, Unpackable, pack, unpack
from pykbroker.workbench.admin.project.state import Checked, StartState
from pykbroker.workbench.project.stamps import named_files, stamp_of

if TYPE_CHECKING:
    from pykbroker.workbench.project.model import Project

LOG = get_logger("pykbroker.project")
MIN_FILES, MIN_BYTES = 50, 256 * 1024  # a project below both is checked about as fast as its result is read
_MAX_STORED: Final = 48  # files; the least recently used are deleted
_DIGEST_BYTES: Final = 32
# Registering the schemas would change and report nothing, or comparing them would find no difference.
Fact = Literal["registered", "equal"]


class _Header(NamedTuple):
    key: str
    read_files: Sequence[str]  # the files that the check has read
    digest: str  # of their content, and of the stamps of the other files in the schemas' folder


class CachedCheck:
    """The stored result for a project. Create it before the check reads the files.

    `use` has the arguments that each get a result of their own, and `conditions` those that replace the last one.
    """

    def __init__(self, project: Project, schemas: str | None, use: object, conditions: object) -> None:
        self._named = {file: stamp_of(file) for file in named_files(project, schemas)}
        self._records = [str(topic.records.path) for topic in project.topics.values() if topic.records]
        self._created_ns = time.time_ns()
        self._path = self._key = ""
        size = sum(stamp[1] for file in self._records if (stamp := self._named[file]))
        if (len(self._named) >= MIN_FILES or size >= MIN_BYTES) and (folder := _folder()) and _code():
            self._path = os.path.join(folder, _hash_of((str(project.path), schemas, use))[:32])
            self._key = _hash_of((_code(), time.tzname, os.environ.get("TZ"), project, schemas, use, conditions))

    def load(self) -> Checked | None:
        if not self._path or (content := _read(self._path)) is None or not content.startswith(self._key.encode()):
            return None
        # The key shows that this code has written the file.
        fields, checked = unpack(content[len(self._key) :])
        header = _Header(*fields)
        if not checked.since <= SystemClock().wall_ms() < checked.until:
            return None
        if any(map(os.path.exists, checked.state.absent_files)):
            return None
        return self._marked(checked, header) if self._digest(header.read_files) == header.digest else None

    def store(self, checked: Checked) -> Checked:
        """Stores the result, unless a file has changed during the check. Returns it with its fingerprint."""
        if not self._path:
            return checked
        state = checked.state
        schemas = (entry.path for entry in state.schemas.entries) if state.schemas else ()
        files = list(dict.fromkeys((*self._records, *map(os.path.abspath, (*schemas, *state.schema_files)))))
        if not (digest := self._digest(files)) or not all(map(self._is_unchanged, {*files, *self._named})):
            return checked
        header = _Header(self._key, files, digest)
        try:
            folder = state.schemas and state.schemas._replace(entries=Deferred.of(state.schemas.entries))
            content = pack((tuple(header), checked._replace(state=state._replace(schemas=folder))))
        except Unpackable as error:
            LOG.debug("The check of the project is not cached: %s", error)
            return checked
        _write(self._path, self._key.encode() + content)
        return self._marked(checked, header)

    def _is_unchanged(self, file: str) -> bool:
        stamp = stamp_of(file)
        return stamp == self._named[file] if file in self._named else bool(stamp and stamp[-1] < self._created_ns)

    def _marked(self, checked: Checked, header: _Header) -> Checked:
        return checked._replace(state=checked.state._replace(cached=(self._path, header.key + header.digest)))

    def _digest(self, read_files: Sequence[str]) -> str:
        """Returns the digest of the files, or an empty string if one cannot be read again."""
        try:
            contents = {file: _content_digest(file) for file in read_files}
        except OSError as error:
            LOG.debug("The check of the project is not cached: %s", error)
            return ""
        # A folder's stamp changes with any temporary file. Its files are listed themselves.
        others = {file: os.path.isdir(file) or stamp for file, stamp in self._named.items() if file not in contents}
        return _hash_of((contents, sorted(others.items())))


def is_known(state: StartState, fact: Fact, registry_digest: str) -> bool:
    """Returns whether `fact` is known to hold for the state and a registry with this content."""
    if state.cached is None:
        return False
    path, fingerprint = state.cached
    return _read(f"{path}.{fact}") == (fingerprint + registry_digest).encode()


def note(state: StartState, fact: Fact, registry_digest: str) -> None:
    if state.cached is not None:
        path, fingerprint = state.cached
        _write(f"{path}.{fact}", (fingerprint + registry_digest).encode())


def _hash_of(value: object) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()


def _content_digest(file: str) -> bytes:
    mode = os.stat(file).st_mode
    if stat.S_ISDIR(mode):  # it was searched for an import
        return _hash_of(sorted(name for name in os.listdir(file) if not name.startswith("."))).encode()
    if not stat.S_ISREG(mode):
        raise OSError(f"{file} is not a regular file")
    with open(file, "rb", buffering=0) as stream:
        digest = hashlib.sha256()
        while data := stream.read(2**20):
            digest.update(data)
    return digest.digest()


@cache
def _code() -> str | None:
    """Identifies the code that checks. The version is not enough, because an installed clone can be edited."""
    try:
        return code_name()
    except OSError as error:  # the package is in an archive
        LOG.debug("The check of the project is not cached: %s", error)
        return None


def _folder() -> str | None:
    """Returns the cache's folder, unless another user could write to it. It may not exist."""
    if (home := private_home()) is None:
        return None
    folder = os.path.join(home, "checked-projects")
    return folder if all(map(is_private, filter(os.path.exists, (home, folder)))) else None


def _read(path: str) -> bytes | None:
    """Returns the content that _write() has stored, or None if the file is missing or damaged."""
    try:
        with open(path, "rb") as file:
            digest, content = file.read(_DIGEST_BYTES), file.read()
        os.utime(path)
    except OSError as error:
        LOG.debug("The cached check of the project is not used: %s", error)
        return None
    return content if hashlib.sha256(content).digest() == digest else None


def _write(path: str, content: bytes) -> None:
    folder, temporary = os.path.dirname(path), f"{path}.{os.urandom(4).hex()}.tmp"
    try:
        for each in (os.path.dirname(folder), folder):
            os.makedirs(each, 0o700, exist_ok=True)
        with open(create_private(temporary), "wb") as file:
            file.writelines((hashlib.sha256(content).digest(), content))
        os.replace(temporary, path)
        with os.scandir(folder) as listing:
            entries = sorted(listing, key=lambda entry: -entry.stat().st_mtime_ns)
        for entry in entries[_MAX_STORED:]:
            os.unlink(entry.path)
    except OSError as error:
        LOG.debug("The check of the project is not cached: %s", error)
