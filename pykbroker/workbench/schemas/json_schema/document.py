"""Parses the JSON of one schema, writes its canonical text, and finds the targets of its references."""

import json
import re
from collections.abc import Mapping
from decimal import Decimal, InvalidOperation
from functools import cached_property
from typing import Any, Final, NoReturn
from urllib.parse import unquote, urljoin

from pykbroker.text.json_text import Number, dumps
from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH, MAX_SCHEMA_LENGTH, SchemaError
from pykbroker.workbench.schemas.json_schema.values import MAX_NUMBER_LENGTH

MAX_URI_LENGTH: Final = 2000
DEFAULT_DRAFT: Final = 7

_MAX_JSON_DEPTH: Final = 2 * MAX_SCHEMA_DEPTH + 2  # a property is two levels of JSON below its object
_TOO_DEEP: Final = f"The schema is nested more than {MAX_SCHEMA_DEPTH} levels deep. Move parts of it to definitions."
_DRAFTS: Final = {
    "schema": 4,
    "draft-04/schema": 4,
    "draft-06/schema": 6,
    "draft-07/schema": 7,
    "draft/2019-09/schema": 2019,
    "draft/2020-12/schema": 2020,
}
_DATA_KEYWORDS: Final = frozenset({"const", "default", "enum", "examples"})
_MAPS: Final = frozenset(
    {"properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas"}
)
_ESCAPE: Final = re.compile(r"\\(?:u([0-9a-f]{4})|.)")
_INDEX: Final = re.compile(r"[0-9]{1,9}")


def draft_of(uri: Any) -> int | None:
    """Returns the draft whose meta-schema is `uri`, or None."""
    if not isinstance(uri, str):
        return None
    scheme, _, path = uri.removesuffix("#").partition("://json-schema.org/")
    return _DRAFTS.get(path) if scheme in ("http", "https") else None


class Document:
    """The JSON of one schema, with the documents that it refers to. It does not change after it is created."""

    def __init__(self, text: str, references: Mapping[str, Document]) -> None:
        self.root = _load(text)
        self.draft = draft_of(self.root.get("$schema")) if isinstance(self.root, dict) else None
        self.references = dict(references)
        self._resources: dict[str, Any] = {"": self.root}
        self._anchors: dict[tuple[str, str], Any] = {}
        self._bases: dict[int, str] = {}  # by the id() of each object that has a base URI
        self._refs: list[tuple[str, str]] = []
        self._index()
        self.uri = self._bases.get(id(self.root), "")
        self._by_uri = {other.uri: other for other in references.values() if other.uri}
        self._by_uri |= {_join(self.uri, name.removesuffix("#")): other for name, other in references.items()}

    def text(self, *, is_sorted: bool = False) -> str:
        """Returns the JSON as Confluent's registry writes it: no spaces, and capital letters in escapes."""
        text = dumps(_sorted(self.root) if is_sorted else self.root).decode()
        return _ESCAPE.sub(lambda match: f"\\u{match[1].upper()}" if match[1] else match[0], text)

    def imports(self) -> list[str]:
        """Returns the other documents that a `$ref` names, as they are written."""
        names = (name for base, name in self._refs if _join(base, name) not in self._resources and not draft_of(name))
        return list(dict.fromkeys(names))

    def resolve(self, owner: dict[str, Any], ref: str) -> tuple[Document, Any]:
        """Returns the target of `ref`, which occurs in the object `owner`, and its document. Raises SchemaError."""
        name, _, fragment = ref.partition("#")
        uri = _join(self._bases.get(id(owner), ""), name)
        document: Document | None = self
        if uri not in self._resources:
            document = self._by_uri.get(uri) or self.references.get(name) or self._indirect.get(name)
            if document is None and draft_of(uri):
                return self, True
            if document is None:
                raise SchemaError(
                    f"The $ref {ref[:200]!r} is not among the schema's references, and is never fetched. "
                    f"Register its target, and add a reference with the name {name[:200]!r}."
                )
            uri = document.uri
        assert document is not None
        target = document.find(uri, unquote(fragment))
        if target is None:
            raise SchemaError(f"The $ref {ref[:200]!r} points to nothing. Correct it, or add the definition.")
        return document, target

    def find(self, uri: str, fragment: str) -> Any:
        """Returns the value at a JSON pointer or an anchor in the resource `uri`, or None."""
        if fragment and not fragment.startswith("/"):
            return self._anchors.get((uri, fragment))
        resource = self._resources[uri]
        target = _follow(resource, fragment)
        if target is None and fragment.startswith("/$defs/"):  # Confluent also looks in `definitions`
            return _follow(resource, fragment.replace("$defs", "definitions", 1))
        return target

    @cached_property
    def _indirect(self) -> dict[str, Document]:
        """The indirectly referenced documents by name.

        Confluent lets a `$ref` name them too. The nearest has precedence.
        """
        indirect: dict[str, Document] = {}
        documents = list(self.references.values())
        seen = set(documents)
        for document in documents:
            for name, other in document.references.items():
                indirect.setdefault(name, other)
                if other not in seen:
                    seen.add(other)
                    documents.append(other)
        return indirect

    def _index(self) -> None:
        stack: list[tuple[Any, str]] = [(self.root, "")]
        while stack:
            value, base = stack.pop()
            members: list[Any] = []
            if isinstance(value, list):
                members = value
            elif isinstance(value, dict):
                base = self._index_object(value, base)
                for keyword, member in value.items():
                    if keyword in _MAPS and isinstance(member, dict):
                        members += member.values()
                    elif keyword not in _DATA_KEYWORDS:
                        members.append(member)
            stack += [(member, base) for member in reversed(members) if isinstance(member, dict | list)]

    def _index_object(self, value: dict[str, Any], base: str) -> str:
        """Records the object's id, anchors and `$ref`. Returns its base URI."""
        anchors = [value.get("$anchor"), value.get("$dynamicAnchor")]
        own = value.get("id" if self.draft == 4 else "$id")
        if isinstance(own, str):
            name, _, anchor = own.partition("#")
            anchors.append(anchor)
            # Before 2019-09, the keywords next to a $ref have no effect.
            if "$ref" not in value or value is self.root or (self.draft or DEFAULT_DRAFT) >= 2019:
                base = _join(base, name)
                self._resources.setdefault(base, value)
        for each in anchors:
            if each and isinstance(each, str):
                self._anchors.setdefault((base, each), value)
        if base:
            self._bases[id(value)] = base
        if isinstance(ref := value.get("$ref"), str):
            self._refs.append((base, ref.partition("#")[0]))
        return base


