"""Simulates a reader who follows a page on a fresh machine, with a separate terminal for each server."""

import errno
import os
import pty
import re
import selectors
import shlex
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple, Self

from compat_tests.manual import reported_errors
from compat_tests.manual.page import Block, commands, dialogue, expected, transcript
from tests.support.brokers import READY, ROOT
from tools.oracle.jars import java

SECONDS = 600  # only detects a hang
# The ports that the pages use. They are replaced, because they may be taken on the test machine.
PORTS = range(9092, 9100)
INHERITED = ("JAVA_HOME", "SSL_CERT_FILE", "PIP_", "UV_OFFLINE", "UV_FIND_LINKS")
# Maps each prompt to the reply that is typed and to the exit code that follows.
REPLIES = {"[y/N] ": ("y\n", 0), "demo> ": ("quit\n", 0), "Ctrl-C ends it.": ("\x03", 130)}
# Commands that the pages show in a situation where they do not exit with 0.
EXIT_CODES = {"pykbroker why": 1, "pytest --kafka-shake": 1, "pytest --kafka-loss-check": 1}
# Runs its arguments. A test run in the background ignores SIGINT; its children must not.
_INTERRUPTIBLE = "import os, signal, sys; signal.signal(2, signal.SIG_DFL); os.execvp(sys.argv[1], sys.argv[1:])"
# Also makes standard input the controlling terminal.
_LOGIN = f"import os; os.login_tty(0); {_INTERRUPTIBLE}"
# Precedes each command, and lists its failed parts in a file: the exit code is only that of the last part.
_WATCH = """\
set -o errtrace -o pipefail
trap 'echo "$? $BASH_COMMAND" >> {failures}' ERR
trap 'test -z "$!" || echo "? a job in the background, whose exit code is lost" >> {failures}' EXIT
"""
# A Mac's shell without start-up files. It reads a command from its input, because `-c` would allow comments.
_ZSH = ["zsh", "-f", "-i", "-e", "-o", "pipefail", "-o", "no_prompt_sp"]
KAFKA_TOOLS = {
    "kafka-acls.sh": "org.apache.kafka.tools.AclCommand",
    "kafka-client-metrics.sh": "org.apache.kafka.tools.ClientMetricsCommand",
    "kafka-cluster.sh": "org.apache.kafka.tools.ClusterTool",
    "kafka-console-consumer.sh": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "kafka-console-producer.sh": "org.apache.kafka.tools.ConsoleProducer",
    "kafka-consumer-groups.sh": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "kafka-configs.sh": "org.apache.kafka.tools.ConfigCommand",
    "kafka-features.sh": "org.apache.kafka.tools.FeatureCommand",
    "kafka-reassign-partitions.sh": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "kafka-server-start.sh": "kafka.Kafka",
    "kafka-storage.sh": "kafka.tools.StorageTool",
    "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
}


def serves(command: str) -> bool:
    """Returns whether the command starts a server that runs until it is stopped."""
    last = re.split(r"&&|;|\|", re.sub(r"\$\([^)]*\)", "", command))[-1]
    words = shlex.split(last, comments=True)
    while words and re.match(r"\w+=|env$", words[0]):
        words.pop(0)
    name, *rest = (*words, "")
    if name == "kafka-server-start.sh":
        return True
    return Path(name).name == "pykbroker" and bool(rest[0] in ("", "serve") or re.match("--(?!help|version)", rest[0]))


class Server(NamedTuple):
    address: tuple[str, int]
    is_controller: bool  # stopped last, because brokers need it for a graceful shutdown
    process: subprocess.Popen[bytes]
    output: Path


