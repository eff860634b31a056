"""Finds each place in serde/ and loading/ that names an option, and notes the places that a message came from."""

import ast
import inspect
import re
import sys
from contextlib import ExitStack, contextmanager
from itertools import islice
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from pykbroker.workbench.serde.options import FrontEnd

WORKBENCH = Path(inspect.getfile(FrontEnd)).parents[1]
_METHODS, _ATTRIBUTES = ("name", "setting", "option"), ("loader", "keeping", "current_time")
_FLAG = re.compile(r"--[a-z][a-z-]+|(?<= )-[A-Za-z]\b")
# These name the tool that has written a file, or are options of another program.
_NOT_OURS = re.compile(r"^consume --json$|kcat -J|without -s|--meta-only|`(gzip|zstd|xz|bzip2|lz4) -d`")


class Place(NamedTuple):
    """`key` is the text of a literal. For other code it is the file, line and column at which the expression ends."""

    key: str | tuple[str, int, int]
    shown: str


def places():
    paths = [path for folder in ("serde", "loading") for path in sorted((WORKBENCH / folder).rglob("*.py"))]
    trees = {path: list(_nodes(ast.parse(path.read_bytes()))) for path in paths}
    # A function that returns advice is part of several messages, so each call of it is a place too.
    functions = [(path, node) for path, nodes in trees.items() for node in nodes if _only_returns_text(node)]
    helpers = set()

    def spells(path, node):
        name = _called(node)
        is_helper = (path, name) in helpers or (None, name) in helpers
        return is_helper or name in _METHODS or (isinstance(node, ast.Attribute) and node.attr in _ATTRIBUTES)

    while new := [(path, own) for path, own in functions if any(spells(path, node) for node in ast.walk(own))]:
        helpers.update((path if own.name.startswith("_") else None, own.name) for path, own in new)
        functions = [each for each in functions if each not in new]
    for path, nodes in trees.items():
        for node in nodes:
            if spells(path, node):
                key = str(path), node.end_lineno, node.end_col_offset
            elif isinstance(node, ast.Constant) and _FLAG.search(_NOT_OURS.sub("", str(node.value))):
                key = node.value
            else:
                continue
            yield Place(key, f"{path.relative_to(WORKBENCH)}:{node.lineno}: {ast.unparse(node)}")


def _nodes(node):
    """Yields all nodes, except docstrings and the class FrontEnd itself."""
    is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
    if not (is_docstring or (isinstance(node, ast.ClassDef) and node.name == "FrontEnd")):
        yield node
        for child in ast.iter_child_nodes(node):
            yield from _nodes(child)


def _called(node):
    if not isinstance(node, ast.Call) or getattr(getattr(node.func, "value", None), "id", None) == "words":
        return None
    return getattr(node.func, "attr", None) or getattr(node.func, "id", None)


def _only_returns_text(node):
    returns_text = isinstance(node, ast.FunctionDef) and getattr(node.returns, "id", None) == "str"
    return returns_text and not any(isinstance(inner, ast.Raise) for inner in ast.walk(node))


@contextmanager
def spellings():
    """Yields a list that gets each text that a FrontEnd spells, with the stack of the code that wanted it."""
    spelled = []

    def noting(function):
        def spell(*arguments):
            text, frame, stack = function(*arguments), sys._getframe(1), []
            while frame:
                stack.append((frame.f_code, frame.f_lasti))
                frame = frame.f_back
            spelled.append((text, stack))
            return text

        return spell

    with ExitStack() as patches:
        for name in _METHODS:
            patches.enter_context(patch.object(FrontEnd, name, noting(getattr(FrontEnd, name))))
        for name in _ATTRIBUTES:
            patches.enter_context(patch.object(FrontEnd, name, property(noting(getattr(FrontEnd, name).__get__))))
        yield spelled


def printed_from(said, spelled):
    """Yields the keys of the expressions whose text was printed. Much advice is spelled before it is needed."""
    for text, stack in spelled:
        if all(piece in said for piece in re.split(r"\{\w+\}", text)):
            for code, offset in stack:
                if code.co_filename.startswith(str(WORKBENCH)):
                    _, line, _, column = next(islice(code.co_positions(), offset // 2, None))
                    yield code.co_filename, line, column
