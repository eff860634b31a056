"""Stores a checked project as JSON that is followed by its bytes. Unlike a pickle, the result cannot run code."""

import json
from collections.abc import Iterable, Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from pykbroker.workbench.admin.project.kept import KeptRecords

# The named tuples that can be stored, by their modules. Some modules are slow to import, and seldom needed.
_MODULES: Final = {
    "Checked": "admin.project.state",
    "StartState": "admin.project.state",
    "StartTopic": "admin.project.state",
    "StartRecords": "admin.project.state",
    "SchemaFolder": "admin.project.state",
    "Summary": "admin.project.kept",
    "Extent": "loading.limits",
    "Declarations": "project.records",
    "Generation": "project.model",
    "RecordsFile": "project.model",
    "Entry": "registry.transfer.files",
    "DataType": "serde.data_types",
    "DeclaredShape": "serde.data_types",
    "TopicTypes": "serde.data_types",
    "WriteRules": "serde.data_types",
    "NewRecord": "serde.record",
    "SavedSchema": "serde.saved_schema",
    "Encoded": "serde.dumps.origin",
    "Origin": "serde.dumps.origin",
    "SavedTopic": "serde.saved_topic",
    "Reference": "serde.schema_cache",
    "SchemaTexts": "serde.schema_cache",
    "StoredSchema": "serde.schema_cache",
    "SchemaFile": "serde.schema_file",
}
_PLAIN: Final = frozenset((type(None), bool, int, float, str))
_COLLECTIONS: Final = {"list": list, "tuple": tuple, "frozenset": frozenset}


class Unpackable(TypeError):
    """The value has a type that would not be restored exactly."""


class Deferred:
    """Items that are unpacked only when they are iterated."""

    def __init__(self, data: bytes) -> None:
        self.data = data

    @classmethod
    def of(cls, items: Iterable[object]) -> Deferred:
        return cls(pack(list(items)))

    def __iter__(self) -> Iterator[Any]:
        yield from unpack(self.data)


def pack(value: object) -> bytes:
    """Raises Unpackable."""
    blob = bytearray()

    def tagged(value: Any) -> Any:
        if (kind := type(value)) in _PLAIN:
            return value
        name = kind.__name__
        if kind is bytes:
            blob.extend(value)
            return ["bytes", len(blob) - len(value), len(blob)]
        if _COLLECTIONS.get(name) is kind or (name in _MODULES and _named_tuple(name) is kind):
            return [name, *map(tagged, value)]
        if kind is dict:
            return ["dict", *map(tagged, value.items())]
        if isinstance(value, Path):
            return ["Path", str(value)]
        if kind is Deferred:
            return [name, tagged(value.data)]
        if kind is KeptRecords:
            return [name, *map(tagged, value.parts)]
        if name == "SavedRecords":
            return [name, *map(tagged, (value.file, value.declared))]
        raise Unpackable(f"a {name} cannot be stored")

    return b"\n".join((json.dumps(tagged(value), separators=(",", ":")).encode(), blob))


def unpack(data: bytes) -> Any:
    """Returns the value that pack() has stored."""
    start = data.index(b"\n") + 1

    def restored(tagged: list[Any]) -> Any:
        name, *items = [restored(item) if type(item) is list else item for item in tagged]
        match name:
            case "bytes":
                return data[start + items[0] : start + items[1]]
            case "dict":
                return dict(items)
            case "Path":
                return Path(*items)
            case "Deferred":
                return Deferred(*items)
            case "KeptRecords":
                return KeptRecords(items)
            case "SavedRecords":
                from pykbroker.workbench.project.records import SavedRecords

                return SavedRecords(*items)
        return _COLLECTIONS[name](items) if name in _COLLECTIONS else _named_tuple(name)(*items)

    value = json.loads(data[:start])
    return restored(value) if type(value) is list else value


@cache
def _named_tuple(name: str) -> Any:
    return getattr(import_module(f"pykbroker.workbench.{_MODULES[name]}"), name)
