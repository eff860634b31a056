"""The simulated disk of a whole broker. It records its state instead of failing, so one run gives many failures."""

import threading
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from random import Random
from typing import Any

from tests.crash.faulty_files import Content, FaultyFiles, Folder, Node, write_survivor

# The calls that change the disk. A failure before any other call leaves the same state as one before the next of these.
CHANGES = ("open", "pwrite", "truncate", "fsync", "fsync_directory", "rename", "unlink", "make_directory")


def _atomic(method: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(method)
    def call(disk: Disk, *arguments: Any) -> Any:
        with disk.lock:
            disk.before_change()
            return method(disk, *arguments)

    return call


class Disk(FaultyFiles):
    """Calls `before_change` before each change, in the calling thread, while no other thread changes the disk."""

    def __init__(self, root: Path, cached: Folder | None = None) -> None:
        """`cached` is the state of `root` that a killed process has left. Without it, all of `root` is durable."""
        super().__init__(root, Random(0))
        self.lock = threading.RLock()
        self.before_change: Callable[[], None] = lambda: None
        if cached is not None:
            self._tree = cached

    def state(self) -> Folder:
        with self.lock:
            return _copy(self._tree, {})

    def sync(self) -> None:
        """Makes everything durable, as the kernel's writeback does in time."""
        with self.lock:
            _sync(self._tree)

    def losing(self, path: Path, *topics: str) -> Disk:
        """Returns a disk after a power failure in which only `topics` have lost their unsynced changes."""
        state = self.state()
        for name, node in state.now.items():
            if name.rpartition("-")[0] not in topics:
                _sync(node)
        state.sync()
        write_survivor(state, path, Random(0), lambda: 0.0)
        return Disk(path)

    def bypassed(self) -> list[str]:
        """Returns the files whose content differs from the model, because they were not written through Files."""
        with self.lock:
            real = {path: path.read_bytes() for path in self.root.rglob("*") if path.is_file()}
            modelled = _contents(self._tree, self.root)
        # A lock file has no content that matters.
        return [
            str(path) for path in {*real, *modelled} if real.get(path) != modelled.get(path) and path.name != ".lock"
        ]


for _name in (*CHANGES, "remove_tree"):
    setattr(Disk, _name, _atomic(getattr(FaultyFiles, _name)))


def after_power_failure(state: Folder, path: Path, random: Random) -> Disk:
    """Returns a disk on which each file has lost its own share of the unsynced changes."""
    shares = random.choice(((0.0,), (0.0, 1.0), (0.0, 0.3, 0.7, 1.0), (0.3, 0.7, 1.0, 1.0), (0.8, 1.0)))
    write_survivor(state, path, random, lambda: random.choice(shares))
    return Disk(path)


def after_kill(state: Folder, path: Path) -> Disk:
    """Returns a disk that has lost nothing yet, but on which the unsynced changes are still unsynced."""
    write_survivor(state, path, Random(0), lambda: 1.0)
    return Disk(path, state)


def _copy(node: Any, copies: dict[int, Any]) -> Any:
    """Copies the model much faster than deepcopy(). A renamed node has several names, and is copied once."""
    if node is None or id(node) in copies:
        return copies.get(id(node))
    copy: Node
    if isinstance(node, Content):
        copy = Content(node.durable)
        copy.pending = list(node.pending)
    else:
        copy = Folder()
        tables = (node.durable, node.now, *node.pending)
        copy.durable, copy.now, *copy.pending = (
            {name: _copy(child, copies) for name, child in table.items()} for table in tables
        )
    copies[id(node)] = copy
    return copy


def _sync(node: Node) -> None:
    node.sync()
    for child in node.now.values() if isinstance(node, Folder) else ():
        _sync(child)


def _contents(folder: Folder, path: Path) -> dict[Path, bytes]:
    contents = {}
    for name, node in folder.now.items():
        if isinstance(node, Folder):
            contents |= _contents(node, path / name)
        else:
            contents[path / name] = bytes(node.after(len(node.pending)))
    return contents
