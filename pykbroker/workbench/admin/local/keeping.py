"""Saves the kits of failed tests as snapshots, for `pytest --kafka-keep-failed` and `pykbroker run --keep-failed`."""

import os
import re
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import trio

from pykbroker.broker.config.directories import all_directories
from pykbroker.broker.log.housekeeping_loop import wake_in_turns
from pykbroker.broker.node.snapshot.file import pack
from pykbroker.system.terminal import for_shell
from pykbroker.text import words
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.operation import operation

KEEPER_VARIABLE = "PYKBROKER_KEEPER"  # the JSON of a run's Keeper, for the pytest plugin
MAX_SNAPSHOTS = 20
_MAX_NAME_CHARACTERS = 80
_WORKERS_TIMEOUT = 5.0  # seconds
_LEFT_OUT = "left-out-"


@operation(public=False)
async def save_snapshot(kit: LocalCluster, path: str) -> None:
    """Saves the data as a crash of all nodes would leave it. The brokers keep running, and their faults stay."""
    nodes = kit.nodes
    directories = [each for node in nodes.all.values() for each in all_directories(node.config)]
    if len(directories) > len(nodes.all):
        raise ValueError("a snapshot needs brokers with one data directory each")
    for node in nodes.serving():
        await wake_in_turns(node.broker.logs)
    # Only worker threads and this event loop change the files. So pack() waits for the former, and blocks the latter.
    with trio.move_on_after(_WORKERS_TIMEOUT):
        while trio.to_thread.current_default_thread_limiter().borrowed_tokens:  # noqa: ASYNC110 (it has no event)
            await trio.sleep(0.001)
    if nodes.is_cluster:
        pack(str(nodes.folder), len(nodes.all), path)
    else:
        pack(directories[0], 0, path)


class Kept(NamedTuple):
    """`text` is the line for the test's report. `files` are the snapshot and its marker, as far as they exist."""

    text: str
    files: list[Path]

    def discard(self) -> None:
        for file in self.files:
            file.unlink(missing_ok=True)


class Keeper(NamedTuple):
    """The snapshots of one run. Its threads and processes count them with marker files, which finish() removes."""

    folder: str
    run_id: str

    @classmethod
    def for_new_run(cls, folder: str) -> Keeper:
        """Raises ValueError if `folder` is empty or names a file."""
        if not folder or os.path.isfile(path := os.path.abspath(os.path.expanduser(folder))):
            raise ValueError(f"{folder!r} is not a folder: give the folder for the snapshots")
        return cls(path, os.urandom(4).hex())

    @property
    def _markers(self) -> Path:
        return Path(self.folder, f".pykbroker-{self.run_id}")

    def keep(self, call: Callable[..., object], test: str) -> Kept:
        """Saves the kit in which `call` runs an operation. A failure is returned as text, and is not raised."""
        files = []
        try:
            files.append(marker := self._claim())
            if marker.name.startswith(_LEFT_OUT):
                return Kept(f"No snapshot was saved, because this run already has {MAX_SNAPSHOTS}.", files)
            name = "-".join(re.findall(r"\w+", test, re.ASCII))[-_MAX_NAME_CHARACTERS:]
            path = Path(self.folder, f"{marker.name}-{name}-{self.run_id}.zip")
            call(save_snapshot, str(path))
        except Exception as error:  # it must not hide the test's own failure
            Kept("", files).discard()
            return Kept(f"No snapshot could be saved in {for_shell(self.folder)}: {error}", [])
        return Kept(f"Saved a snapshot. To open it: pykbroker --snapshot {for_shell(str(path))}", [*files, path])

    def _claim(self) -> Path:
        """Creates the marker of the first free number, or else that of a kit that is left out. Raises OSError."""
        os.makedirs(self.folder, 0o700, exist_ok=True)
        self._markers.mkdir(0o700, exist_ok=True)
        for number in range(1, MAX_SNAPSHOTS + 1):
            try:
                (marker := self._markers / f"{number:02}").touch(exist_ok=False)
            except FileExistsError:
                continue
            return marker
        (marker := self._markers / f"{_LEFT_OUT}{os.urandom(8).hex()}").touch()
        return marker

    def finish(self) -> str | None:
        """Returns the run's summary, or None if it has saved nothing."""
        markers = [marker.name for marker in self._markers.glob("*")]
        shutil.rmtree(self._markers, ignore_errors=True)
        if not markers:
            return None
        left_out = sum(name.startswith(_LEFT_OUT) for name in markers)
        saved = f"saved {words.count(len(markers) - left_out, 'snapshot')} in {for_shell(self.folder)}"
        return f"{saved}, and left out {left_out} more" if left_out else saved
