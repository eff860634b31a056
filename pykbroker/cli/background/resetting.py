"""pykbroker reset. It checks everything that it can before it deletes anything."""

import os
from argparse import Namespace
from collections.abc import Sequence
from pathlib import Path

from pykbroker.cli.background import control, foreground, remembered, starting, status, wiping
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.client.screen import Failure, confirm, remark
from pykbroker.cli.common import streams_state
from pykbroker.cli.serve import config as serve_config
from pykbroker.cli.serve.directories import own_directory, projects_of, shown
from pykbroker.text import words
from pykbroker.workbench.project.location import PROJECT_VARIABLE, repository_root


def reset(folder: Folder, options: Namespace) -> None:
    if not folder.exists:
        unused = f"`pykbroker up` has not been used here, so there is no data of its own.{status.others(folder)}"
        raise Failure(f"{foreground.rejection(folder, 'reset') or unused} Nothing was changed.")
    folder = starting.as_started(folder)
    directories = _directories(folder)
    check_expected(folder, directories, "reset")
    wiping.check(folder, directories)
    starting.check_start(folder, is_reset=True)
    where = _where(folder, directories)
    confirm(options, f"Delete all topics, records, schemas and groups {where}?")
    # The lock is taken only now, so that an unanswered question does not block other commands.
    with control.exclusively(folder) as let_others_in:
        if _directories(folder) != directories:
            raise Failure("another command has given the broker other data meanwhile. Nothing was changed.")
        wiping.check(folder, directories)
        if not options.yes:  # the files may have changed during the question
            starting.check_start(folder, is_reset=True)
        known, environ = starting.last_start(folder)
        if (state := folder.state()) is not None and state.addresses and state.directories:
            # A graceful shutdown would only flush the data that is deleted next.
            locks = wiping.node_locks(folder.absolute(state.directories[0])) if state.is_cluster else []
            control.kill(folder, locks)
        elif state is not None:
            control.stop(folder)
        had_changelog = has_changelog(directories)
        wiping.wipe(directories, lambda: folder.note_reset(is_finished=False))
        folder.note_reset(is_finished=True)
        folder.forget_declarations()
        if had_changelog:
            remark(streams_state.advise_deleting())
        deleted = f"Deleted the data {where}."
        if state is None:
            if options.json:
                remark(deleted)
            status.show_stopped(folder, options, f"{deleted} `{folder.command('up')}` starts from the declared state.")
            if other := foreground.explain(folder, "reset"):
                remark(f"Only the background broker was reset. {other}")
            return
        remark(deleted)
        try:
            state = control.start_again(folder, known, let_others_in, environ)
        except control.StartFailed as error:
            raise Failure(f"the data has been deleted, but the broker did not start again: {error}") from None
    is_declared = folder.is_default or folder.project is not None
    condition = "is back at the declared state" if is_declared else "is empty, because there is no project file"
    starting.show_started(folder, options, state, condition, is_new=True)


def has_changelog(directories: Sequence[str]) -> bool:
    """Returns whether a broker, or a cluster's broker in a subfolder, has a changelog topic of Kafka Streams."""
    return any(any(Path(path).glob(f"{below}*-changelog-[0-9]*")) for path in directories for below in ("", "*/"))


def check_expected(folder: Folder, directories: Sequence[str], command: str) -> None:
    """Raises Failure if the command has only fallen back on the default directory, and others' data may be there."""
    if not folder.is_default or folder.is_named or os.environ.get(PROJECT_VARIABLE, "").strip():
        return
    is_other_repository = repository_root() not in (None, remembered.load(folder)[0].repository)
    if is_other_repository or any(map(projects_of, directories)):
        raise Failure(
            f"there is no project file here, so this would delete the shared data {_where(folder, directories)}. "
            f"If you mean that, run `pykbroker {command} --no-project`. Nothing was changed."
        )


def _directories(folder: Folder) -> list[str]:
    """Returns the next start's directories, and the checkout's. Raises Failure, or ConfigError if it would fail."""
    with starting.as_broker(folder, *starting.last_start(folder)) as start:
        directories = [os.path.abspath(path) for path in serve_config.data_directories(start)]
    starting.check_same_place(folder, directories)
    own = [own_directory(folder.checkout, is_cluster=is_cluster) for is_cluster in (False, True)]
    # The checkout's folder can also have data of starts with other options.
    return list(dict.fromkeys([*directories, *(path for path in own if path and os.path.lexists(path))]))


def _where(folder: Folder, directories: Sequence[str]) -> str:
    where = f"in {words.listed([shown(path) for path in directories])}" if directories else f"of {folder.broker_name}"
    projects = [shown(project) for directory in directories for project in projects_of(directory)]
    return where + (f", which {words.listed(projects)} has also used" if projects else "")
