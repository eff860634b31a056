"""Runs the brokers and commands of an installed artifact, which cannot import the checkout or our test dependencies."""

import json
import os
import shlex
import signal
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

from compat_tests.install.installing import PINNED, install
from tests.support.waiting import eventually
from tools.environment import PROGRAMS

TOKEN = "token-of-the-tour"
TIMEOUT_SECONDS = 120
PORT_COUNT = 12


class Node(ABC):
    """A broker, and the machine on which its user runs commands. Number 0 is a single broker with the defaults."""

    bootstrap: str
    controller: str
    url: str
    data_directory: str
    has_scripts = False

    @abstractmethod
    def start(self, **variables: str) -> None:
        """Starts the broker. A later start keeps the data and the variables of the first."""

    @abstractmethod
    def stop(self) -> None:
        """Shuts the broker down gracefully, and checks its exit code."""

    @abstractmethod
    def close(self) -> None:
        """Ends the broker, and fails if its log has a traceback."""

    @property
    @abstractmethod
    def log(self) -> str: ...

    @abstractmethod
    def command(self, words: list[str]) -> dict:
        """Returns the arguments of `subprocess.run` that run a program on this node."""

    def run(self, line: str, stdin: str = "", code: int = 0) -> str:
        """Runs a command without a shell, and returns all its output."""
        streams = {"input": stdin, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "encoding": "utf-8"}
        result = subprocess.run(**self.command(shlex.split(line)), **streams, timeout=TIMEOUT_SECONDS)
        assert "Traceback" not in result.stdout, f"`{line}` printed a traceback:\n{result.stdout}"
        assert result.returncode == code, f"`{line}` exited with {result.returncode}:\n{result.stdout}"
        return result.stdout

    def evaluate(self, module: str, expression: str):
        """Returns the value of an expression in a module of the artifact."""
        program = f"import json, {module}; print(json.dumps(eval({expression!r}, vars({module}))))"
        return json.loads(self.run("python -", program))

    def request(self, path: str, body: object = None, statuses=(200,), method: str | None = None):
        """Sends a GET, or a POST if there is a body. Returns the response as JSON or text, but reads no stream."""
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
        request = Request(self.url + path, None if body is None else json.dumps(body).encode(), headers, method=method)
        try:
            response = build_opener(ProxyHandler({})).open(request, timeout=TIMEOUT_SECONDS)
        except HTTPError as error:
            response = error
        with response:
            text = "" if path.endswith("/stream") and response.status == 200 else response.read().decode()
        assert response.status in statuses, f"{request.get_method()} {path} returned {response.status}: {text}"
        return json.loads(text) if text and "json" in response.headers.get_content_type() else text

    def wait_until_ready(self, starts: int = 1) -> None:
        eventually(lambda: self.log.count("pykbroker ready:") == starts, seconds=TIMEOUT_SECONDS)


NewNode = Callable[[int], Node]


class ProcessNode(Node):
    def __init__(self, folder: Path, ports: Sequence[int], number: int) -> None:
        self._programs = folder / "venv" / PROGRAMS
        self._home = folder / f"home-{number}"
        self._work = self._home / "work"
        self._work.mkdir(parents=True)
        self._process = None
        port, controller_port, http_port = ports[3 * number : 3 * number + 3]
        self.bootstrap, self.controller = f"127.0.0.1:{port}", f"127.0.0.1:{controller_port}"
        self.url = f"http://127.0.0.1:{http_port}"
        self.data_directory = (self._home / "data").as_posix()
        self._options = [f"--data-dir={self.data_directory}", f"--http-port={http_port}"]
        self._options += [] if number else [f"--port={port}"]
        private = ("PYTHON", "PYKBROKER_", "KAFKA_", "XDG_", "DISPLAY", "WAYLAND_DISPLAY")
        self._variables = {name: value for name, value in os.environ.items() if not name.startswith(private)} | {
            **dict.fromkeys(("HOME", "USERPROFILE", "LOCALAPPDATA"), str(self._home)),
            "PATH": f"{self._programs}{os.pathsep}{os.environ['PATH']}",
            "PYKBROKER_RUNTIME_DIR": str(self._home / "runtime"),
            "PYKBROKER_HTTP_TOKEN": TOKEN,
        }

    def command(self, words: list[str]) -> dict:
        return {"args": [self._programs / words[0], *words[1:]], "cwd": self._work, "env": self._variables}

    def start(self, **variables: str) -> None:
        self._variables |= variables
        flags = subprocess.CREATE_NEW_PROCESS_GROUP if os.name == "nt" else 0
        command = self.command(["pykbroker", "serve", *self._options])
        with (self._home / "log").open("ab") as log:
            self._process = subprocess.Popen(**command, stdout=log, stderr=log, creationflags=flags)

    def stop(self) -> None:
        self._process.send_signal(signal.CTRL_BREAK_EVENT if os.name == "nt" else signal.SIGTERM)
        assert self._process.wait(TIMEOUT_SECONDS) == 0

    def close(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()
            print(f"The log of {self.bootstrap}:\n{self.log}")
            assert "Traceback" not in self.log, f"The log of {self.bootstrap} has a traceback"

    @property
    def log(self) -> str:
        return (self._home / "log").read_text(encoding="utf-8", errors="replace")


def of_package(folder: Path, requirement: str | Path, ports: Sequence[int]) -> NewNode:
    """Installs a file or a URL alone in a new virtual environment. The nodes need PORT_COUNT free ports."""
    install(folder, *PINNED, requirement)
    return partial(ProcessNode, folder, ports)
