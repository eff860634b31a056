"""Measures the CPU time of the first `up` after an install, as each CI job runs it."""

import json
import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

import psutil

NAME = "first-up"


def measure(root: Path) -> dict[str, float]:
    """Runs the package in `root` with a new home directory, and counts the command and the broker."""
    with tempfile.TemporaryDirectory(dir=root.parent) as home:  # hard links need the same file system
        homes = dict.fromkeys(("HOME", "XDG_DATA_HOME", "PYKBROKER_RUNTIME_DIR"), home)
        variables = os.environ | homes | {"PYTHONPATH": str(root)}
        (project := Path(home, "project")).mkdir()
        (project / "pykbroker.toml").touch()

        def run(*arguments: str) -> bytes:
            command = [sys.executable, "-m", "pykbroker", *arguments]
            return subprocess.run(command, cwd=project, env=variables, capture_output=True, check=True).stdout

        before = _cpu_seconds()
        pid = json.loads(run("up", "--port", "0", "--json"))["pid"]
        seconds = _cpu_seconds() - before + sum(psutil.Process(pid).cpu_times()[:2])
        run("down")
    return {"first up: CPU ms": seconds * 1000}


def _cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
