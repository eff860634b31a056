"""Starts pykbroker and other programs on Windows' Python."""

import os
import re
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.brokers import READY, ROOT
from tests.support.waiting import eventually
from tools.windows import wine

SECONDS = 120  # on a busy machine, Wine needs more than a minute to start a cluster


class Program:
    """A running program. `output` collects everything that it writes."""

    def __init__(self, process: subprocess.Popen[bytes], source: int) -> None:
        self.process = process
        self.output = ""
        self._reader = threading.Thread(target=self._collect, args=(source,), daemon=True)
        self._reader.start()

    def _collect(self, source: int) -> None:
        with open(source, "rb", buffering=0) as stream:
            try:
                while data := stream.read(65536):
                    self.output += data.decode(errors="replace")
            except OSError:
                return  # a pseudo-terminal ends with an error, not with an empty read

    def expect(self, pattern: str) -> re.Match[str]:
        eventually(
            lambda: re.search(pattern, self.output) or not self._reader.is_alive(),
            seconds=SECONDS * 2,
            describe=lambda: f"waited until the program says {pattern}",
        )
        found = re.search(pattern, self.output)
        assert found, f"the program ended without saying {pattern}"
        return found

    @property
    def bootstrap(self) -> str:
        return self.expect(READY + r"(\S+)\s")[1]

    def finish(self) -> int:
        """Ends the program's input and waits for its exit code."""
        if self.process.stdin:
            self.process.stdin.close()
        code = self.process.wait(SECONDS * 5)
        self._reader.join(SECONDS)
        return code


@contextmanager
def _started(command: list[str], stdin: int, source: int, sink: int) -> Iterator[Program]:
    variables = wine.environment() | {"PYKBROKER_VERIFY": "1", "PYTHONPATH": wine.path(ROOT)}
    with subprocess.Popen(command, cwd=ROOT, env=variables, stdin=stdin, stdout=sink, stderr=sink) as process:
        os.close(sink)
        program = Program(process, source)
        try:
            yield program
        finally:
            process.kill()
            print(program.output)  # pytest shows it if the test fails


@contextmanager
def python(*arguments: str) -> Iterator[Program]:
    with _started(wine.python(*arguments), subprocess.PIPE, *os.pipe()) as program:
        yield program


@contextmanager
def at_a_terminal(*arguments: str) -> Iterator[tuple[Program, int]]:
    """Starts Python on a pseudo-terminal. Yields the program and the descriptor for keyboard input."""
    keyboard, terminal = os.openpty()
    try:
        with _started(["setsid", "--ctty", *wine.python(*arguments)], terminal, os.dup(keyboard), terminal) as program:
            yield program, keyboard
    finally:
        os.close(keyboard)


def run(*arguments: str) -> str:
    """Runs Python with the arguments, asserts that it succeeds, and returns its output."""
    with python(*arguments) as program:
        code = program.finish()
        assert code == 0, f"the exit code is {code}"
        return program.output


def serve(data: Path) -> tuple[str, ...]:
    return ("-m", "pykbroker", "serve", "--host", "127.0.0.1", "--port", "0", "--data-dir", wine.path(data))


@contextmanager
def broker(data: Path, *options: str) -> Iterator[Program]:
    """Yields a ready broker, and asserts that it shuts down gracefully afterwards."""
    with python(*serve(data), "--stop-with-stdin", *options) as program:
        program.expect(READY)
        yield program
        assert program.process.poll() is None, "the broker has stopped by itself"
        assert program.finish() == 0
        assert "Traceback" not in program.output
