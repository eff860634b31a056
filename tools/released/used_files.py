"""Finds the files of its own tree that test code names, from expressions on `__file__` and `ROOT`."""

import ast
import hashlib
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple


class File(NamedTuple):
    folder: Path  # relative to the tree
    name: str
    digest: bytes


def files_below(root: Path, path: Path) -> list[File]:
    """Returns the file at `path`, or all files in that folder and its subfolders."""
    return [
        File(file.parent.relative_to(root), file.name, hashlib.sha256(_content(root, file)).digest())
        for file in [path, *path.rglob("*")]
        if file.is_file() and file.parent.name != "__pycache__"
    ]


def _content(root: Path, file: Path) -> bytes:
    """Returns only the entry points of pyproject.toml. The rest describes a build, and the gate uses today's."""
    if file != root / "pyproject.toml":
        return file.read_bytes()
    project = tomllib.loads(file.read_text("utf-8"))["project"]
    return repr((project.get("scripts"), project.get("entry-points"))).encode()


def paths_in(node: ast.AST, file: Path, root: Path) -> Iterator[Path]:
    """Yields the constant part of each path in the code of `file`, or `root` for a path that could lead anywhere."""
    match node:
        case ast.Name(id="ROOT"):  # alone, it is only a working directory
            pass
        case _ if path := _evaluate(node, file, root):
            yield path if path.is_relative_to(root) and ".." not in path.parts else root
        case ast.BinOp(left=ast.Name(id="ROOT")) | ast.Attribute(value=ast.Name(id="ROOT")):
            yield root
        case ast.Attribute(value=base, attr="parent" | "parents" | "with_name" | "with_stem" | "with_suffix") if (
            _evaluate(base, file, root) or (isinstance(base, ast.Name) and base.id.isupper())
        ):
            yield root  # this leaves the path that is known
        case _:
            for child in ast.iter_child_nodes(node):
                yield from paths_in(child, file, root)


def _evaluate(node: ast.AST, file: Path, root: Path) -> Path | None:
    match node:
        case ast.Name(id="__file__"):
            return file
        case ast.Name(id="ROOT"):
            return root
        case ast.Call(func=ast.Name(id="Path"), args=[base]) | ast.Call(func=ast.Attribute(value=base, attr="resolve")):
            return _evaluate(base, file, root)
        case ast.Attribute(value=base, attr="parent"):
            return (path := _evaluate(base, file, root)) and path.parent
        case ast.Call(func=ast.Attribute(value=base, attr="with_name"), args=[ast.Constant(value=str(name))]):
            return (path := _evaluate(base, file, root)) and path.with_name(name)
        case ast.BinOp(left=base, op=ast.Div(), right=ast.Constant(value=str(name))):
            return (path := _evaluate(base, file, root)) and path / name
    return None
