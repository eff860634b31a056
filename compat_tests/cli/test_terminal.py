"""The commands as processes: on a terminal, in pipes, and with tab completion in three shells."""

import os
import shlex
import signal
import subprocess
from pathlib import Path
from subprocess import PIPE

import pytest

from compat_tests.cli.running import PROGRAM, on_terminal
from pykbroker.cli.client import groups
from pykbroker.cli.commands import NAMES

pytestmark = pytest.mark.own_broker
SHELLS = {
    "bash": ("bash --norc", 'eval "$(pykbroker completion bash)"'),
    "zsh": ("zsh -f", 'autoload compinit; compinit -u -D; eval "$(pykbroker completion zsh)"'),
}


def test_delete_asks_for_confirmation_on_a_terminal(cli, kit):
    kit.produce("t", "a")
    for answer, code, left in (("\n", 1, 1), ("Y\n", 0, 0)):
        with on_terminal(cli.process("topics delete t")) as terminal:
            assert "t   1 partition   1 record   " in terminal.until("Delete t with 1 record? [y/N]")
            terminal.type(answer)
            assert terminal.process.wait(60) == code
        assert len(cli.json("topics")) == left


def test_typed_lines_arrive_until_ctrl_c(cli, kit):
    kit.produce("t", "earlier")
    with on_terminal(cli.process("consume t")) as reading, on_terminal(cli.process("produce t")) as writing:
        reading.until("Ctrl-C ends it.")
        writing.until("Ctrl-C ends it.")
        writing.type("\x1b[2Jhello\n")
        assert reading.until("hello").strip() == r"\x1b[2J"
        for terminal in (reading, writing):
            terminal.type("\x03")
            assert terminal.process.wait(60) == -signal.SIGINT
        writing.until("1 record written")


def test_progress_bars_appear_on_a_terminal_but_not_in_pipes(cli):
    done = subprocess.run(
        cli.process("produce t --input lines"), input=(b"\xff" * 999 + b"\n") * 2000, capture_output=True, check=True
    )
    assert done.stderr == b"Created t with 1 partition.\n"
    for line, bar in (("save t", "of 2,000 records"), ("load t.kafka", "of 3 MiB")):
        with on_terminal(cli.process(line)) as terminal:
            terminal.until(bar)
            terminal.until("\x1b[K2,000 records")
    with subprocess.Popen(cli.process("consume t -o start"), stdout=PIPE, stderr=PIPE) as process:
        assert process.stdout.readline() == b"\xff" * 999 + b"\n"
        process.stdout.close()
        assert process.stderr.read() == b""


def test_trend_reports_a_growing_lag(cli, kit, monkeypatch):
    kit.produce("t", "a")
    cli("groups reset '\x1b[2J' t --to start --yes")
    look = groups._reports
    monkeypatch.setattr(groups, "_reports", lambda *arguments: (kit.produce("t", "b"), look(*arguments))[1])
    assert cli("groups --trend 1ms").startswith("'\\x1b[2J'\tt\t3 behind, growing by ")


@pytest.fixture
def completions(cli, tmp_path, monkeypatch):
    """Maps each partly typed command line to its last word after tab completion."""
    Path("pykbroker").write_text(f'#!/bin/sh\nexec {shlex.join(PROGRAM)} "$@"\n')
    Path("pykbroker").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("HOME", str(tmp_path))
    cli("topics create orders")
    for group in ("shipping", "'sh$(x)'"):
        cli(f"groups reset {group} orders --to end --yes")
    there = f"-b {cli.address} --timeout 30"
    return {
        "cons": "consume",
        "--ephem": "--ephemeral",
        f"consume {there} or": "orders",
        f"groups {there} reset sh": "shipping",
        f"groups reset shipping {there} or": "orders",
    }


@pytest.mark.parametrize("shell", [pytest.param(shell, marks=pytest.mark.program(shell)) for shell in SHELLS])
def test_tab_completion_in_bash_and_zsh(shell, completions):
    command, setup = SHELLS[shell]
    with on_terminal(command.split(), TERM="dumb", PS1="ready> ") as terminal:
        terminal.until("ready> ")
        terminal.type(f"set -o emacs; {setup}; echo $((6*7))done\n")
        terminal.until("42done")
        for typed, word in completions.items():
            terminal.until("ready> ")
            terminal.type(f"pykbroker {typed}\t $((6*7))done\x01echo \n")  # Ctrl-A: the line is echoed, not run
            assert terminal.until("42done").split()[-1] == word


@pytest.mark.full
@pytest.mark.program("fish")
def test_tab_completion_in_fish(completions):
    def offered(*lines):
        script = "pykbroker completion fish | source; for line in $argv; complete -C $line; end"
        command = ["fish", "--no-config", "-c", script, *(f"pykbroker {line}" for line in lines)]
        return [line.split("\t")[0] for line in subprocess.check_output(command, text=True).splitlines()]

    completions |= {"help comma": "commands", "topics alter t -c cleanup": "cleanup.policy=", "load pyk": "pykbroker"}
    assert offered(*completions) == list(completions.values())
    assert sorted(offered("")) == sorted(NAMES)
    assert offered(*(f"{name} --hel" for name in NAMES)) == ["--help"] * len(NAMES)
