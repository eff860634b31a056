"""Finds the pages of a release's manual whose instructions another tree follows too."""

import re
from pathlib import Path

FOLDER = "compat_tests/manual"
TESTS = f"{FOLDER}/test_pages.py"
TEST = f"{TESTS}::test_the_instructions_of_a_page_work"
# Not the parser in compat_tests/manual, which drops some lines, and which the unit tests of this file must not import.
_BLOCK = re.compile(r"^ *```.*?^ *```$", re.MULTILINE | re.DOTALL)
_NOT_RUN_ENTRY = re.compile(r'^    NotRun\(\s*"([\w-]+)",.*?\),\n(?=    NotRun|\))', re.MULTILINE | re.DOTALL)


def followed_by_next_release(root: Path, next_root: Path, cases: list[str]) -> set[str]:
    """Returns the cases whose page has blocks, if the next release has each of them on a page in `cases`."""
    pages = {case: case.partition("[")[2].removesuffix("]") for case in cases}
    followed = {block for page in pages.values() for block in _blocks(next_root, page)}
    return {case for case, page in pages.items() if set() < set(_blocks(root, page)) <= followed}


def followed_today(root: Path, today: Path) -> list[str]:
    """Returns the cases that today's suite runs with the same blocks, the same exceptions and the same code.

    A page with an entry in checks.py is never among them, because that check reads its other text.
    """
    code = _code(root)
    if not code or code != _code(today):
        return []
    checks = _read(root, "checks.py")
    return [
        f"{TEST}[{page}]"
        for page in sorted(file.stem for file in root.glob("pykbroker/manual/*.md"))
        if f'"{page}":' not in checks
        and _blocks(root, page) == _blocks(today, page) != []
        and _not_run(root, page) == _not_run(today, page)
    ]


def _blocks(tree: Path, page: str) -> list[str]:
    file = tree / "pykbroker" / "manual" / f"{page}.md"
    return _BLOCK.findall(file.read_text("utf-8")) if file.exists() else []


def _code(tree: Path) -> dict[str, str]:
    """Returns the code that applies to every page, by file name."""
    names = [file.name for file in (tree / FOLDER).glob("*.py")]
    names = [name for name in names if name == "test_pages.py" or not name.startswith(("test_", "checks."))]
    return {name: _NOT_RUN_ENTRY.sub("", _read(tree, name)) for name in names}


def _not_run(tree: Path, page: str) -> list[str]:
    return [entry[0] for entry in _NOT_RUN_ENTRY.finditer(_read(tree, "not_run.py")) if entry[1] == page]


def _read(tree: Path, name: str) -> str:
    return (tree / FOLDER / name).read_text("utf-8")
