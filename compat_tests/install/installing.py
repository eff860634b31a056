"""Installs pykbroker in a new virtual environment, and tries it there."""

import os
import subprocess
import sys
import venv
from pathlib import Path

from pykbroker import __version__
from tools import environment
from tools.environment import PROGRAMS

PINNED = ("--constraint", environment.PINS)
TIMEOUT_SECONDS = 3600  # compiles run at a low priority, so they can take ten times their CPU time


def pip(folder: Path, *arguments: str | Path) -> None:
    """Runs pip for the environment in `folder`. PYTHONPATH would show it the checkout's packages."""
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    command = (sys.executable, "-m", "pip", "--python", folder / "venv", "--disable-pip-version-check", *arguments)
    subprocess.run(environment.at_low_priority(*command), cwd=folder, env=variables, check=True)  # it may compile


def install(folder: Path, *arguments: str | Path) -> None:
    """Installs in the environment in `folder`, which is created if it is missing."""
    if not (folder / "venv").exists():
        venv.create(folder / "venv", symlinks=os.name != "nt")
    pip(folder, "install", "--quiet", "--no-compile", *arguments)


def site_packages(folder: Path) -> Path:
    (path,) = folder.glob("venv/[Ll]ib/**/site-packages")
    return path


def assert_serves_a_record(folder: Path, build: str) -> None:
    """Writes and reads a record with the install in `folder`. Uses LZ4, because a new install lacks the package lz4."""
    command = folder / "venv" / PROGRAMS / "pykbroker"
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    variables.pop("PYTHONDONTWRITEBYTECODE", None)

    def output(*arguments: str | Path, stdin: str = "") -> str:
        return subprocess.check_output(arguments, cwd=folder, env=variables, input=stdin, text=True)

    assert output(command, "--version") == f"pykbroker {__version__}\n"
    program = "from pykbroker.testing import *; import pykbroker; print(pykbroker.__file__)"
    assert Path(output(command.with_name("python"), "-c", program).strip()).is_relative_to(folder)
    ports = ("--port", "0", "--http-port", "off")
    serve = (command, "serve", "--host", "127.0.0.1", *ports, "--data-dir", folder / "data")
    with (
        (folder / "log").open("wb") as log,
        subprocess.Popen(serve, cwd=folder, env=variables, stdout=subprocess.PIPE, stderr=log, text=True) as broker,
    ):
        try:
            assert broker.stdout is not None
            ready, _, address = broker.stdout.readline().strip().partition(": ")
            assert ready == "pykbroker ready"
            record = "hello" * 1000 + "\n"
            output(command, "produce", "greetings", "-z", "lz4", "-b", address, stdin=record)
            assert output(command, "consume", "greetings", "-e", "-b", address) == record
        finally:
            broker.terminate()
    assert f'build "{build}"' in (folder / "log").read_text(encoding="utf-8")
    (segment,) = (folder / "data" / "greetings-0").glob("*.log")
    assert b"\x04\x22\x4d\x18" in segment.read_bytes()  # the start of an LZ4 frame
