"""Finds the clients that a test creates itself. To the broker, they look the same as those of the program."""

import linecache
import re
from collections.abc import Iterable, Iterator
from inspect import getmodule, isclass, isfunction, ismodule, unwrap
from pathlib import Path
from typing import Any

_CONSTRUCTOR = re.compile(r"\b(?:AIO)?(?:Kafka|Avro|Serializing|Deserializing)?(Producer|Consumer)\(")


def own_clients(functions: Iterable[Any]) -> set[str]:
    """Returns "Producer" and "Consumer" if a file of the functions, or one of its helpers, creates such a client."""
    files = {file for function in functions for file in _test_files(unwrap(function))}
    return {kind for file in files for kind in _CONSTRUCTOR.findall("".join(linecache.getlines(file)))}


def _test_files(function: Any) -> Iterator[str]:
    """Yields the file of a function, and the files that it imports from the same folder of tests."""
    if not isfunction(function := getattr(function, "__func__", function)):
        return
    yield function.__code__.co_filename
    folders = [folder for folder in Path(function.__code__.co_filename).parents if folder.name in ("test", "tests")]
    for value in list(function.__globals__.values()) if folders else ():
        if ismodule(value) or isclass(value) or isfunction(value):
            file = getattr(getmodule(value), "__file__", None)
            if file and Path(file).is_relative_to(folders[0]):
                yield file
