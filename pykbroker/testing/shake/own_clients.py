"""Finds the clients that may be a test's own. To the broker, they look the same as those of the program."""

import linecache
import re
import sys
from collections.abc import Iterable, Iterator
from inspect import isfunction, unwrap
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any

_CONSTRUCTOR = re.compile(r"\b(?:AIO)?(?:Kafka|Avro|Serializing|Deserializing)?(Producer|Consumer)\(")
_TEST_PATH = re.compile(r"(?<![a-z])(?:conf)?test(?:s|ing)?(?![a-z])", re.IGNORECASE)
_TEST = "the test"  # no package has this name


def own_clients(functions: Iterable[Any], root: Path) -> set[str]:
    """Returns "Consumer" if the test's code creates one, and "Producer" unless the producers must be the program's.

    `functions` are the test and its fixtures, and `root` is the project's folder. The test's code is the files of those
    functions, and the project's files that they import with `test`, `tests`, `testing` or `conftest` in their path.

    The producers count as the program's if the test's code creates none, at most one package creates them, and the
    consumers are created only by that package or the test's code. If one package writes and another reads, either could
    be a helper of the test. If the reader commits, shake/judge.py also requires a consumer in the test's code.
    """
    owners: dict[str, set[str]] = {"Producer": set(), "Consumer": set()}
    for file, owner in _files(functions, root):
        for kind in _CONSTRUCTOR.findall("".join(linecache.getlines(file))):
            owners[kind].add(owner)
    writers, readers = owners["Producer"], owners["Consumer"]
    is_programs = _TEST not in writers and len(writers) <= 1 and bool(readers) and readers - {_TEST} <= writers
    return {kind for kind, is_own in (("Producer", not is_programs), ("Consumer", _TEST in readers)) if is_own}


def _files(functions: Iterable[Any], root: Path) -> Iterator[tuple[str, str]]:
    """Yields the functions' files and the project's files that they import, each with _TEST or its top package."""
    plain = (unwrap(getattr(function, "__func__", function)) for function in functions)
    own = {function.__code__.co_filename: function.__globals__ for function in plain if isfunction(function)}
    yield from ((file, _TEST) for file in own)
    pending, seen = list(own.values()), {id(names) for names in own.values()}
    while pending:
        for names in map(_module_names, list(pending.pop().values())):
            # A package without __init__.py has only a folder.
            file = names.get("__file__") or next(iter(names.get("__path__", ())), None)
            if id(names) in seen or not isinstance(file, str):
                continue
            seen.add(id(names))
            if (path := Path(file)).is_relative_to(root) and "site-packages" not in path.parts:
                pending.append(names)
                is_test = _TEST_PATH.search(str(path.relative_to(root)))
                yield file, _TEST if is_test else names["__name__"].partition(".")[0]


def _module_names(value: Any) -> dict[str, Any]:
    """Returns the globals of the module that defines a value. isinstance() would evaluate a lazy proxy."""
    kind = type(value)
    if not issubclass(kind, ModuleType):
        value = sys.modules.get(getattr(value if issubclass(kind, type | FunctionType) else kind, "__module__", ""))
    return getattr(value, "__dict__", {})
