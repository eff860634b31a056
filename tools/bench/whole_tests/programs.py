"""Keeps a program running between tests, so that its own start is not measured."""

import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

Program = Callable[[str], str]  # sends a line, and returns the line that the program prints in response


@contextmanager
def running(*command: str | Path) -> Iterator[Program]:
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as process:

        def request(line: str) -> str:
            assert process.stdout is not None
            print(line, file=process.stdin, flush=True)
            response: str = process.stdout.readline()
            if not response:
                raise RuntimeError(f"{command[0]} exited after the input {line!r}. See its output above.")
            return response.strip()

        try:
            yield request
        finally:
            process.kill()
