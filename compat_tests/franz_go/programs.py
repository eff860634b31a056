"""Programs of Go with the client that go.mod names."""

import subprocess
from pathlib import Path

SOURCE = Path(__file__).resolve().parent


def build(folder: Path, package: str = ".") -> Path:
    """Builds the program in the folder and returns its path."""
    built = folder / "program"
    subprocess.run(["go", "build", "-mod=readonly", "-o", built, package], cwd=SOURCE, check=True)
    return built
