"""pykbroker up, down, reset, status, logs and env."""

import os
import sys
from argparse import Action, ArgumentTypeError, Namespace
from collections.abc import Callable, Sequence
from contextlib import chdir
from shlex import quote
from typing import Any

from pykbroker.cli import serve
from pykbroker.cli.background import control, log_file, remembered
from pykbroker.cli.background.folder import Folder, State, hash_of
from pykbroker.cli.background.remembered import Remembered, describe
from pykbroker.cli.client.run import run_function
from pykbroker.cli.client.screen import Failure, UsageError, confirm, remark, result
from pykbroker.cli.directories import need_home, own_directory, projects_of, shared_directory, shown
from pykbroker.cli.output import as_json
from pykbroker.cli.parser import Parser
from pykbroker.cli.run import variables
from pykbroker.config.errors import ConfigError
from pykbroker.discovery.enclosing_run import RUN_VARIABLE
from pykbroker.discovery.projects import project_brokers
from pykbroker.project.location import find_project
from pykbroker.system import terminal
from pykbroker.system.exit_codes import BROKEN
from pykbroker.text import words
from pykbroker.text.addresses import split_address
from pykbroker.text.escaping import one_line

_UP = "Starts the project's broker in the background, and returns when it is ready."
_UP_EPILOG = """\
The data is in the folder .pykbroker beside pykbroker.toml, or without a project in the default directory.
The options are remembered, and a later one replaces that of the same name. --port 0 keeps the ports that it got.
If the broker is running, nothing is changed. Exit codes: 0 it runs as requested, 1 it does not, 2 usage error."""
_NOT_REMEMBERED = ("--project", "--no-project", "--upgrade-features", "--forget", "--new-ports", "--json")
_FORMATS: dict[str, Callable[[str, str], str]] = {
    "sh": lambda name, value: f"export {name}={quote(value)}",
    "powershell": lambda name, value: "${env:" + name + "} = '" + value.replace("'", "''") + "'",
    "dotenv": lambda name, value: f"{name}={value}",
}


class _RecordingParser(Parser):
    """Keeps each option that it has parsed in `given`, with its full name and its value as it was typed."""

    def __init__(self, prog: str, description: str, epilog: str) -> None:
        super().__init__(prog, description, epilog)
        self.given: list[str] = []

    def _get_values(self, action: Action, arg_strings: list[str]) -> Any:
        """Records the option. argparse has no public hook for this."""
        if action.option_strings[0] not in _NOT_REMEMBERED:
            self.given.append("=".join([action.option_strings[0], *arg_strings]))
        return super()._get_values(action, arg_strings)


def up(arguments: list[str]) -> int:
    if os.environ.pop(control.BROKER_VARIABLE, None):
        return control.be_broker()
    parser = _RecordingParser("pykbroker up", _UP, _UP_EPILOG)
    serve.add_options(parser, has_stdin=False)
    parser.add_argument("--forget", action="store_true", help="forget the remembered options and ports first")
    parser.add_argument("--new-ports", action="store_true", help="choose free ports again, instead of the kept ones")
    parser.add_argument("--json", action="store_true", help="print JSON, as `pykbroker status` does")
    return _run(parser, arguments, lambda folder, options: _up(folder, options, parser.given))


def down(arguments: list[str]) -> int:
    return _run(_parser("down", "Stops the project's broker gracefully. Its data and options stay."), arguments, _down)


def reset(arguments: list[str]) -> int:
    epilog = "A running broker is started again, with the same options and ports. Certificates and other files stay."
    parser = _parser("reset", "Deletes the broker's data, and returns to the state that the project declares.", epilog)
    parser.add_argument("--yes", "-y", action="store_true", help="do not ask for confirmation")
    return _run(parser, arguments, _reset)


def status(arguments: list[str]) -> int:
    epilog = "Exit codes: 0 the broker is ready, 1 it is not, 2 usage error."
    return _run(_parser("status", "Shows whether the project's broker runs, and where.", epilog), arguments, _status)


def logs(arguments: list[str]) -> int:
    parser = _parser("logs", "Prints the log of the broker that `pykbroker up` has started.", has_json=False)
    parser.add_argument("--follow", "-f", action="store_true", help="also print new lines, until Ctrl-C")
    parser.add_argument("--tail", "-n", metavar="N", type=_count, help="begin with the last N lines")
    return _run(parser, arguments, _logs)


