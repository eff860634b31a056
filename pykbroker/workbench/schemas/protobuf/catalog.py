"""Finds the messages and extensions that a value can contain, and maps between a message and its message indexes.

Message indexes precede a value in Confluent's wire format. They give the position of its message in the file.
"""

from functools import cached_property
from typing import Final

from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH, DataError
from pykbroker.workbench.schemas.protobuf import linker, wire
from pykbroker.workbench.schemas.protobuf.special_types import Forms
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, File, Message, Node, Scope

_MAX_COPIED_BYTES: Final = 4096  # bytes are faster to read than a view, but each level of nesting copies them


class Catalog:
    """The declarations of a file and of all its imports."""

    def __init__(self, file: File) -> None:
        self._file = file
        self.forms = Forms()  # kept here, so that they are not worked out again for each value
        self._selected: dict[str | None, tuple[Message, bytes]] = {}  # only valid names, so its size is bounded
        self._indexed: dict[bytes, Message] = {}  # only indexes of one byte each, for the same reason
        # As in Confluent's registry, a file with no types of its own and one public import stands for the imported
        # file.
        public = [file.dependencies.get(path) for path, kind in file.imports if kind == "public"]
        is_facade = not file.messages and not file.enums and len(public) == 1
        self.root = (public[0] if is_facade else None) or file

    @cached_property
    def _files(self) -> list[File]:
        return [*linker.imported_files(self._file, is_public_only=False), self._file]

    @cached_property
    def symbols(self) -> dict[str, Node]:
        """Returns all declarations by their full names."""
        return {name: node for file in self._files for name, node in file.symbols.items()}

    @cached_property
    def extensions(self) -> dict[tuple[str, int], Field]:
        """Returns all extensions by the full name of their message and their number."""
        return {key: field for file in self._files for key, field in file.extension_fields.items()}

    @cached_property
    def enum_symbols(self) -> frozenset[str]:
        return frozenset(name for node in self.symbols.values() if isinstance(node, Enum) for name in node.numbers)

    def message_for_url(self, type_url: object) -> Message | None:
        """Returns the message that the `type_url` of an Any names. Nothing is fetched."""
        node = self.symbols.get(type_url.rpartition("/")[2]) if isinstance(type_url, str) else None
        return node if isinstance(node, Message) and not node.is_entry else None

    def select(self, name: str | None) -> tuple[Message, bytes]:
        """Returns the message with this full or short name, by default the first, and its encoded indexes."""
        if name not in self._selected:
            self._selected[name] = self._select(name)
        return self._selected[name]

    def _select(self, name: str | None) -> tuple[Message, bytes]:
        messages = [message for message in self.root.walk() if not message.is_entry]
        if not messages:
            raise DataError("the schema has no message")
        matches = messages[:1]
        if name is not None:
            wanted = name.removeprefix(".")
            matches = (
                [message for message in messages if message.full_name == wanted]
                or [message for message in messages if message.local_name == wanted]
                or [message for message in messages if message.name == wanted]
            )
        if len(matches) != 1:
            names = ", ".join(message.full_name for message in (matches or messages)[:10])
            raise DataError(
                f"the schema has {'several messages' if matches else 'no message'} named {name!r}: use one of {names}"
            )
        scope: Scope = self.root
        indexes = []
        for part in matches[0].local_name.split("."):
            siblings = scope.messages + scope.implied
            indexes.append([sibling.name for sibling in siblings].index(part))
            scope = siblings[indexes[-1]]
        numbers = [0] if indexes == [0] else [len(indexes), *indexes]
        return matches[0], b"".join(wire.pack("sint32", number) for number in numbers)

    def read_indexes(self, data: bytes) -> tuple[Message, wire.Data]:
        """Returns the message that the indexes at the start of `data` select, and the bytes after them."""
        if not data:
            raise DataError("the data ends before the message indexes")
        size = 1 + data[0] // 2  # the size if each number has one byte
        if (message := self._indexed.get(bytes(data[:size]))) is None:
            message, size = self._read_indexes(data)
            if (indexes := bytes(data[:size])).isascii():
                self._indexed[indexes] = message
        return message, (data if len(data) <= _MAX_COPIED_BYTES else memoryview(data))[size:]

    def _read_indexes(self, data: bytes) -> tuple[Message, int]:
        raw, at = wire.read_varint(data, 0)
        count = wire.unpack("sint64", raw)
        if not 0 <= count <= MAX_SCHEMA_DEPTH:
            raise DataError(f"the data starts with {count} message indexes, which is invalid")
        indexes = []
        for _ in range(count):
            raw, at = wire.read_varint(data, at)
            indexes.append(wire.unpack("sint64", raw))
        scope: Scope = self.root
        for index in indexes or [0]:
            siblings = scope.messages + scope.implied
            if not 0 <= index < len(siblings) or siblings[index].is_entry:
                raise DataError(f"the schema has no message with the indexes {indexes or [0]}")
            scope = siblings[index]
        assert isinstance(scope, Message)
        return scope, at
