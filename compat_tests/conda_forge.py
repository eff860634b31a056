"""Installs pinned programs from conda-forge into the user's cache."""

import subprocess
from pathlib import Path

from tools.environment import CACHE


def gradle() -> Path:
    """Returns conda-forge's Gradle, because Debian's is too old for JUnit 5. It runs on the machine's JDK."""
    return _install("gradle", "9.3.1")


def actionlint() -> Path:
    return _install("actionlint", "1.7.12")


def _install(name: str, version: str) -> Path:
    """Returns the program's path. The first call installs its package, without the dependencies."""
    prefix = CACHE / f"pykbroker-{name}-{version}"
    program = prefix / "bin" / name
    if not program.exists():
        options = "--quiet", "--yes", "--no-deps", "-p", prefix, "-c", "conda-forge"
        subprocess.run(["micromamba", "create", *options, f"{name}={version}"], check=True)
    return program
