"""Follows the last release's pages with its own helpers. test_released_manual.py runs this in the release's files."""

import json
import os
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from types import SimpleNamespace

import pytest

from compat_tests.manual import page, person
from pykbroker.broker.config import definitions

CHECKOUT, INSTALLED, SKIPPED = json.loads(os.environ["RELEASED_PAGES"])
ALL_BLOCKS, FOLLOW = page.blocks, person.Person.follow


def is_skipped(path: Path, block: page.Block) -> bool:
    return any(path.stem == name and block.content.startswith(start) for name, start in SKIPPED)


def remaining_blocks(path: Path) -> Iterator[page.Block]:
    return (block for block in ALL_BLOCKS(path) if block.kind == "text" or not is_skipped(path, block))


def follow(reader: person.Person, block: page.Block, varying: Mapping[str, str]) -> None:
    """A skipped output is not compared, but it still shows that its command is meant to report an error."""
    if block in SKIPPED_BLOCKS:
        reader._accept(block.content)
    else:
        FOLLOW(reader, block, varying)


SKIPPED_BLOCKS = [block for path in (*page.PAGES, page.MOVING) for block in ALL_BLOCKS(path) if is_skipped(path, block)]

# The release's checks compare its pages with its source, and import private modules.
sys.modules["compat_tests.manual.checks"] = SimpleNamespace(CHECKS={}, contributing=None)
sys.modules["pykbroker.config.definitions"] = definitions  # the release's test_moving.py imports it by this name
from compat_tests.manual import test_pages  # noqa: E402

# This is computed before any block is skipped, so a page without a remaining block fails.
PAGES = [path for path in page.PAGES if any(map(page.does_something, test_pages.steps_of(path)))]
page.blocks = test_pages.blocks = remaining_blocks
person.Person.follow = follow
person.ROOT = Path(INSTALLED)  # the PYTHONPATH of the page's commands
test_pages.ROOT = Path(CHECKOUT)  # what a page installs from a clone


def test_the_pages_get_todays_code(tmp_path: Path) -> None:
    with person.Person(tmp_path, 0) as reader:
        reader.run(["python3", "-c", "import pykbroker; print(pykbroker.__file__)"])
    assert Path(reader.printed.strip()) == Path(INSTALLED, "pykbroker", "__init__.py")
    assert len(PAGES) > 10


def test_each_skip_names_one_block() -> None:
    for name, start in SKIPPED:
        (path,) = (path for path in (*page.PAGES, page.MOVING) if path.stem == name)
        assert sum(block.content.startswith(start) for block in ALL_BLOCKS(path)) == 1, (name, start)


@pytest.mark.parametrize("path", PAGES, ids=lambda path: path.stem)
def test_page(path: Path, tmp_path: Path) -> None:
    test_pages.follow(path, tmp_path, uses_zsh=path == page.README)
