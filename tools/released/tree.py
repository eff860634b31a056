"""Builds a release's tree from git history, with a copy of today's package in place of its own."""

import re
import shutil
import subprocess
import sys
import tarfile
from collections import defaultdict
from io import BytesIO
from pathlib import Path

from tools.environment import ROOT, child_variables
from tools.released import plugin

PLUGIN = "released_plugin"
PYTEST_SETTINGS = "released.toml"
# The release's tools/ lacks today's build hook, so its tests install plain Python.
BUILD_HOOK = re.compile(r"^\[tool\.hatch\.build\.targets\.wheel\.hooks\.custom\]\n(.+\n)*", re.MULTILINE)
# These folders of the package stay the release's, because they hold programs that were written for it.
RELEASED_FOLDERS = ("manual", "sdk")
# This imports nothing until a test uses one of the names.
FORWARDER = """

def __getattr__(name, moved={moved!r}):
    if name not in moved:
        raise AttributeError(f"module {{__name__!r}} has no attribute {{name!r}}")
    return __import__("pkgutil").resolve_name(moved[name]) if moved[name] else None
"""


def why_unavailable(repository: Path, commit: str) -> str | None:
    """Returns why the commit cannot be read here. A complete history that lacks it is an error, not a reason."""
    if not shutil.which("git"):
        return "no git on PATH"
    if not (repository / ".git").exists():
        return "no git history, because this folder is not a clone"
    is_shallow = _git(repository, "rev-parse", "--is-shallow-repository").strip() == b"true"
    if is_shallow and subprocess.run(["git", "cat-file", "-e", commit], cwd=repository, capture_output=True).returncode:
        return "no git history in this shallow clone; `git fetch --unshallow` gets it"
    return None


def build(repository: Path, commit: str, tree: Path) -> None:
    archive = _git(repository, "archive", commit)
    with tarfile.open(fileobj=BytesIO(archive)) as files:
        files.extractall(tree, filter="data")
    package, today = tree / "pykbroker", repository / "pykbroker"
    released = package.rename(tree / "released-package")
    shutil.copytree(today, package, ignore=lambda folder, _: RELEASED_FOLDERS if Path(folder) == today else ())
    for name in RELEASED_FOLDERS:
        if (released / name).exists():
            (released / name).rename(package / name)
    shutil.rmtree(released)
    # The README's example installs the files that git lists, and today's package needs today's dependencies.
    (tree / "pyproject.toml").rename(tree / PYTEST_SETTINGS)
    settings = (repository / "pyproject.toml").read_text(encoding="utf-8")
    (tree / "pyproject.toml").write_text(BUILD_HOOK.sub("", settings), encoding="utf-8")
    _git(tree, "init", "--quiet")
    shutil.copy(plugin.__file__, tree / f"{PLUGIN}.py")


def provide_moved_names(tree: Path, moved: dict[str, str]) -> None:
    """Makes internal names importable from their old modules, because one failed import would lose a file's tests."""
    modules: dict[str, dict[str, str]] = defaultdict(dict)
    for old, new in moved.items():
        module, name = old.split(":")
        modules[module][name] = new
    for module, names in modules.items():
        path = tree.joinpath(*module.split("."))
        file = path.with_suffix(".py") if path.with_suffix(".py").exists() else path / "__init__.py"
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open("a", encoding="utf-8") as source:
            source.write(FORWARDER.format(moved=names))


def wrong_packages(tree: Path) -> list[str]:
    """Returns a message for each way in which a test could import or start a package other than today's."""
    problems = []
    # With -I, Python finds the installed package, as it does for a test that clears the environment.
    for options, root in (([], tree), (["-I"], ROOT)):
        command = [sys.executable, *options, "-c", "import pykbroker; print(pykbroker.__file__)"]
        file = subprocess.check_output(command, cwd=tree, env=child_variables(root=tree), text=True).strip()
        if Path(file).resolve().parent != root.resolve() / "pykbroker":
            problems.append(f"the tests would use {file} instead of today's package in {root}")
    return problems


def _git(folder: Path, *arguments: str) -> bytes:
    return subprocess.check_output(["git", *arguments], cwd=folder)
