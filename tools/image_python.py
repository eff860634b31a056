"""Runs a command of tools/dev.py again on the Python version of the container image, and installs other Pythons."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

from tools.environment import CACHE, ROOT, VENV, run

# Installed from conda-forge in the stand-in for the base image, and on a machine without Python of the image's version.
PINNED_RELEASE = "3.15.1"


def version() -> str:
    """Returns the version in the Dockerfile, such as `3.15`."""
    dockerfile = (ROOT / "tools" / "image" / "Dockerfile").read_text(encoding="utf-8")
    (found,) = set(re.findall(r"^FROM python:(\d+\.\d+)", dockerfile, re.MULTILINE))
    return str(found)


def is_running() -> bool:
    return version() == f"{sys.version_info.major}.{sys.version_info.minor}"


def run_again(arguments: list[str]) -> int:
    """Runs tools/dev.py with its own virtual environment, and returns its exit code."""
    # With CI set, a skipped test fails the run. Those of lz4 are skipped, because it has no wheel for this Python.
    variables = {"PYKBROKER_VENV": f"{VENV}-{version()}", "CI": "false"}
    return run(_find_or_install(), ROOT / "tools" / "dev.py", *arguments, variables=variables)


def _find_or_install() -> str | Path:
    name = f"python{version()}"
    # A version manager's shim can be on PATH and still fail.
    if (found := shutil.which(name)) and subprocess.run([found, "-c", ""], capture_output=True).returncode == 0:
        return found
    return from_conda_forge(PINNED_RELEASE)


def from_conda_forge(release: str, *, is_free_threaded: bool = False) -> Path:
    """Returns the Python of exactly this release, which is installed into the user's cache at the first call."""
    # The package python-freethreading would leave the release of the interpreter open.
    suffix, build = ("t", "=*_cp*t") if is_free_threaded else ("", "")
    name = f"python{release.rpartition('.')[0]}{suffix}"
    prefix = CACHE / f"pykbroker-python-{release}{suffix}"
    program = prefix / "bin" / name
    if not program.exists() and shutil.which("micromamba"):
        run("micromamba", "create", "--quiet", "--yes", "-p", prefix, "-c", "conda-forge", f"python={release}{build}")
    if not program.exists():
        sys.exit(f"This command needs {name} on PATH, or micromamba to install it.")
    return program
