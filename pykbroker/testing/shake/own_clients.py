"""Finds the clients that a test creates itself. To the broker, they look the same as those of the program."""

import linecache
import re
from collections.abc import Iterable
from inspect import unwrap
from typing import Any

_CONSTRUCTOR = re.compile(r"\b(?:AIO)?(?:Kafka|Avro|Serializing|Deserializing)?(Producer|Consumer)\(")


def own_clients(functions: Iterable[Any]) -> set[str]:
    """Returns "Producer" and "Consumer" if a file that defines one of the functions creates such a client."""
    files = {code.co_filename for function in functions if (code := getattr(unwrap(function), "__code__", None))}
    return {kind for file in files for kind in _CONSTRUCTOR.findall("".join(linecache.getlines(file)))}
