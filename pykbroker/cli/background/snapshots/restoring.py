"""pykbroker snapshot restore. It is a reset that saves the data first, and unpacks a file afterwards.

From the first deletion until the last file is synced, a note in the folder keeps brokers from starting.
"""

import os
from argparse import Namespace
from contextlib import suppress
from functools import partial
from pathlib import Path

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.node.snapshot.contents import digest_of
from pykbroker.broker.node.snapshot.file import Snapshot
from pykbroker.cli.background import control, readiness, resetting, starting, status, wiping
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.background.interruption import unfinished_change
from pykbroker.cli.background.snapshots import saving, store
from pykbroker.cli.client.screen import Failure, confirm, remark
from pykbroker.cli.common import streams_state
from pykbroker.cli.common.progress import shown_if_slow
from pykbroker.cli.serve.directories import shown
from pykbroker.text import words
from pykbroker.workbench.discovery.http_client import RequestFailed

_LAST_RESTORE = "last-restore.json"


def restore(folder: Folder, options: Namespace) -> None:
    path = store.path_of(folder, options.name)
    if not os.path.exists(path):
        raise Failure(f"there is no snapshot {shown(path)}: `{folder.command('snapshot list')}` shows the saved ones")
    snapshot, folder = Snapshot(path), starting.as_started(folder)
    # The question comes before the lock, so that an unanswered one does not block other commands.
    _confirm_clients(folder, options)
    is_first = not os.path.lexists(folder.path)
    with control.exclusively(folder) as let_others_in:
        try:
            directory, brokers = _check(folder, snapshot)
        except BaseException:
            if is_first and folder.is_new:  # the folder would redirect the other commands
                folder.discard()
            raise
        known, environ = starting.last_start(folder)
        if was_running := folder.is_running():
            control.stop(folder)
        start_again = partial(control.start_again, folder, known, let_others_in, environ)
        with saving.started_after_failure(folder, start_again if was_running else None):
            _replace_data(folder, options, snapshot, directory, brokers)
        if resetting.has_changelog([directory]):
            remark(streams_state.advise_deleting())
        condition = f"is back at {Path(path).stem}, saved {store.age_of(snapshot.time)} ago"
        if not was_running:
            status.show_stopped(
                folder, options, status.sentence(folder, f"{condition}. `{folder.command('up')}` starts it.")
            )
            return
        try:
            state = start_again()
        except control.StartFailed as error:
            raise Failure(f"the snapshot has been restored, but the broker did not start: {error}") from None
    starting.show_started(folder, options, state, condition)


def _confirm_clients(folder: Folder, options: Namespace) -> None:
    if (state := folder.state()) is None or not state.addresses:
        return
    try:
        client = None if readiness.why_frozen(state) else readiness.private_client(state)
        names = None if client is None else client.ask("/connected_clients")
    except RequestFailed:
        names = None
    if names == []:
        return
    who = "The connected clients cannot be listed" if names is None else f"Still connected: {words.names(names)}"
    warning = f"{who}. After a restore, a client can fail or stall until you restart it."
    if options.yes:
        remark(warning)
    confirm(options, f"{warning} Restore anyway?")


def _check(folder: Folder, snapshot: Snapshot) -> tuple[str, int]:
    """Returns saving.data_of(), after all checks that need no stopped broker. Raises Failure or ConfigError."""
    directory, brokers = saving.data_of(folder)
    resetting.check_expected(folder, [directory], f"snapshot restore {store.name_of(folder, snapshot.path)}")
    wiping.check(folder, [directory], "a restore")
    starting.check_start(folder, is_reset=True)
    try:
        with shown_if_slow("Checking the snapshot"):
            snapshot.check(brokers, directory)
    except ConfigError as error:
        advice = ""
        if snapshot.brokers != brokers:
            option = f"--brokers {snapshot.brokers}" if snapshot.brokers else "--forget"
            steps = [f"`{folder.command('down')}`"] * folder.is_running() + [f"`{folder.command('up')} {option}`"]
            advice = f" Run {words.listed(steps)} first."
            advice += "" if snapshot.brokers else " Add the other options that it should keep, such as --port."
        raise Failure(f"{words.ended(error)}{advice} Nothing was changed.") from None
    return directory, brokers


def _replace_data(folder: Folder, options: Namespace, snapshot: Snapshot, directory: str, brokers: int) -> None:
    undo: str | None = folder.unfinished().get("undo")

    def begin() -> None:
        nonlocal undo
        if wiping.has_data(directory) and not folder.has_unfinished_reset:
            undo = _save_present(folder, options, directory, brokers)
        if undo:
            remark(f"`{store.restore_command(folder, undo)}` returns to the state before this restore.")
        folder.note_restore("deleting the old data", snapshot.path, undo)

    try:
        log_dir.prepare(directory)
        Path(directory, log_dir.MADE_BY_UP).touch()  # otherwise no later command could delete the restored data
        wiping.wipe([directory], begin)
        folder.note_restore("unpacking the snapshot", snapshot.path, undo)
        with shown_if_slow("Unpacking the snapshot"):
            snapshot.unpack(directory)
        folder.forget_declarations()
        digest = digest_of(directory, brokers)
        folder.write(_LAST_RESTORE, {"file": folder.relative(snapshot.path), "time": snapshot.time, "digest": digest})
        folder.note_reset(is_finished=True)
    except (OSError, ConfigError, Failure, log_dir.LogDirError) as error:
        outcome = unfinished_change(folder) or "nothing was restored"
        raise Failure(f"{outcome}. The cause: {saving.reason_of(error)}") from None
    store.delete_oldest(folder, snapshot.path)


def _save_present(folder: Folder, options: Namespace, directory: str, brokers: int) -> str:
    """Returns a snapshot of the present data. That is the last restored one if neither has changed since."""
    with suppress(OSError, ConfigError):  # then it is saved again
        if (last := folder.read(_LAST_RESTORE)).get("digest") and last["digest"] == digest_of(directory, brokers):
            earlier = Snapshot(folder.absolute(str(last.get("file"))))
            if earlier.time == last.get("time"):
                earlier.check(brokers)
                return earlier.path
    saving.write(folder, options, directory, brokers, path := store.next_automatic(folder))
    return path
