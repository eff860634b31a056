"""pykbroker up, restart and down."""

import logging
import os
from argparse import Namespace
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import chdir, contextmanager
from pathlib import Path
from shlex import quote

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.redaction import HIDDEN
from pykbroker.cli.background import control, foreground, remembered, status
from pykbroker.cli.background.folder import Folder, State
from pykbroker.cli.background.remembered import EPHEMERAL, Remembered, describe
from pykbroker.cli.client.screen import Failure, confirm, remark, result
from pykbroker.cli.serve import config as serve_config
from pykbroker.cli.serve import main as serve
from pykbroker.cli.serve.directories import projects_of, shared_directory, shown
from pykbroker.text import words
from pykbroker.text.addresses import port_of
from pykbroker.workbench.project.location import FILE_NAME, repository_root


def up(folder: Folder, options: Namespace, given: list[str]) -> int:
    if control.stop_orphan(folder):
        remark("Stopped the earlier broker, whose folder .pykbroker has been deleted with its data and options.")
    while True:
        # The question comes before the lock, so that an unanswered one does not block other commands.
        if was_stopped := control.wait_until_ready(folder) is None:
            _confirm_retention(folder, options, given)
        with control.exclusively(folder) as let_others_in:
            if (state := folder.state()) is not None and not state.addresses:
                continue  # wait without the lock, so that `down` can end that start
            if state is None and not was_stopped:
                continue
            stored, original = _known(folder, options)
            known = stored.with_ephemeral(_is_ephemeral(state))
            wanted = known.updated(given, os.getcwd(), forget=options.forget)
            if state is not None:
                _check_unchanged(folder, options, state, known, wanted, given)
                let_others_in()  # a frozen broker delays the check, and `down` must be able to end it
                return status.check_and_show(folder, options, state, "is already running")
            if original is not None:
                remark(f"This project is a copy of {shown(original)}, so its broker gets ports of its own.")
            if options.forget:
                from pykbroker.cli.background import last_project

                if last_project.is_in_use(folder):  # its ports are dropped with its settings
                    wanted = wanted.without_ports()
                last_project.forget(folder)
            is_first = folder.is_new
            wanted = (wanted.without_ports() if options.new_ports else wanted)._replace(repository=repository_root())
            state = _first_or_later_start(folder, options, wanted, let_others_in)
            let_others_in()
            _mention_dropped_ephemeral(folder, stored, wanted)
            if is_first:
                _mention_surroundings(folder)
            else:
                _mention_changes(folder, state, known, wanted)
            _mention_risks(folder, state)
            show_started(folder, options, state, "is ready", is_new=is_first)
            return 0


def _confirm_retention(folder: Folder, options: Namespace, given: list[str]) -> None:
    """Asks before a shorter retention deletes records. Raises Failure or UsageError if that is not confirmed."""
    if options.yes:
        return
    known = Remembered() if options.forget else _known(folder, options)[0].with_ephemeral(False)
    if topics := _shrinking_topics(folder, known.updated(given, os.getcwd()), os.environ.copy()):
        confirm(options, f"The retention is shorter than at the last start. Delete records of {words.names(topics)}?")


def _shrinking_topics(folder: Folder, wanted: Remembered, environ: Mapping[str, str]) -> list[str]:
    from pykbroker.cli.background.expiring import shrinking_topics

    if wanted.is_ephemeral or not os.path.isdir(wanted.directory or folder.parent):
        return []
    try:
        with as_broker(folder, wanted, environ) as start:
            return shrinking_topics(start)
    except ConfigError:  # the start fails with the same error, and records it for `status` and `logs`
        return []


def _known(folder: Folder, options: Namespace) -> tuple[Remembered, str | None]:
    try:
        return remembered.load(folder)
    except ConfigError:
        if options.forget:
            return Remembered(), None
        raise


def _is_ephemeral(state: State | None) -> bool:
    return state is not None and EPHEMERAL in (state.options or ())


def _mention_dropped_ephemeral(folder: Folder, stored: Remembered, started: Remembered) -> None:
    if stored.is_ephemeral and not started.is_ephemeral:
        remark(
            "Dropped the remembered --ephemeral, so the broker now keeps its data. "
            f"For temporary data, give that option to each `{folder.command('up')}`."
        )


def show_started(folder: Folder, options: Namespace, state: State, condition: str, *, is_new: bool = False) -> None:
    """Shows the broker. Raises Failure if it has started without one of the project's schemas or topics.

    `is_new` means that the data is new. It then needs no comparison with the project, unless JSON must have one.
    """
    if options.json or not is_new or state.conflict:
        status.compare_and_show(folder, options, state, condition)
    else:
        status.show(folder, options, state, condition)
    if state.conflict:
        raise Failure(f"{state.conflict}. The broker runs without it until you run the listed commands")


