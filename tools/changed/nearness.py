"""Measures how near each test file is to a changed file.

There are three kinds of clues: a file uses the changed one, has a similar path, or contains a changed term. Each kind
has the same weight. The files that match a clue share its weight, so a clue that fits few files counts most. A module
or a test helper passes its share on to the files that use it or have a similar path.
"""

import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import PurePosixPath

from tools.changed.git import Change
from tools.changed.suite import is_test_code
from tools.changed.terms import WORD, changed_terms

MAX_STEPS = 3  # for example a module, its importer, a test helper, and then the test
MIN_NEARNESS = 0.001  # a smaller share is no sign of a relation

_MODULE = re.compile(r"\b(?:pykbroker|tests|compat_tests|tools)(?:\.\w+)+")
_FROM_IMPORT = re.compile(r"from ([\w.]+) import (\([^)]*\)|.*)")

Shares = dict[str, float]


class Index:
    """The Python files of the project, by the modules that they name, their words and their paths."""

    def __init__(self, code: Mapping[str, str], tests: Collection[str]) -> None:
        self._code, self._tests = code, tests
        self._by_module: dict[str, set[str]] = defaultdict(set)
        self._by_word: dict[str, set[str]] = defaultdict(set)
        self._by_path: dict[tuple[str, ...], set[str]] = defaultdict(set)
        for path, text in code.items():
            for module in _modules_in(text):
                self._by_module[module].add(path)
            for word in set(WORD.findall(text)):
                self._by_word[word].add(path)
        for path in tests:
            for key in _path_keys(path):
                self._by_path[key].add(path)

    def nearness(self, change: Change) -> Shares:
        """Returns the test files near a change. Their shares add up to at most 1."""
        path = change.path
        if path in self._tests:  # it runs anyway, so only the tests that import it are affected
            shares = _divide([[self._users(path)]])
        else:
            with_term = [set(filter(is_test_code, self._containing(term))) - {path} for term in changed_terms(change)]
            shares = _divide([[self._users(path), self._folder_users(path)], self._with_similar_path(path), with_term])
        result: Shares = defaultdict(float)
        for _ in range(MAX_STEPS):
            passed_on: Shares = defaultdict(float)
            for file, share in shares.items():
                if file in self._tests:
                    result[file] += share
                elif share >= MIN_NEARNESS:
                    for other, part in _divide([[self._users(file)], self._with_similar_path(file)]).items():
                        passed_on[other] += share * part
            shares = passed_on
        return {test: share for test, share in result.items() if share >= MIN_NEARNESS}

    def _users(self, path: str) -> set[str]:
        """Returns the files that import a module or name another file, or the tests that a conftest.py applies to."""
        folder, name = posixpath.split(path)
        if name == "conftest.py":
            return {test for test in self._tests if test.startswith(f"{folder}/")}
        if not name.endswith(".py"):
            return self._containing(name)
        module = folder if name in ("__init__.py", "__main__.py") else path.removesuffix(".py")
        return self._by_module.get(module.replace("/", "."), set()) - {path}

    def _folder_users(self, path: str) -> set[str]:
        """Returns the test code that quotes the folder of a file that is not Python, and so may read all its files."""
        if path.endswith(".py"):
            return set()
        name = PurePosixPath(path).parent.name
        quoted = re.compile(rf'"(?:[\w./-]*/)?{re.escape(name)}["/]')
        return {file for file in self._containing(name) if is_test_code(file) and quoted.search(self._code[file])}

    def _with_similar_path(self, path: str) -> list[set[str]]:
        return [self._by_path.get(key, set()) for key in _path_keys(path)]

    def _containing(self, term: str) -> set[str]:
        with_word = sorted((self._by_word.get(word, set()) for word in WORD.findall(term)), key=len)
        candidates = set.intersection(*with_word) if with_word else set()
        return candidates if WORD.fullmatch(term) else {path for path in candidates if term in self._code[path]}


def _divide(kinds: Iterable[list[set[str]]]) -> Shares:
    """Divides a weight of 1 equally among the kinds, then among a kind's clues, then among a clue's files."""
    matching = [clues for kind in kinds if (clues := sorted(filter(None, kind), key=len))]
    shares: Shares = defaultdict(float)
    for clues in matching:
        for files in clues:
            for file in files:
                shares[file] += 1 / (len(matching) * len(clues) * len(files))
    return dict(sorted(shares.items()))  # the order of a set would change the rounding of later sums


def _modules_in(text: str) -> Iterator[str]:
    """Yields the modules that the code imports or names in a string, as after `python -m`."""
    yield from _MODULE.findall(text)
    for package, names in _FROM_IMPORT.findall(text):
        yield package
        yield from (f"{package}.{name}" for name in WORD.findall(names))


def _path_keys(path: str) -> set[tuple[str, ...]]:
    """Returns what a module's path may share with a test's: its beginning, a folder, or a folder and the file's name.

    The file's name alone is no clue, because many packages have a `control.py` or a `model.py`.
    """
    file = PurePosixPath(path)
    folders, name = file.parent.parts, file.stem.removeprefix("test_")
    if path.startswith("pykbroker/") or is_test_code(path):
        folders = folders[2:] if folders[1:2] in (("broker",), ("workbench",)) else folders[1:]
    beginnings = {(*folders, name)[: end + 1] for end in range(len(folders) + 1)}
    return beginnings | {key for folder in folders for key in ((folder,), (folder, name))}
