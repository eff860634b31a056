"""Installs the Node test programs with the clients in package.json."""

import shutil
import subprocess
from pathlib import Path

SOURCE = Path(__file__).resolve().parent
_OPTIONS = ("--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error")


def install(folder: Path, program: Path, packages: Path = SOURCE) -> Path:
    """Copies the program into the folder, installs the clients there and returns the copy's path.

    `packages` is the folder with the package.json that names the clients.
    """
    install_packages(folder, packages)
    return Path(shutil.copy(program, folder))


def install_packages(folder: Path, packages: Path) -> None:
    for name in ("package.json", "package-lock.json"):
        shutil.copy(packages / name, folder)
    subprocess.run(["npm", "ci", "--prefer-offline", *_OPTIONS], cwd=folder, check=True)


def upgrade(folder: Path, *names: str) -> None:
    """Replaces the pinned versions with the newest ones that support this version of Node."""
    for command in ("uninstall", "install"):
        subprocess.run(["npm", command, *_OPTIONS, *names], cwd=folder, check=True)