def _mention_surroundings(folder: Folder) -> None:
    """Prints what a user must know at a checkout's first start."""
    if folder.is_default:
        return
    for directory in (shared_directory(is_cluster=False), shared_directory(is_cluster=True)):
        if folder.project is not None and os.path.realpath(folder.project) in projects_of(directory):
            remark(
                f"This broker starts with data of its own. The project's earlier records stay in {shown(directory)}, "
                "and `pykbroker --data-dir` with that path serves them."
            )
    if others := status.others(folder):
        remark(f"This broker has data of its own.{others}")
    for earlier in _left_behind(folder):
        stop = f" Its broker still runs, and `{earlier.command('down')}` stops it." if earlier.is_running() else ""
        remark(
            f"This broker starts with data of its own. {shown(earlier.path)} has earlier data, but no {FILE_NAME} "
            f"beside it.{stop} If the project file has moved here, stop both brokers, and move that folder here in "
            f"place of {shown(folder.path)}."
        )


def _left_behind(folder: Folder) -> Iterator[Folder]:
    """Yields each broker's folder above this checkout, within the repository, without pykbroker.toml beside it."""
    root = repository_root()
    for parent in Path(folder.parent).parents:
        if root is None or not parent.is_relative_to(root):
            return
        earlier = Folder(None, str(parent), is_named=True)
        if os.path.exists(earlier.log) and not os.path.lexists(parent / FILE_NAME):
            yield earlier


def _mention_changes(folder: Folder, state: State, known: Remembered, wanted: Remembered) -> None:
    """Prints how this start differs from the last one."""
    if wanted.with_ephemeral(False).storage != known.storage and not _keeps_all_data(known, wanted):
        earlier = " ".join([folder.command("up"), "--forget", *map(quote, remembered.redacted(known.options))])
        remark(
            f"With these options, the broker has other data, in {status.places(folder, state)}. "
            f"The earlier data stays until a reset. To return to it, run `{folder.command('down')}` and `{earlier}`"
            + (f", with your secrets in place of {HIDDEN}." if HIDDEN in earlier else ".")
        )
    if dropped := [name for name in known.environment or () if name not in os.environ]:
        remark(f"The last start had {words.listed(dropped)} in its environment, and this one has not.")


def _keeps_all_data(known: Remembered, wanted: Remembered) -> bool:
    """Returns whether the start only adds data directories, or leaves out some that have no records."""
    from pykbroker.broker.log.directory.stored_partitions import partitions_with_records

    before, after = known.data_directories, wanted.data_directories
    try:
        return bool(before & after) and not any(partitions_with_records(before - after))
    except OSError:
        return False


def _mention_risks(folder: Folder, state: State) -> None:
    from pykbroker.cli.background.packing import packers

    if not state.directories:
        remark(
            "Because of --ephemeral, the data is deleted when the broker stops. "
            f"After `{folder.command('down')}`, `{folder.command('up')}` starts without that option."
        )
    if folder.is_default:
        return
    if names := folder.foreign_names():
        remark(
            f"{shown(folder.path)} belongs to the broker, and git ignores new files in it. "
            f"Move {words.names(names)} to another folder."
        )
    for packer in packers(folder.path, repository_root()):
        remark(
            f"{shown(str(packer.file))} would pack the broker's data. "
            f"Add this line to {shown(str(packer.ignore_file))}: {packer.line}"
        )


def _first_or_later_start(
    folder: Folder, options: Namespace, wanted: Remembered, let_others_in: Callable[[], None]
) -> State:
    """Starts the broker. A failed first start leaves no folder, because that would redirect the other commands."""
    is_first = folder.is_new

    def share() -> None:
        nonlocal is_first
        is_first = False  # other commands may now use the folder
        let_others_in()

    try:
        return control.start(folder, wanted, ["--upgrade-features"] * options.upgrade_features, share, os.environ)
    except (Failure, KeyboardInterrupt):
        if is_first and not folder.is_running():
            folder.discard()
        raise


