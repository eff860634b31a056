"""The files that a schema can import without a reference. Each is parsed when it is first used."""

from threading import RLock
from typing import Final

from pykbroker.workbench.schemas.protobuf import linker, parser
from pykbroker.workbench.schemas.protobuf.tree import File, Message
from pykbroker.workbench.schemas.protobuf.well_known_texts import TEXTS

# The clients for Python, Go and JavaScript have used this path.
_ALIASES: Final = {"confluent/types/decimal.proto": "confluent/type/decimal.proto"}
PATHS: Final = frozenset({*TEXTS, *_ALIASES})

_files: dict[str, File] = {}
_lock: Final = RLock()


def load(path: str) -> File:
    """Returns the linked file for one of PATHS."""
    path = _ALIASES.get(path, path)
    with _lock:
        if path not in _files:
            file = parser.parse(TEXTS[path])
            file.dependencies = {entry.path: load(entry.path) for entry in file.imports}
            linker.link(file, file.dependencies.values())
            _files[path] = file
        return _files[path]


def message(path: str, full_name: str) -> Message:
    """Returns a message of the file at one of PATHS."""
    node = load(path).symbols[full_name]
    assert isinstance(node, Message)
    return node
