"""pykbroker snapshot restore. It is a reset that saves the data first, and unpacks a file afterwards.

From the first deletion until the last file is synced, a note in the folder keeps brokers from starting.
If the restore fails, a broker that was running returns to the saved data, and starts again.
"""

import os
from argparse import Namespace
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.parse import given
from pykbroker.broker.config.sources.environment import CLUSTER_ID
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
from pykbroker.cli.serve import config as serve_config
from pykbroker.cli.serve.directories import shown
from pykbroker.text import words
from pykbroker.workbench.discovery.http_client import RequestFailed

_LAST_RESTORE = "last-restore.json"
_NODE_IDS = ("node.id", "broker.id")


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
        # The lock is held during a slow start too, because a failed one changes the data again.
        start = partial(control.start_again, folder, known, lambda: None, environ)
        was_running, data = folder.is_running(), _Data(folder, options, directory, brokers)

        def undo_and_start() -> None:
            data.undo()
            control.start_again(folder, known, let_others_in, environ)
            remark("The broker runs again, with the state before this restore.")

        try:
            with saving.stopped(folder, directory, undo_and_start if was_running else None):
                data.replace(snapshot)
                has_changelog = resetting.has_changelog([directory])
                state = start() if was_running else None
        except (OSError, ConfigError, Failure, log_dir.LogDirError) as error:
            raise Failure(f"{data.outcome()}. The cause: {saving.reason_of(error)}") from None
        store.delete_oldest(folder, snapshot.path)
        if has_changelog:
            remark(streams_state.advise_deleting())
        condition = f"is back at {Path(path).stem}, saved {store.age_of(snapshot.time)} ago"
        if state is None:
            status.show_stopped(
                folder, options, status.sentence(folder, f"{condition}. `{folder.command('up')}` starts it.")
            )
            return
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
            advice = f" Run {starting.up_steps(folder, option)} first."
            advice += "" if snapshot.brokers else " Add the other options that it should keep, such as --port."
        raise Failure(f"{words.ended(error)}{advice} Nothing was changed.") from None
    _check_ids(folder, snapshot, directory)
    return directory, brokers


def _check_ids(folder: Folder, snapshot: Snapshot, directory: str) -> None:
    """Raises Failure if the broker's settings name another node or cluster than the snapshot's. Raises ConfigError."""
    if (ids := snapshot.ids()) is None:
        return
    known, environ = starting.last_start(folder)
    if (wanted := environ.get(CLUSTER_ID)) and wanted != ids.cluster_id:
        raise Failure(
            f"{shown(snapshot.path)} is a snapshot of cluster {ids.cluster_id}, but the broker starts with "
            f"{CLUSTER_ID}={wanted}. Run {starting.up_steps(folder)} without that variable first. Nothing was changed."
        )
    if snapshot.brokers:  # --brokers N numbers the nodes itself
        return
    with starting.as_broker(folder, known, environ) as start:
        config = serve_config.project_config(start)
        overriding = given(start.options.config, environ, start.options.settings).keys() & set(_NODE_IDS)
    if config.node_id == ids.node_id:
        return
    declared = start.project.settings if start.project else {}
    names = [name for name in _NODE_IDS if name in overriding or name in declared] or ["node.id"]
    if folder.project is not None and not overriding:
        lines = words.listed([f"{name} = {ids.node_id}" for name in names])
        advice = f"Write {lines} below [settings] in {shown(folder.project)} first"
    else:  # `up` rejects the present data under another id
        place = f" --data-dir {shown(f'{directory}-{ids.node_id}')}" if wiping.has_data(directory) else ""
        settings = " ".join(f"--set {name}={ids.node_id}" for name in names)
        advice = f"Run {starting.up_steps(folder, settings + place)} first"
    if config.controller_quorum_voters:
        advice += ", and use that id in controller.quorum.voters"
    raise Failure(
        f"{shown(snapshot.path)} is a snapshot of node {ids.node_id}, but this broker is node {config.node_id}. "
        f"{advice}. Nothing was changed."
    )


class _Data:
    """Replaces the data of a stopped broker, and can return to it."""

    def __init__(self, folder: Folder, options: Namespace, directory: str, brokers: int) -> None:
        self._folder, self._options, self._directory, self._brokers = folder, options, directory, brokers
        self._earlier: str | None = folder.unfinished().get("undo")  # the snapshot of the state before
        self._is_replaced = False

    def replace(self, snapshot: Snapshot) -> None:
        """Raises OSError, ConfigError, Failure or LogDirError."""
        folder, directory = self._folder, self._directory

        def save_present() -> None:
            if wiping.has_data(directory) and not folder.has_unfinished_reset:
                self._earlier = _save_present(folder, self._options, directory, self._brokers)
            if self._earlier:
                remark(f"`{store.restore_command(folder, self._earlier)}` returns to the state before this restore.")

        log_dir.prepare(directory)
        Path(directory, log_dir.MADE_BY_UP).touch()  # otherwise no later command could delete the restored data
        self._write(snapshot, save_present)

    def undo(self) -> None:
        """Returns to the state before replace(), if that has changed anything. Raises Failure or OSError."""
        if self._earlier and (self._is_replaced or self._folder.has_unfinished_reset):
            try:
                self._write(Snapshot(self._earlier), lambda: None)
            except ConfigError as error:
                raise Failure(str(error)) from None
            self._is_replaced = False

    def outcome(self) -> str:
        """Returns what a failure has left. Raises OSError."""
        done = "the snapshot has been restored, but the command has failed afterwards"
        return unfinished_change(self._folder) or (done if self._is_replaced else "nothing was restored")

    def _write(self, snapshot: Snapshot, before_deletion: Callable[[], None]) -> None:
        folder, directory = self._folder, self._directory

        def begin() -> None:
            before_deletion()
            folder.note_restore("deleting the old data", snapshot.path, self._earlier)

        wiping.wipe([directory], begin)
        self._is_replaced = True
        folder.note_restore("unpacking the snapshot", snapshot.path, self._earlier)
        with shown_if_slow("Unpacking the snapshot"):
            snapshot.unpack(directory)
        folder.forget_declarations()
        digest = digest_of(directory, self._brokers)
        folder.write(_LAST_RESTORE, {"file": folder.relative(snapshot.path), "time": snapshot.time, "digest": digest})
        folder.note_reset(is_finished=True)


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
