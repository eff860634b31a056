"""Builds today's wheel, and installs it in a new virtual environment for the tests of all releases."""

import os
import shutil
import subprocess
import sys
import sysconfig
import venv
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from tools import build_hook
from tools.environment import PIP_INSTALL, PROGRAMS, child_variables
from tools.oracle.jars import SMALL

PLUGIN = "released_plugin"
# This imports nothing until a test uses one of the names.
FORWARDER = """

def __getattr__(name, moved={moved!r}):
    if name not in moved:
        raise AttributeError(f"module {{__name__!r}} has no attribute {{name!r}}")
    return __import__("pkgutil").resolve_name(moved[name])
"""
ALIAS = "import importlib, sys; sys.modules[__name__] = importlib.import_module({module!r})\n"


class InstallError(Exception):
    """A step failed. Its own output has been printed."""


@dataclass(frozen=True)
class Install:
    folder: Path

    @property
    def python(self) -> Path:
        return self.folder / PROGRAMS / "python"

    @property
    def packages(self) -> Path:
        return Path(sysconfig.get_path("purelib", "venv", {"base": str(self.folder)}))

    def variables(self, tree: Path) -> dict[str, str]:
        path = f"{self.python.parent}{os.pathsep}{os.environ['PATH']}"
        # A page that installs pykbroker uses few of its modules, so pip need not compile them all.
        quick = {"MAVEN_OPTS": " ".join(SMALL), "PIP_COMPILE": "false"}
        return quick | child_variables(root=tree) | {"PATH": path}

    def provide_moved_names(self, moved: dict[str, str]) -> None:
        """Makes internal names importable from their old modules, because a failed import loses a file's tests."""
        modules: dict[str, dict[str, str]] = defaultdict(dict)
        for old, new in moved.items():
            module, _, name = old.partition(":")
            modules[module][name] = new
        for module, names in modules.items():
            path = self.packages.joinpath(*module.split("."))
            file = path.with_suffix(".py") if path.with_suffix(".py").exists() else path / "__init__.py"
            file.parent.mkdir(parents=True, exist_ok=True)
            with file.open("a", encoding="utf-8") as source:
                source.write(ALIAS.format(module=names[""]) if "" in names else FORWARDER.format(moved=names))

    def problems(self, tree: Path, commands: Iterable[str]) -> list[str]:
        """Checks that a process in `tree` imports the installed package, and that the release's commands start."""

        def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
            return subprocess.run(command, cwd=tree, env=self.variables(tree), stdout=subprocess.PIPE, text=True)

        problems = []
        # With -I, Python ignores the tree, as it does for a test that clears the environment.
        for options in ([], ["-I"]):
            file = run(self.python, *options, "-c", "import pykbroker; print(pykbroker.__file__)").stdout.strip()
            if Path(file).parent != self.packages / "pykbroker":
                problems.append(f"the tests would use {file or 'nothing'} instead of the installed package")
        for name in commands:
            path = self.python.with_name(name)
            if not path.exists() or run(path, "--version").returncode:
                problems.append(f"the installed command {name} does not start")
        return problems


def create(repository: Path, folder: Path, *, may_compile: bool) -> Install:
    """Builds and installs the wheel. With `may_compile`, the build hook decides as it does for a user."""
    variables = child_variables(root=folder) | {build_hook.VARIABLE: "" if may_compile else "none"}

    def run(step: str, *command: str | Path) -> None:
        if subprocess.call(command, cwd=repository, env=variables):
            raise InstallError(f"{step} failed")

    run("building today's wheel", sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", folder / "wheel")
    (wheel,) = (folder / "wheel").iterdir()
    install = Install(folder / "venv")
    venv.create(install.folder, symlinks=True)
    # The environment shares the clients and the dependencies with this one, but not the editable pykbroker.
    for path in Path(sysconfig.get_path("purelib")).iterdir():
        if "pykbroker" not in path.name and path.name != "__pycache__":
            (install.packages / path.name).symlink_to(path)
    # Without an index, pip fails if the wheel requires a package or a version that the tests do not have.
    run("installing today's wheel", install.python, *PIP_INSTALL, "--isolated", "--no-index", wheel)
    for name in ("plugin.py", "ports.py"):
        shutil.copy(Path(__file__).with_name(name), install.packages / f"released_{name}")
    return install