def _check_unchanged(
    folder: Folder, options: Namespace, state: State, known: Remembered, wanted: Remembered, given: list[str]
) -> None:
    """Raises Failure if the running broker is not the one that this command asks for."""
    flags = {"--upgrade-features": options.upgrade_features, "--new-ports": options.new_ports}
    missing = [flag for flag, is_given in flags.items() if is_given]
    once = list(filter(remembered.is_for_one_start, state.options or ()))  # the broker has it, but it is not stored
    known = known._replace(options=[*known.options, *once])
    if not any(map(remembered.is_for_one_start, given)):
        wanted = wanted._replace(options=[*wanted.options, *once])
    if state.options is None:
        missing += given
    elif (set(wanted.options), wanted.directory) != (set(known.options), known.directory):
        changed = [option for option in given if option not in known.options]
        missing += changed or (["--forget"] if options.forget else given)
    elif options.forget and set(remembered.redacted(wanted.arguments)) != set(state.options):
        missing.append("--forget")  # the file of the remembered options is damaged
    if folder.project is not None and state.project_name not in (None, os.path.basename(folder.project)):
        missing.append(f"--project={os.path.basename(folder.project)}")
    if missing:
        started = "in the foreground" if state.options is None else f"with {' '.join(state.options) or 'no options'}"
        raise Failure(
            f"{folder.broker_name} is already running {started}. Not applied: {describe(missing)}. "
            f"Run `{folder.command('down')}`, and then this command again"
        )


def down(folder: Folder, options: Namespace) -> None:
    was_running = control.stop_orphan(folder)
    if folder.exists:
        with control.exclusively(folder):
            if (state := folder.state()) is not None:
                control.stop(folder)
                _mention_lost_data(state)
                was_running = True
    if was_running:
        text = f"Stopped {folder.broker_name}."
    elif other := foreground.explain(folder, "down"):
        text = f"Nothing was stopped. {other}"
    else:
        text = status.sentence(folder, f"is not running.{status.others(folder)}")
    result(options, text, stopped=was_running)


def _mention_lost_data(state: State) -> None:
    if state.pid is not None and not state.directories:
        remark("The broker's data is deleted, because it ran with --ephemeral.")


def restart(folder: Folder, options: Namespace) -> None:
    if not folder.exists:
        unused = f"`pykbroker up` has not been used here: run `{folder.command('up')}`.{status.others(folder)}"
        raise Failure(foreground.rejection(folder, "restart") or unused)
    # The lock is taken only after the question, so that an unanswered one does not block other commands.
    if is_confirmed := _is_ephemeral(state := folder.state()):
        confirm(options, "The broker runs with --ephemeral. Delete all its data by restarting it?")
    elif is_confirmed := state is not None and state.pid is None:
        confirm(options, "The broker does not respond. Restart it, and delete its data if it runs with --ephemeral?")
    with control.exclusively(folder) as let_others_in:
        folder, state = as_started(folder), folder.state()
        if _is_ephemeral(state) and not (options.yes or is_confirmed):
            raise Failure("another command has started the broker with --ephemeral meanwhile. Nothing was changed.")
        known, environ = last_start(folder)
        stored, _ = remembered.load(folder)
        check_restart(folder, known, environ)
        if state is not None:
            control.stop(folder)
            _mention_lost_data(state)
        state = control.start_again(folder, known, let_others_in, environ)
    _mention_dropped_ephemeral(folder, stored, known)
    show_started(folder, options, state, "is ready")


def check_restart(folder: Folder, known: Remembered, environ: Mapping[str, str]) -> None:
    """Raises Failure if the same broker would not start again, or would then delete records."""
    state = folder.state()
    check_start(folder)
    _reject_harmful_differences(folder, state)
    if topics := _shrinking_topics(folder, known, environ):
        raise Failure(
            f"the retention is shorter than at the last start, so the broker would delete records of "
            f"{words.names(topics)}. To accept that, run {up_steps(folder, '--yes')}. Nothing was changed."
        )


def check_same_place(folder: Folder, directories: list[str]) -> None:
    """Raises Failure if a broker runs with other data than `directories`, which are those of the next start."""
    state = folder.state()
    if state is not None and state.pid is not None and directories != list(map(folder.absolute, state.directories)):
        raise Failure(
            f"the broker's data is in {status.places(folder, state)}, but its settings now name another place: "
            f"run `{folder.command('restart')}` first. Nothing was changed."
        )


def check_start(folder: Folder, *, is_reset: bool = False) -> None:
    """Raises Failure if the same broker would not start again. With `is_reset`, it would start without its data."""
    state = folder.state() or State()
    registry = state.registry and state.registry.removesuffix("/registry")
    own_ports = [port_of(address) for address in (*state.addresses, state.page, registry) if address]
    known, environ = last_start(folder)
    try:
        with as_broker(folder, known, environ) as start:
            _check_config(folder, start, own_ports, is_empty=is_reset or known.is_ephemeral)
    except ConfigError as error:
        raise Failure(f"{words.ended(error)} Nothing was changed.") from None