class Person:
    """A context manager that stops its servers on exit, and checks their exit codes and the reported errors.

    With `uses_zsh`, the commands of `sh` blocks are pasted into an interactive zsh. Otherwise bash runs them.
    """

    def __init__(self, home: Path, first_port: int, *, uses_zsh: bool = False) -> None:
        self._uses_zsh = uses_zsh
        self.home = home
        self.first_port = first_port
        self.servers: list[Server] = []
        self.printed = ""
        self._has_background_broker = False
        self._unshown: dict[str, list[str]] = {}  # by output, its errors that the page has not shown yet
        self._failures = home / ".failures"
        self.environment = {
            "HOME": str(home),
            "PYKBROKER_RUNTIME_DIR": str(home / "running"),
            "LANG": "C.UTF-8",
            "TERM": "dumb",
            "PS1": "",
            "PATH": f"{home / 'bin'}:{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT),
            "PYKBROKER_COMPILE": "none",  # compat_tests/install tests the compiled builds
            "PYTHONWARNINGS": "ignore",  # hides the clients' own deprecation warnings
            **{name: value for name, value in os.environ.items() if name.startswith(INHERITED)},
        }
        (home / "bin").mkdir()
        self._install("python", [sys.executable])
        self._install("python3", [sys.executable])
        self._install("pykbroker", [sys.executable, "-m", "pykbroker"])
        self._install("pytest", [sys.executable, "-m", "pytest"])

    def install_kafka(self) -> None:
        for name, tool in KAFKA_TOOLS.items():
            self._install(name, java(tool))

    def _install(self, name: str, command: list[str]) -> None:
        path = self.home / "bin" / name
        path.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        path.chmod(0o755)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if self._has_background_broker:
            self.run([sys.executable, "-m", "pykbroker", "down"])
        self.end_all(must_succeed=kind is None)
        errors = "\n".join(line for lines in self._unshown.values() for line in lines)
        assert kind is not None or not errors, f"the page does not show these errors:\n{errors}"

    def end_all(self, must_succeed: bool = True) -> None:
        with ExitStack() as ending:  # in reverse order, and also after a failure
            for server in sorted(self.servers, key=lambda server: server.is_controller)[::-1]:
                ending.callback(self.end, server, must_succeed)

    def end(self, server: Server, must_succeed: bool = True) -> None:
        """Sends Ctrl-C to the server, and checks that it has run until then and stops gracefully."""
        self.servers.remove(server)
        if was_running := server.process.poll() is None:
            os.killpg(server.process.pid, signal.SIGINT)
        try:
            code = server.process.wait(SECONDS)
        finally:
            if server.process.poll() is None:
                os.killpg(server.process.pid, signal.SIGKILL)
            self.printed = server.output.read_text()
        if must_succeed:
            assert was_running, f"a server ended by itself with {code}: {self.printed[-4000:]}"
            assert code in (0, -signal.SIGINT, 128 + signal.SIGINT), (
                f"a server ended with {code}: {self.printed[-4000:]}"
            )
            self._note(reported_errors.in_log(self.printed))

    def _note(self, errors: list[str]) -> None:
        """Notes the errors of the last output, which the page must show."""
        if errors:
            self._unshown[self.printed] = errors

    def _accept(self, shown: str) -> None:
        """Accepts the errors of the last output if the page shows one. A page may leave out the others."""
        if reported_errors.in_output(shown):
            self._unshown.pop(self.printed, None)

    def follow(self, block: Block, varying: Mapping[str, str]) -> None:
        content = self.here(block.content)
        if block.kind == "file":
            (self.home / block.name).write_text(content)
        elif block.kind == "python":
            self.run([sys.executable, "-c", content])
            self._note(reported_errors.in_output(self.printed))
        elif block.kind == "text":
            assert expected(content, varying).search(self.printed), (
                f"the page shows\n{content}\nand this was printed\n{self.printed}"
            )
            self._accept(content)
        elif block.kind == "sh":
            lines = commands(content)
            assert not any(map(serves, lines[:-1])), f"a server keeps the terminal, so it must come last:\n{content}"
            for command in lines:
                self.type(command)
        elif block.kind == "console":
            for command, shown in dialogue(content):
                self.run_on_terminal(command)
                assert not shown or transcript(shown, varying).fullmatch(self.printed.strip()), (
                    f"the page shows\n$ {command}\n{shown}\nand this was printed\n{self.printed}"
                )
                if shown:  # it is the whole output
                    self._unshown.pop(self.printed, None)
        else:
            raise AssertionError(f"a block of kind {block.kind!r} cannot be run; add it to NOT_RUN:\n{content}")

    def type(self, command: str) -> None:
        if command.startswith("export "):
            name = command.split()[1].partition("=")[0]
            self._run_in_shell(f'{command}\nprintf %s "${name}"')
            self.environment[name] = self.printed
        elif command.startswith("source "):
            self._run_in_shell(f'{command}\nprintf %s "$PATH"')
            self.environment["PATH"] = self.printed
        elif command.split()[:2] == ["pykbroker", "up"]:
            self.end_all()
            self._has_background_broker = True
            self._run_in_shell(f"{command} --port {self.first_port}")
        elif serves(command):
            self.serve(command)
        else:
            self._run_in_shell(command)

    def _run_in_shell(self, command: str) -> None:
        if self._uses_zsh:
            self.run(_ZSH, pasted=f"{command}\n")
            self._note(reported_errors.in_output(self.printed, command))
        else:
            self.run(self._shell(command))
            self._check(command, 0)

    def _shell(self, command: str) -> list[str]:
        self._failures.write_text("")
        return ["bash", "-c", _WATCH.format(failures=f'"{self._failures}"') + command]

    def _check(self, command: str, code: int) -> None:
        """Checks that no part of the last command has failed, other than with the expected `code`."""
        failed = [line for line in self._failures.read_text().splitlines() if not line.startswith(f"{code} ")]
        assert not failed, f"{command}\nhas parts that failed: {failed}\n{self.printed[-4000:]}"
        self._note(reported_errors.in_output(self.printed, command))

    def here(self, text: str) -> str:
        """Replaces the page's ports, addresses and directories with those of this test."""
        text = text.replace("staging:9092", "localhost:9093")
        text = re.sub(r"\b9080\b", str(PORTS[-1]), text)  # the HTTP port
        text = re.sub(r"\b8081\b", str(PORTS[-2]), text)  # the registry's own port
        text = re.sub(r"\b909[2-9]\b", lambda port: str(self.first_port + int(port[0]) - PORTS[0]), text)
        text = re.sub(r"\b10\.0\.0\.(\d)\b", r"127.0.1.\1", text)  # none of them is localhost
        return text.replace("/var/lib/", f"{self.home}/")

    def run(self, command: list[str], pasted: str = "") -> None:
        done = subprocess.run(
            command,
            cwd=self.home,
            env=self.environment,
            input=pasted or None,
            stdin=None if pasted else subprocess.DEVNULL,
            start_new_session=bool(pasted),  # otherwise zsh would read from the terminal of the test run
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        self.printed = reported_errors.without_waits(done.stdout)
        assert done.returncode == 0, f"{pasted or command[-1]}\nended with {done.returncode}: {done.stdout[-4000:]}"

    def run_on_terminal(self, command: str) -> None:
        """Runs the command with a terminal as its input and output, and replies to its prompts."""
        code, screen, replies = EXIT_CODES.get(command, 0), b"", dict(REPLIES)
        ours, theirs = pty.openpty()
        login = [sys.executable, "-S", "-c", _LOGIN, *self._shell(command)]
        with subprocess.Popen(login, cwd=self.home, env=self.environment, stdin=theirs) as process:
            os.close(theirs)
            try:
                while more := _read(ours, f"{command}\nis stuck after: {screen[-4000:]!r}"):
                    screen += more
                    for prompt in [prompt for prompt in replies if prompt.encode() in screen]:
                        reply, code = replies.pop(prompt)
                        os.write(ours, reply.encode())
                process.wait(SECONDS)
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)
                os.close(ours)
        text = reported_errors.without_waits(screen.decode().replace("\r\n", "\n"))
        self.printed = text.replace("\r\x1b[K", "")  # a remark first erases a progress bar
        shown = 128 - process.returncode if process.returncode < 0 else process.returncode  # as a shell shows it
        assert shown == code, f"{command}\nended with {process.returncode}: {self.printed[-4000:]}"
        self._check(command, code)

    def serve(self, command: str) -> None:
        """Starts the server and waits until it is ready. First stops any server that has the same address."""
        file = re.search(r"(?:--config[ =]|kafka-server-start\.sh )(\S+)", command)
        settings = f"{command}\n{(self.home / file[1]).read_text()}" if file else command
        listener = re.search(r"\w+://([\w.]*):(\d+)", settings)
        if listener is None and str(self.first_port) not in settings:
            command += f" --port {self.first_port}"
        host = listener[1] if listener and listener[1] not in ("localhost", "0.0.0.0") else "127.0.0.1"
        address = (host, int(listener[2]) if listener else self.first_port)
        for other in [server for server in self.servers if server.address == address]:
            self.end(other)
        output = self.home / f"server-{time.monotonic_ns()}"
        shell = _ZSH if self._uses_zsh else ["bash", "-e", "-o", "pipefail", "-c", command]
        with output.open("w") as output_file:
            process = subprocess.Popen(
                [sys.executable, "-S", "-c", _INTERRUPTIBLE, *shell],
                cwd=self.home,
                env=self.environment,
                stdin=subprocess.PIPE,
                stdout=output_file,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        with process.stdin as keyboard:
            keyboard.write(f"{command}\n".encode() if self._uses_zsh else b"")
        is_controller = not re.search(r"process\.roles=broker\s", settings)
        self.servers.append(Server(address, is_controller, process, output))
        deadline = time.monotonic() + SECONDS
        while READY not in output.read_text() and not ("kafka-server" in command and _is_listening(address)):
            assert process.poll() is None, f"{command}\nended: {output.read_text()[-4000:]}"
            assert time.monotonic() < deadline, f"{command}\nis not ready: {output.read_text()[-4000:]}"
            time.sleep(0.05)
        self.printed = output.read_text()


def _read(terminal: int, complaint: str) -> bytes:
    """Returns the next output, or nothing once all programs have closed the terminal."""
    with selectors.DefaultSelector() as selector:
        selector.register(terminal, selectors.EVENT_READ)
        assert selector.select(SECONDS), complaint
    try:
        return os.read(terminal, 65536)
    except OSError as error:
        if error.errno != errno.EIO:  # how Linux reports the end
            raise
        return b""


def _is_listening(address: tuple[str, int]) -> bool:
    try:
        socket.create_connection(address, 1).close()
    except OSError:
        return False
    return True
