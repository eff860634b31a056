"""Runs a program of programs.py, and reads what its clients print."""

import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from tests.support.waiting import eventually


class Process:
    def __init__(self, command: list[str | Path], log: Path) -> None:
        self._log = log
        with log.open("ab") as output:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=output, bufsize=0)

    def send(self, *words: object) -> None:
        self._process.stdin.write(f"{' '.join(map(str, words))}\n".encode())

    def output(self) -> str:
        """Returns the complete lines."""
        return self._log.read_text(encoding="utf-8", errors="replace").rpartition("\n")[0]

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()
        self._process.stdin.close()


class Client(NamedTuple):
    process: Process
    name: str

    def printed(self, event: str) -> list[str]:
        """Returns the rest of each line with this event."""
        return re.findall(f"{self.name} {event} (.*)", self.process.output())

    def wait_for(self, event: str, holds: Callable[[list[str]], object] = bool) -> list[str]:
        return eventually(
            lambda: self.printed(event), holds, describe=lambda: f"{self.name}: errors {self.printed('error')[-3:]}"
        )

    def stop(self) -> None:
        self.process.send(self.name, "stop")
        self.wait_for("closed")
