"""Parses schemas with their references, and caches the stored ones."""

import threading
from collections import OrderedDict
from collections.abc import Callable
from typing import Final, NamedTuple

from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.content import Content
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.records import Version
from pykbroker.workbench.schemas.base import MAX_REFERENCE_DEPTH, Schema, SchemaError
from pykbroker.workbench.schemas.formats import schema_class

MAX_CACHED_LENGTH: Final = 4_000_000  # characters of schema text; a parsed schema takes many times as much memory
_ENTRY_LENGTH: Final = 200  # is added for each schema, so that tiny ones count too
_Key = tuple[str, Content]  # with the context, in which the references are resolved


class _Parsed(NamedTuple):
    """`depth` is the length of the longest chain of references below the schema."""

    schema: Schema
    depth: int


class Parser:
    """`find` returns a subject's version, even a softly deleted one, or None.

    All methods raise RegistryError. Several threads may call them concurrently.
    """

    def __init__(self, find: Callable[[str, int], Version | None]) -> None:
        self._find = find
        self._lock = threading.Lock()  # guards the cache, and is not held while a schema is parsed
        self._cache: OrderedDict[_Key, _Parsed] = OrderedDict()
        self._cached_length = 0

    def copy(self, find: Callable[[str, int], Version | None]) -> Parser:
        other = Parser(find)
        with self._lock:
            other._cache, other._cached_length = self._cache.copy(), self._cached_length
        return other

    def forget(self) -> None:
        """Empties the cache, because a reference may now mean another schema."""
        with self._lock:
            self._cache.clear()
            self._cached_length = 0

    def stored(self, version: Version) -> Schema:
        try:
            return self._stored((version.context, version.content), 0, {}).schema
        except SchemaError as error:
            message = f"Version {version.version} of subject '{version.subject}' cannot be parsed: {error}"
            raise RegistryError(Code.INVALID_SCHEMA, message) from None

    def given(self, context: str, content: Content, *, is_new: bool) -> Schema:
        """Parses the schema of a request."""
        try:
            return self._parse((context, content), 0, {}, is_new=is_new).schema
        except SchemaError as error:
            raise RegistryError(Code.INVALID_SCHEMA, f"Invalid schema: {error}") from None

    def _stored(self, key: _Key, level: int, seen: dict[_Key, _Parsed]) -> _Parsed:
        """`seen` has the schemas of this call, so that none is parsed twice even if the cache evicts it."""
        if key not in seen:
            with self._lock:
                parsed = self._cache.get(key)
            seen[key] = self._keep(key, parsed or self._parse(key, level, seen, is_new=False))
        return seen[key]

    def _keep(self, key: _Key, parsed: _Parsed) -> _Parsed:
        """Caches a schema, and evicts the least recently used ones. Returns another thread's, if that came first."""
        with self._lock:
            if key not in self._cache:
                self._cached_length += len(key[1].text) + _ENTRY_LENGTH
            parsed = self._cache.setdefault(key, parsed)
            self._cache.move_to_end(key)
            while self._cached_length > MAX_CACHED_LENGTH:
                (_, content), _ = self._cache.popitem(last=False)
                self._cached_length -= len(content.text) + _ENTRY_LENGTH
        return parsed

    def _parse(self, key: _Key, level: int, seen: dict[_Key, _Parsed], *, is_new: bool) -> _Parsed:
        context, content = key
        kind, references, depth = schema_class(content.schema_type), {}, 0
        for name, subject, number in content.references:
            target = self._find(subjects.within(context, subject), number)
            what = f"the reference {name[:200]!r} names version {number} of subject {subject[:200]!r}"
            if target is None:
                raise SchemaError(f"{what}, which does not exist. Register that schema first")
            if target.content.schema_type != content.schema_type:
                raise SchemaError(f"{what}, which is {target.content.schema_type} and not {content.schema_type}")
            # The first check also ends a cycle, which imported records can have.
            _check_depth(level + 1)
            parsed = self._stored((target.context, target.content), level + 1, seen)
            references[name], depth = parsed.schema, max(depth, parsed.depth + 1)
            _check_depth(level + depth)
        return _Parsed(kind.parse(content.text, references, is_new=is_new), depth)


def _check_depth(depth: int) -> None:
    if depth >= MAX_REFERENCE_DEPTH:
        raise SchemaError(f"its references form a cycle, or a chain of more than {MAX_REFERENCE_DEPTH} schemas")
