"""Recognizes build output: the paths that a .gitignore lists, and the output folders of Maven, sbt and Gradle.

These rules do not run Git, so they also apply on a machine without it, and in a copy without the repository.
"""

import fnmatch
import os
import re
from pathlib import Path
from typing import NamedTuple, Self

IGNORE_FILE = ".gitignore"
BUILD_FILES = {"target": ("pom.xml", "build.sbt"), "build": ("build.gradle", "build.gradle.kts")}
_TRAILING_SPACES = re.compile(r"(?<!\\) +$")
_TOKEN = re.compile(
    r"(?P<folders>(?<=/)\*\*+/)|(?P<rest>(?<=/)\*\*+$)|(?P<name>\*+)|(?P<character>\?|\[[!^]?+.[^]]*])|\\?."
)
_WILDCARDS = {"folders": "(?:.*/)?", "rest": ".+", "name": "[^/]*"}


class _IgnoreFile:
    """The patterns of the .gitignore in `folder`."""

    def __init__(self, folder: Path, text: str) -> None:
        self._prefix = len(folder.as_posix().rstrip("/")) + 1
        lines = [_TRAILING_SPACES.sub("", line) for line in text.split("\n") if not line.startswith("#")]
        self._lines = [line for line in reversed(lines) if line]  # the last matching line decides
        self._pattern = re.compile("|".join(f"({_expression(line.removeprefix('!'))})" for line in self._lines))

    def ignores(self, path: str) -> bool | None:
        """Returns None if no line matches. A folder's path ends with a slash."""
        match = self._pattern.fullmatch(path[self._prefix :])
        return not self._lines[match.lastindex - 1].startswith("!") if match and match.lastindex else None


def _expression(pattern: str) -> str:
    """Returns the regular expression for the paths that a pattern matches."""
    body = pattern.removesuffix("/")
    start, end = "" if "/" in body else "(?:.*/)?", "/?" if body == pattern else "/"
    tokens = [_translated(token) for token in _TOKEN.finditer(f"/{body.removeprefix('/')}")]
    return start + "".join(_without_backtracking(tokens))[1:] + "(?<!/)" + end


def _without_backtracking(tokens: list[str]) -> list[str]:
    """Makes each `*` but the last of a name take the shortest match, because trying all takes exponential time."""
    star = None
    for index, token in enumerate(tokens):
        if token == _WILDCARDS["name"]:
            if star is not None:
                tokens[star] = f"(?>{token}?"
                tokens[index - 1] += ")"
            star = index
        elif token == "/":
            star = None
    return tokens


def _translated(token: re.Match[str]) -> str:
    if token["character"]:
        return "(?!/)" + fnmatch.translate(token[0].replace("[^", "[!", 1))[:-2]  # without its anchor at the end
    return _WILDCARDS.get(token.lastgroup or "") or re.escape(token[0][-1])


class BuildOutput(NamedTuple):
    """The rules for the entries of one folder. `files` has the nearest .gitignore first."""

    files: tuple[_IgnoreFile, ...] = ()

    def within(self, folder: Path, text: str) -> Self:
        """Returns the rules for a subfolder whose .gitignore has `text`. A submodule does not inherit any."""
        inherited = () if os.path.exists(folder / ".git") else self.files
        return self._replace(files=(_IgnoreFile(folder, text), *inherited) if text else inherited)

    def has(self, path: Path, *, is_folder: bool) -> bool:
        text = path.as_posix() + "/" * is_folder
        for file in self.files:
            if (is_ignored := file.ignores(text)) is not None:
                return is_ignored
        return is_folder and is_output_folder(path)


def is_output_folder(path: Path) -> bool:
    return any(os.path.isfile(path.with_name(name)) for name in BUILD_FILES.get(path.name, ()))