def _join(base: str, name: str) -> str:
    if not name:
        return base
    try:
        uri = urljoin(base, name.removeprefix("./"))
    except ValueError as error:
        raise SchemaError(f"{name[:200]!r} is not a valid URI. Correct the $id or $ref.") from error
    if len(uri) > MAX_URI_LENGTH:
        raise SchemaError(f"An $id or $ref is longer than {MAX_URI_LENGTH} characters. Shorten it.")
    return uri


def _follow(value: Any, pointer: str) -> Any:
    for step in pointer.split("/")[1:]:
        if isinstance(value, dict):
            value = value.get(step.replace("~1", "/").replace("~0", "~"))
        elif isinstance(value, list) and _INDEX.fullmatch(step) and int(step) < len(value):
            value = value[int(step)]
        else:
            return None
    return value


def _load(text: str) -> Any:
    if len(text) > MAX_SCHEMA_LENGTH:
        raise SchemaError(f"The schema is longer than {MAX_SCHEMA_LENGTH} characters. Split it with references.")
    try:
        root = _DECODER.decode(text)
    except json.JSONDecodeError as error:
        raise SchemaError(f"The schema is not valid JSON: {error}") from error
    except RecursionError as error:
        raise SchemaError(_TOO_DEEP) from error
    if not isinstance(root, dict | bool):
        raise SchemaError('A JSON Schema must be an object or a boolean, such as {"type": "string"}.')
    level: list[Any] = [root] if isinstance(root, dict) else []
    for _ in range(_MAX_JSON_DEPTH):
        members = (member for value in level for member in (value.values() if isinstance(value, dict) else value))
        level = [member for member in members if isinstance(member, dict | list)]
        if not level:
            return root
    raise SchemaError(_TOO_DEEP)


def _sorted(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_sorted, value))
    if isinstance(value, dict):
        # Sort by UTF-16 code units, as Java does.
        names = sorted(value, key=lambda name: name.encode("utf-16-be", "surrogatepass"))
        return dict(zip(names, map(_sorted, map(value.get, names)), strict=True))
    return value


def _integer(text: str) -> int:
    if len(text) > MAX_NUMBER_LENGTH:
        _reject_number(text)
    return int(text)


def _fraction(text: str) -> int | Number:
    """Returns a number that is written as Java's BigDecimal writes it: 1.10 stays, and 1e3 becomes 1E+3."""
    try:
        number = Decimal(text)
    except InvalidOperation:
        _reject_number(text)
    spelling = str(number if number else number.copy_abs())
    if len(spelling) > MAX_NUMBER_LENGTH or not number.is_finite():
        _reject_number(text)
    return Number(spelling)


def _reject_number(text: str) -> NoReturn:
    raise SchemaError(f"The number {text[:40]} is out of range. Use at most {MAX_NUMBER_LENGTH} digits.")


_DECODER: Final = json.JSONDecoder(parse_float=_fraction, parse_int=_integer, parse_constant=_reject_number)
