"""Builds the Go test programs, with the versions in their go.mod."""

import subprocess
from pathlib import Path

SOURCE = Path(__file__).resolve().parent


def build(folder: Path, package: str = ".", module: Path = SOURCE) -> Path:
    """Builds the program in the folder and returns its path."""
    built = folder / "program"
    subprocess.run(["go", "build", "-mod=readonly", "-o", built, package], cwd=module, check=True)
    return built
