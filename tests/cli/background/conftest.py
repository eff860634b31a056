"""Projects in temporary folders, with a home directory and a runtime folder of their own."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker.cli.background import control
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.main import main

PROJECT = """schemas = "schemas"
[topics.orders]
records = "orders.csv"
"""


class Commands:
    """Runs commands in this process, which saves an interpreter's start for each."""

    def __init__(self, capfd, monkeypatch):
        self._capfd, self._monkeypatch = capfd, monkeypatch

    def __call__(self, folder: Path, line: str, code: int = 0) -> str:
        """Returns standard output, followed by standard error."""
        self._monkeypatch.chdir(folder)
        returned = main(line.split())
        output = "".join(self._capfd.readouterr())
        assert returned == code, output
        return output

    def json(self, folder: Path, line: str, code: int = 0):
        return json.loads(self(folder, f"{line} --json", code).splitlines()[0])


@pytest.fixture
def cli(capfd, monkeypatch, tmp_path):
    for name in ("HOME", "XDG_DATA_HOME", "LOCALAPPDATA"):
        monkeypatch.setenv(name, str(tmp_path / "home"))
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "runtime"))
    for name in ("PYKBROKER_PROJECT", "PYKBROKER_RUN"):
        monkeypatch.delenv(name, raising=False)
    # The command's process would exit and leave the broker behind. This one has to collect its children.
    children = []
    start = control.background.start_python
    monkeypatch.setattr(
        control.background, "start_python", lambda *given: children.append(start(*given)) or children[-1]
    )
    yield Commands(capfd, monkeypatch)
    for folder in [Folder(None), *(Folder(str(file)) for file in tmp_path.rglob("pykbroker.toml"))]:
        if folder.is_running():
            control.stop(folder)
    for child in children:
        child.kill()
        child.wait()


@pytest.fixture
def make_project(tmp_path):
    def make(name: str = "shop", text: str = PROJECT, schema: str = '"string"') -> Path:
        folder = tmp_path / name
        for inner in (".git", "schemas", "src"):
            (folder / inner).mkdir(parents=True)
        (folder / "pykbroker.toml").write_text(text)
        (folder / "orders.csv").write_text(f"id,shop\n1,{name}\n")
        (folder / "schemas" / "notes-value.avsc").write_text(schema)
        return folder

    return make


@pytest.fixture
def serve_once():
    def serve(folder: Path, *options: str) -> subprocess.CompletedProcess[str]:
        """Runs plain `pykbroker` until it is ready or has failed."""
        command = [sys.executable, "-m", "pykbroker", "--port=0", "--stop-with-stdin", *options]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with subprocess.Popen(command, cwd=folder, env=os.environ, text=True, **pipes) as process:
            ready = process.stdout.readline()
            _, errors = process.communicate()
        return subprocess.CompletedProcess(command, process.returncode, ready, errors)

    return serve
