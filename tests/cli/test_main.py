"""`pykbroker`: command dispatch and usage errors."""

import re
import subprocess
import sys

import pytest

from pykbroker import __version__
from pykbroker.cli import commands as module
from pykbroker.cli.main import main
from pykbroker.system.exit_codes import MISUSED


@pytest.fixture
def ran(monkeypatch: pytest.MonkeyPatch) -> list[tuple[str, list[str]]]:
    """Records each dispatched command with its arguments instead of running it."""
    calls: list[tuple[str, list[str]]] = []

    def command(name: str) -> object:
        if name not in ("serve", "wire"):
            return None
        return lambda arguments: calls.append((name, arguments)) or 7

    monkeypatch.setattr(module, "_command", command)
    return calls


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ([], ("serve", [])),
        (["--port", "0"], ("serve", ["--port", "0"])),
        (["serve", "--help"], ("serve", ["--help"])),
        (["wire", "show", "Fetch"], ("wire", ["show", "Fetch"])),
    ],
)
def test_serve_is_the_default(
    given: list[str], expected: tuple[str, list[str]], ran: list[tuple[str, list[str]]]
) -> None:
    assert main(given) == 7
    assert ran == [expected]


@pytest.mark.parametrize(
    ("word", "expected"),
    [
        ("serv", "no command 'serv': did you mean `pykbroker serve`?"),
        ("dump", "no command 'dump': did you mean `pykbroker dump-log`?"),
        ("xyzzy", "no command 'xyzzy': `pykbroker help` lists the commands"),
        ("a\x1b[1m\nb", r"no command 'a\x1b[1m\nb': `pykbroker help` lists the commands"),
        ("9093", "no command '9093': did you mean `pykbroker --port 9093`?"),
        ("log.dirs=/x", "no command 'log.dirs=/x': did you mean `pykbroker --set log.dirs=/x`?"),
        ("topic", "no command 'topic': `pykbroker topics` lists topics"),
        ("topcs", "no command 'topcs': did you mean `pykbroker topics`?"),
        ("bin/kafka-topic.sh", "no command 'bin/kafka-topic.sh': did you mean `pykbroker kafka-topics`?"),
        ("acls", "no command 'acls': `pykbroker kafka-acls` lists"),
        ("server.properties", "no command 'server.properties': did you mean `pykbroker --config server.properties`?"),
        ("start", "no command 'start': `pykbroker` alone starts a broker"),
        ("purge", "no command 'purge': `pykbroker topics purge orders`"),
        ("config", "no command 'config': settings are given at the start"),
    ],
)
def test_an_unknown_command_gets_a_suggestion(word: str, expected: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([word]) == MISUSED
    output = capsys.readouterr()
    assert output.out == ""
    assert output.err.startswith(f"pykbroker: {expected}")
    assert len(output.err.splitlines()) <= 2


def test_hints_name_only_existing_commands_and_options() -> None:
    """Also checks that no word with a hint is the name of a real command."""
    from pykbroker.cli.common import hints
    from pykbroker.cli.help import read_pages
    from pykbroker.cli.scripts import REPLACED, missing
    from pykbroker.cli.serve.main import parser

    pages = {page.name for page in read_pages()}
    options = {option for action in parser()._actions for option in action.option_strings}
    tried = [word for group in hints._COMMANDS.values() for word in group.split()]
    assert len(tried) == len(set(tried))
    assert not set(tried) & set(module.NAMES)
    for text in (*hints._COMMANDS, *missing.ADVICE.values()):
        for command in re.findall(r"`pykbroker ([^`]+)`", text):
            first = command.split()[0]
            assert first in (options if first.startswith("-") else (*module.NAMES, *REPLACED, *missing.ADVICE))
            assert first != "help" or command == "help" or command.split()[1] in pages
    assert {option.split()[0] for option in hints._OPTIONS} <= options


@pytest.mark.parametrize(
    ("option", "expected"),
    [
        ("--version", f"pykbroker {__version__}"),
        ("version", f"pykbroker {__version__}"),
        ("-v", f"pykbroker {__version__}"),
        ("--help", "usage: pykbroker [serve]"),
    ],
)
def test_help_and_version(option: str, expected: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([option]) == 0
    assert capsys.readouterr().out.startswith(expected)


def test_ctrl_c_during_startup_exits_130_without_a_traceback(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(_: list[str]) -> int:
        raise KeyboardInterrupt

    monkeypatch.setattr(module, "_command", lambda _: interrupted)
    assert main(["serve"]) == 130


def test_every_command_name_resolves_to_a_function() -> None:
    from pykbroker.cli.offline import check_dir, dump_log, wire
    from pykbroker.cli.serve import main as serve

    assert module._command("serve") is serve.main
    assert module._command("wire") is wire.main
    assert module._command("dump-log") is dump_log.main
    assert module._command("check-dir") is check_dir.main
    assert all(module._command(name) for name in module.NAMES)


def test_python_dash_m_runs_the_program() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "pykbroker", "--version"], capture_output=True, text=True, timeout=60, check=False
    )
    assert (done.returncode, done.stdout) == (0, f"pykbroker {__version__}\n")


@pytest.mark.parametrize(("arguments", "is_tuned"), [("status", True), ("run", False), ("--port 0", False)])
def test_only_a_command_without_a_broker_imports_lazily_and_collects_rarely(arguments: str, is_tuned: bool) -> None:
    """Also checks that a child process inherits neither. Python 3.14 has no lazy imports."""
    is_lazy = "getattr(sys, 'get_lazy_imports', str)() == 'all'"
    show = f"import gc, sys; print({is_lazy}, gc.get_threshold()[0] > 10_000, flush=True)"
    script = (
        "import atexit, subprocess, sys, pykbroker.cli.main as program\n"
        f"show = {show!r}\n"
        "atexit.register(lambda: exec(show) or subprocess.run([sys.executable, '-c', show]))\n"
        "program.entry_point()"
    )
    command = [sys.executable, "-c", script, *arguments.split(), "--help"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert done.stdout.splitlines()[-2:] == [f"{is_tuned and sys.version_info >= (3, 15)} {is_tuned}", "False False"]


@pytest.mark.parametrize("command", module.NAMES)
def test_help_does_not_import_slow_modules(command: str) -> None:
    script = (
        "import sys, pykbroker.cli.main as program\n"
        f"try: program.main([{command!r}, '--help'])\n"
        "except SystemExit: pass\n"
        "print(*sys.modules)"
    )
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=60, check=True)
    assert "usage: pykbroker" in done.stdout
    loaded = set(done.stdout.splitlines()[-1].split())
    assert not loaded & {
        "trio",
        "pykbroker.broker.config.definitions",
        "pykbroker.broker.node.broker",
        "asyncio",
        "subprocess",
    }
