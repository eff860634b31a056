"""Reads a release's files from git history."""

import re
import shutil
import subprocess
import tomllib
from pathlib import Path
from typing import Any

from tools.archives import unpack

# These folders of the package hold programs that were written for the release.
RELEASED_FOLDERS = ("manual", "sdk")
# Today's version of this file installs the release's own lock files, but only once for all releases.
NODE_INSTALLER = "compat_tests/node/programs.py"
# Until 0.9.0, member() in this file closed a consumer without polling it, which can hang for ever.
GROUP_CLIENTS = "tests/support/group_clients.py"
_FORMER_GROUP_CLIENTS = "tests/web/group_clients.py"
_SUBSCRIPTIONS = "tests/support/subscriptions.py"
_MEMBER = re.compile(r"^def member\(.*\n(?: .*\n)+", re.MULTILINE)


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


def read_project(repository: Path, commit: str) -> dict[str, Any]:
    """Returns the table `project` of the release's pyproject.toml."""
    project: dict[str, Any] = tomllib.loads(_git(repository, "show", f"{commit}:pyproject.toml").decode())["project"]
    return project


def extract(repository: Path, commit: str, tree: Path, *paths: str) -> None:
    unpack(_git(repository, "archive", commit, *paths), tree)


def extract_tests(repository: Path, commit: str, tree: Path) -> None:
    """Extracts everything except the package's code. Python prefers an installed package to the folder that is left."""
    extract(repository, commit, tree)
    for path in (tree / "pykbroker").iterdir():
        if path.is_file():
            path.unlink()
        elif path.name not in RELEASED_FOLDERS:
            shutil.rmtree(path)
    if (tree / NODE_INSTALLER).exists():
        shutil.copy(repository / NODE_INSTALLER, tree / NODE_INSTALLER)
    if not (tree / _SUBSCRIPTIONS).exists():
        _replace_member(repository, tree)


def _replace_member(repository: Path, tree: Path) -> None:
    """Gives the release today's member(). The other helpers in that file stay the release's own."""
    for file in (tree / GROUP_CLIENTS, tree / _FORMER_GROUP_CLIENTS):
        if file.exists():
            [todays] = _MEMBER.findall((repository / GROUP_CLIENTS).read_text("utf-8"))
            before, after = _MEMBER.split(file.read_text("utf-8"))
            file.write_text(f"{before}from tests.support.subscriptions import subscribed\n{todays}{after}", "utf-8")
            (tree / _SUBSCRIPTIONS).parent.mkdir(exist_ok=True)
            shutil.copy(repository / _SUBSCRIPTIONS, tree / _SUBSCRIPTIONS)


def _git(folder: Path, *arguments: str) -> bytes:
    return subprocess.check_output(["git", *arguments], cwd=folder)