def env(arguments: list[str]) -> int:
    epilog = 'In a shell: eval "$(pykbroker env)". In PowerShell: pykbroker env | Invoke-Expression'
    parser = _parser("env", "Prints the variables that `pykbroker run` sets, for the project's broker.", epilog)
    variables.add_option(parser)
    parser.add_argument(
        "--format",
        choices=tuple(_FORMATS),
        default=terminal.USUAL_SHELL,
        help="print the variables in this syntax (default: sh, or powershell on Windows)",
    )
    return _run(parser, arguments, _env)


def _parser(name: str, description: str, epilog: str | None = None, *, has_json: bool = True) -> Parser:
    parser = Parser(f"pykbroker {name}", description, epilog)
    serve.add_project_options(parser, "select the broker of")
    if has_json:
        parser.add_argument("--json", action="store_true", help="print JSON")
    return parser


def _count(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) < 10):
        raise ArgumentTypeError(f"{text!r} is not a number of lines")
    return int(text)


def _run(parser: Parser, arguments: list[str], command: Callable[[Folder, Namespace], int | None]) -> int:
    options = parser.parse_args(arguments)
    code = None

    def work() -> None:
        nonlocal code
        try:
            folder = Folder(find_project(options.project, notify=remark))
            need_home(folder.path)
        except ConfigError as error:
            raise UsageError(str(error)) from None
        try:
            code = command(folder, options)
        except ConfigError as error:
            raise Failure(str(error)) from None

    return run_function(parser.prog, work) or code or 0


def _up(folder: Folder, options: Namespace, given: list[str]) -> int:
    if control.stop_orphan(folder):
        remark("Stopped the earlier broker, whose folder .pykbroker has been deleted.")
    while True:
        control.wait_until_ready(folder)
        with control.exclusively(folder) as let_others_in:
            if (state := folder.state()) is not None and not state.addresses:
                continue  # wait without the lock, so that `down` can end that start
            known, original = remembered.load(folder)
            wanted = (Remembered() if options.forget else known).updated(given, os.getcwd())
            if state is not None:
                _check_unchanged(folder, options, state, known, wanted, given)
                let_others_in()  # a frozen broker delays the check, and `down` must be able to end it
                return _check_and_show(folder, options, state, "is already running")
            if original is not None and not options.forget:
                remark(f"This project is a copy of {shown(original)}, so its broker gets ports of its own.")
            if folder.is_new:
                _mention_earlier_data(folder)
            wanted = wanted.without_ports() if options.new_ports else wanted
            _show(folder, options, _first_or_later_start(folder, options, wanted, let_others_in), "is ready")
            return 0


