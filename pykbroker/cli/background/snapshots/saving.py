"""pykbroker snapshot save. It stops the broker, because a copy of files that are being written is inconsistent."""

import os
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from pykbroker import system
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.node.snapshot.file import pack
from pykbroker.cli.background import control, starting, status, wiping
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.background.interruption import unfinished_change
from pykbroker.cli.background.snapshots import store
from pykbroker.cli.client.screen import Failure, UsageError, confirm, remark, result
from pykbroker.cli.common.progress import shown_if_slow
from pykbroker.cli.serve import config as serve_config
from pykbroker.cli.serve.directories import shown
from pykbroker.text import words
from pykbroker.workbench.project.location import SNAPSHOTS

_RESTART_BYTES = 1_000_000  # for the checkpoints, indexes and state files that a stop and a start write


def save(folder: Folder, options: Namespace) -> None:
    path = store.path_of(folder, options.name)
    if store.is_automatic(folder, path):
        raise UsageError(f"{Path(path).stem} is reserved for automatic snapshots: choose another name")
    if not folder.exists:
        raise Failure(f"`pykbroker up` has not been used here, so there is no data to save.{status.others(folder)}")
    folder = starting.as_started(folder)
    if not os.path.isdir(parent := os.path.dirname(path)) and parent != folder.file(SNAPSHOTS):
        raise Failure(f"there is no folder {shown(parent)}. Nothing was changed.")
    if existed := os.path.lexists(path):
        confirm(options, f"Replace {shown(path)}?")
    with control.exclusively(folder) as let_others_in:
        if os.path.lexists(path) and not (existed or options.yes):
            raise Failure(f"another command has saved {shown(path)} meanwhile. Nothing was changed.")
        if problem := unfinished_change(folder):
            raise Failure(problem)
        directory, brokers = data_of(folder)
        if not wiping.has_data(directory):
            raise Failure(f"there is no data in {shown(directory)} to save: run `{folder.command('up')}` first")
        known, environ = starting.last_start(folder)
        if was_running := folder.is_running():
            starting.check_restart(folder, known, environ)
        start_again = partial(control.start_again, folder, known, let_others_in, environ)
        with stopped(folder, directory, start_again if was_running else None):
            with wiping.locked([directory]):
                write(folder, options, directory, brokers, path)
            size = os.path.getsize(path)
            result(options, f"Saved {shown(path)} ({words.size(size)}).", file=path, bytes=size)
        if was_running:
            start_again()
            remark("The broker was restarted.")


@contextmanager
def stopped(folder: Folder, directory: str, start_again: Callable[[], object] | None) -> Iterator[None]:
    """Stops the broker, and calls `start_again` after any failure or Ctrl-C. None means that no broker runs."""
    if start_again is None:
        yield
        return
    if (free := system.disk_space(directory)[1]) < _RESTART_BYTES:
        raise Failure(
            f"the disk of {shown(directory)} has only {words.size(free)} free, so the broker might not start again: "
            "free some space first. Nothing was changed."
        )
    try:
        control.stop(folder)
        yield
    except (Exception, KeyboardInterrupt):
        try:
            if folder.is_running():  # the stop itself was interrupted
                control.stop(folder)
            start_again()
        except (Failure, OSError) as failure:
            remark(f"The broker did not start again: {failure}")
        raise


def data_of(folder: Folder) -> tuple[str, int]:
    """Returns the data directory, and the N of --brokers N or 0. Raises Failure or ConfigError."""
    with starting.as_broker(folder, *starting.last_start(folder)) as start:
        directories = [os.path.abspath(path) for path in serve_config.data_directories(start)]
    starting.check_same_place(folder, directories)
    if len(directories) != 1:
        problem = "a snapshot needs a broker with one data directory, and without --ephemeral"
        advice = "To keep a single topic, use `pykbroker save TOPIC`"
        if not directories:
            advice += ". To end --ephemeral, run `pykbroker down`, which deletes that data, and then `pykbroker up`"
        raise Failure(f"{problem}. {advice}")
    directory, brokers = directories[0], start.options.brokers or 0
    # A restore would delete both kinds of data, and save only one.
    is_single = os.path.exists(os.path.join(directory, log_dir.META_PROPERTIES))
    if is_single if brokers else os.path.isdir(directory) and wiping.node_locks(directory):
        raise Failure(
            f"a single broker's data and a cluster's cannot share {shown(directory)}: choose another --data-dir"
        )
    return directory, brokers


def write(folder: Folder, options: Namespace, directory: str, brokers: int, path: str) -> None:
    """Saves the data of a stopped broker, which the caller has locked. Raises Failure."""
    try:
        if any(any(Path(directory).glob(below + log_dir.RENAME_JOURNAL)) for below in ("", "*/")):
            raise Failure(f"the broker has stopped while it moved a log: run `{folder.command('up')}` first")
        if not (options.with_secrets or _is_inside(folder, path)):
            from pykbroker.broker.node.snapshot.contents import secrets_in

            if secrets := secrets_in(directory, brokers):
                raise Failure(
                    f"the data has secrets ({words.names(secrets)}), and {shown(os.path.realpath(path))} is outside "
                    f"{shown(folder.path)}. To save them there, add --with-secrets. Nothing was saved."
                )
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        with shown_if_slow("Saving the snapshot"):
            pack(directory, brokers, path)
    except (OSError, ConfigError) as error:
        raise Failure(f"cannot save {shown(path)}: {reason_of(error)}. The broker's data is unchanged.") from None


def _is_inside(folder: Folder, path: str) -> bool:
    return Path(os.path.realpath(os.path.dirname(path))).is_relative_to(os.path.realpath(folder.path))


def reason_of(error: Exception) -> str:
    return (isinstance(error, OSError) and error.strerror) or str(error).rstrip(".")