def _check_config(folder: Folder, start: serve_config.Start, own_ports: Collection[int], *, is_empty: bool) -> None:
    """Raises ConfigError if a start would find a mistake in the settings, the project or its files.

    `own_ports` are those of the running broker, which the start replaces.
    """
    from pykbroker.cli.background.kept_ports import is_free
    from pykbroker.cli.serve.http_port import read_token
    from pykbroker.cli.serve.own_broker import start_step
    from pykbroker.cli.serve.run_broker import secured_by

    options, project, secured = start.options, start.project, secured_by(start.options)
    config = serve_config.project_config(start, "PLAINTEXT" if secured is None else secured.protocol)
    read_token(options.http_token)
    start_step(options, project, lambda: config, is_empty=is_empty)
    for name, port in serve_config.use_declared_ports(options, project).items() if project and project.ports else ():
        if port and port not in own_ports and not is_free(port):
            problem = f"the project declares {name} = {port} in [ports], and that port is in use"
            raise ConfigError(f"{problem}{_port_remedies(folder, port)}")


def _port_remedies(folder: Folder, port: int) -> str:
    from pykbroker.cli.background.finding import stop_command
    from pykbroker.workbench.discovery.projects import broker_with_port

    owner = broker_with_port(port)
    freeing = ": free it" if owner is None else f" by another broker: stop it with `{stop_command(owner)}`"
    return f"{freeing}, or first choose free ports with {up_steps(folder, '--port 0')}"


def up_steps(folder: Folder, options: str = "") -> str:
    """Returns the commands that start the broker with further options, for a message."""
    up = f"{folder.command('up')} {options}".rstrip()
    return words.listed([f"`{folder.command('down')}`"] * folder.is_running() + [f"`{up}`"])


def _reject_harmful_differences(folder: Folder, state: State | None) -> None:
    """Raises Failure if the start would reject a schema or a load, or a new setting would delete records."""
    from pykbroker.cli.background import differences, readiness
    from pykbroker.workbench.project.difference import Kind, Obstacle

    if state is None or not (state.addresses and state.directories and folder.project):
        return
    if readiness.why_not_ready(folder, state):
        return
    try:
        found = differences.request(folder, state)
    except Failure:  # another version may accept the project, and the check of this one has passed
        return
    for kind, obstacle, problem in (
        (Kind.SCHEMA, Obstacle.INCOMPATIBLE, "the broker would not start with that schema"),
        (Kind.EXPIRING_RECORDS, Obstacle.INCOMPATIBLE, "the broker would not start with those records"),
        (Kind.SETTING, Obstacle.LOSES_DATA, "the broker would delete records"),
    ):
        if any((each.kind, each.obstacle) == (kind, obstacle) for each in found):
            for line in differences.lines(folder, state, found):
                remark(line)
            raise Failure(f"{problem}. Nothing was changed.")


def as_started(folder: Folder) -> Folder:
    """Returns the folder with the project file of its running broker, because several files can share a folder."""
    state = folder.state()
    if state is None or state.project_name is None or not os.path.lexists(path := folder.absolute(state.project_name)):
        return folder
    if folder.project is not None and os.path.basename(folder.project) != state.project_name:
        remark(
            f"This command uses {state.project_name}, from which the broker has started. To switch to "
            f"{os.path.basename(folder.project)}, run `{folder.command('down')}` and `{folder.command('up')}`."
        )
    return Folder(path, is_named=folder.is_named)


def last_start(folder: Folder) -> tuple[Remembered, dict[str, str]]:
    """Returns the options and the environment with which the same broker starts again. Raises Failure, ConfigError."""
    if (state := folder.state()) is not None and state.pid is not None and state.options is None:
        raise Failure(f"{folder.broker_name} runs in the foreground: stop it there, or with `{folder.command('down')}`")
    known = remembered.load(folder)[0].with_ephemeral(_is_ephemeral(state))
    control.check_secrets(folder, known)
    return known, known.restored(os.environ)


@contextmanager
def as_broker(folder: Folder, known: Remembered, environ: Mapping[str, str]) -> Iterator[serve_config.Start]:
    """Yields the broker's start, in its directory and environment. Its warnings are left to the real start."""
    own = dict(os.environ)
    with chdir(control.working_directory(folder, known)):
        _set_environment(environ)
        logging.disable(logging.WARNING)
        try:
            options = serve.parser().parse_args([*known.arguments, control.project_option(folder)])
            yield serve_config.read_start(options, known)
        finally:
            logging.disable(logging.NOTSET)
            _set_environment(own)


def _set_environment(environ: Mapping[str, str]) -> None:
    for name in os.environ.keys() - environ.keys():
        del os.environ[name]
    os.environ.update(environ)