def _mention_earlier_data(folder: Folder) -> None:
    for directory in (shared_directory(is_cluster=False), shared_directory(is_cluster=True)):
        if folder.project is not None and os.path.realpath(folder.project) in projects_of(directory):
            remark(
                f"This broker starts with data of its own. The project's earlier records stay in {shown(directory)}, "
                "and `pykbroker --data-dir` with that path serves them."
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
        return control.start(folder, wanted, ["--upgrade-features"] * options.upgrade_features, share)
    except (control.StartFailed, KeyboardInterrupt):
        if is_first and not folder.is_running():
            folder.discard()
        raise


def _check_unchanged(
    folder: Folder, options: Namespace, state: State, known: Remembered, wanted: Remembered, given: list[str]
) -> None:
    """Raises Failure if the running broker is not the one that this command asks for."""
    flags = {"--upgrade-features": options.upgrade_features, "--new-ports": options.new_ports}
    missing = [flag for flag, is_given in flags.items() if is_given]
    if state.options is None:
        missing += given
    elif (set(wanted.options), wanted.directory) != (set(known.options), known.directory):
        changed = [option for option in given if option not in known.options]
        missing += changed or (["--forget"] if options.forget else given)
    if folder.project is not None and state.project_name != os.path.basename(folder.project):
        missing.append(f"--project={os.path.basename(folder.project)}")
    if missing:
        started = "in the foreground" if state.options is None else f"with {' '.join(state.options) or 'no options'}"
        raise Failure(
            f"{folder.broker_name} is already running {started}. Not applied: {describe(missing)}. "
            "Run `pykbroker down`, and then this command again"
        )


def _down(folder: Folder, options: Namespace) -> None:
    was_running = control.stop_orphan(folder)
    if folder.exists:
        with control.exclusively(folder):
            if folder.is_running():
                control.stop(folder)
                was_running = True
    text = f"Stopped {folder.broker_name}." if was_running else _sentence(folder, f"is not running.{_others(folder)}")
    result(options, text, stopped=was_running)


def _reset(folder: Folder, options: Namespace) -> None:
    from pykbroker.cli.background import wiping

    if not folder.exists:
        raise Failure("`pykbroker up` has not been used here, so there is no data of its own. Nothing was changed.")
    folder = _as_started(folder)
    directories = _directories(folder)
    wiping.check(folder, directories)
    confirm(options, _question(folder, directories))
    # The lock is taken only now, so that an unanswered question does not block other commands.
    with control.exclusively(folder) as let_others_in:
        if _directories(folder) != directories:
            raise Failure("another command has given the broker other data meanwhile. Nothing was changed.")
        wiping.check(folder, directories)
        if (state := folder.state()) is not None and state.addresses and state.directories:
            # A graceful shutdown would only flush the data that is deleted next.
            locks = wiping.node_locks(folder.absolute(state.directories[0])) if state.is_cluster else []
            control.kill(folder, locks)
        elif state is not None:
            control.stop(folder)
        wiping.wipe(directories)
        if state is not None:
            try:
                state = control.start(folder, remembered.load(folder)[0], (), let_others_in)
            except control.StartFailed as error:
                raise Failure(f"the data has been deleted, but the broker did not start again: {error}") from None
            _show(folder, options, state, "is back at the declared state")
        else:
            _show_stopped(folder, options, "Deleted the data. `pykbroker up` starts from the declared state.")


def _as_started(folder: Folder) -> Folder:
    """Returns the folder with the project file of its running broker, because several files can share a folder."""
    state = folder.state()
    return Folder(folder.absolute(state.project_name)) if state and state.project_name else folder


def _directories(folder: Folder) -> list[str]:
    """Returns the next start's directories, and the project's. Raises Failure, or ConfigError if it would fail."""
    from pykbroker.project.reader import read_project

    if (state := folder.state()) is not None and state.pid is not None and state.options is None:
        raise Failure(f"{folder.broker_name} runs in the foreground: stop it there, or with `pykbroker down`")
    known, _ = remembered.load(folder)
    project = None if folder.project is None else read_project(folder.project)
    with chdir(control.working_directory(folder, known)):
        options = serve.parser().parse_args(known.options)
        directories = [os.path.abspath(path) for path in serve.data_directories(options, project)]
    if state is not None and state.pid is not None and directories != list(map(folder.absolute, state.directories)):
        raise Failure(
            f"the broker's data is in {_places(folder, state)}, but its settings now name another place: "
            "run `pykbroker down` and `pykbroker up` first. Nothing was changed."
        )
    own = [own_directory(folder.project, is_cluster=is_cluster) for is_cluster in (False, True)]
    # The project's folder can also have data of starts with other options.
    return list(dict.fromkeys([*directories, *(path for path in own if path and os.path.lexists(path))]))


def _question(folder: Folder, directories: Sequence[str]) -> str:
    where = f"in {words.listed([shown(path) for path in directories])}" if directories else f"of {folder.broker_name}"
    projects = [shown(project) for directory in directories for project in projects_of(directory)]
    shared = f", including those of {words.listed(projects)}" if projects else ""
    return f"Delete all topics, records, schemas and groups {where}{shared}?"


def _status(folder: Folder, options: Namespace) -> int:
    state = folder.state()
    if state is not None and state.addresses:
        return _check_and_show(folder, options, state, "is running")
    if state is not None:
        _show(folder, options, state, "is starting")
        return BROKEN
    ended = " It was killed or has failed: see `pykbroker logs`." if folder.has_ended_unexpectedly() else ""
    known = describe(remembered.load(folder)[0].options)
    advice = f"`pykbroker up` starts it with {known}" if known else "`pykbroker up` starts it."
    _show_stopped(folder, options, _sentence(folder, f"is not running.{ended}{_others(folder)} {advice}"))
    return BROKEN


def _others(folder: Folder) -> str:
    """Returns a sentence about the project's brokers that do not use its folder, or an empty text."""
    others = [f"{one.addresses[0]} (pid {one.pid})" for one in project_brokers() if one.serves(folder.parent)]
    return f" The project is served with other data at {words.listed(others)}." if others else ""


def _logs(folder: Folder, options: Namespace) -> None:
    if (state := folder.state()) is not None and state.pid is not None and state.options is None:
        remark(_sentence(folder, "now runs in the foreground, and logs there."))
    if not os.path.exists(folder.log):
        raise Failure(f"{folder.broker_name} has no log yet: `pykbroker up` starts it")
    log_file.show(folder.log, options.tail, follows=options.follow)


def _env(folder: Folder, options: Namespace) -> None:
    state = folder.state()
    if state is None or not state.addresses:
        raise Failure(f"{folder.broker_name} is not ready: run `pykbroker up`")
    host, port = split_address(state.addresses[0])
    addresses = variables.Addresses(",".join(state.addresses), host, port, state.registry or "", state.page or "")
    values = variables.fill({variables.RUN_ID: state.run_id, **dict(options.env)}, addresses)
    # This variable would keep a shell's commands on this broker, even in another project.
    del values[RUN_VARIABLE]
    values = {name: value for name, value in values.items() if value}
    if options.json:
        print(as_json(values))
    else:
        sys.stdout.writelines(f"{_FORMATS[options.format](name, value)}\n" for name, value in values.items())
    if state.needs_token:
        remark("The URLs need the token that `pykbroker open` prints.")


def _check_and_show(folder: Folder, options: Namespace, state: State, condition: str) -> int:
    """Shows a broker that has been ready, and returns the exit code."""
    from pykbroker.cli.background.readiness import why_not_ready

    problem = why_not_ready(state)
    _show(folder, options, state, f"{condition}, but is not ready" if problem else condition, problem)
    return BROKEN if problem else 0


def _show(folder: Folder, options: Namespace, state: State, condition: str, problem: str | None = None) -> None:
    facts = _facts(folder, state, problem)
    if options.json:
        print(as_json(facts))
        return
    token = ", with the token that `pykbroker open` prints" if state.needs_token else ""
    lines = [
        state.addresses and f"bootstrap.servers={facts['bootstrap_servers']}",
        state.registry and f"schema.registry.url={state.registry}",
        state.page and f"the page: {state.page}{token}",
        state.pid and f"data in {_places(folder, state)}",
        state.options and f"options: {' '.join(state.options)}",
    ]
    terminal_note = " in the foreground" if state.pid and state.options is None else ""
    print(one_line(_sentence(folder, f"{condition}{terminal_note}{f' (pid {state.pid})' if state.pid else ''}.")))
    sys.stdout.writelines(f"  {one_line(str(line))}\n" for line in lines if line)
    if problem:
        remark(problem)
    if facts["project_changed"]:
        remark(
            f"{state.project_name} has changed since the start. `pykbroker down` and `up` add what is new, "
            "and `pykbroker reset` starts over."
        )


def _show_stopped(folder: Folder, options: Namespace, text: str) -> None:
    print(as_json(_facts(folder, None)) if options.json else one_line(text))


def _facts(folder: Folder, state: State | None, problem: str | None = None) -> dict[str, Any]:
    running = state or State()
    project = folder.absolute(running.project_name) if running.project_name else folder.project
    is_known = project is not None and running.project_hash is not None
    return {
        "state": "stopped" if state is None else "running" if state.addresses else "starting",
        "running": state is not None,
        "problem": problem,
        "pid": running.pid,
        "bootstrap_servers": ",".join(running.addresses) or None,
        "page_url": running.page,
        "registry_url": running.registry,
        "project": project,
        "project_changed": bool(is_known and project and hash_of(project) != running.project_hash),
        "data_directories": list(map(folder.absolute, running.directories)),
        "options": remembered.redacted(remembered.load(folder)[0].options) if state is None else state.options or [],
        "log": folder.log if os.path.exists(folder.log) else None,
    }


def _places(folder: Folder, state: State) -> str:
    return ", ".join(shown(folder.absolute(path)) for path in state.directories) or "a temporary directory"


def _sentence(folder: Folder, rest: str) -> str:
    return f"{folder.broker_name[0].upper()}{folder.broker_name[1:]} {rest}"
