"""JsonSchema: the Schema interface for JSON Schema."""

from collections.abc import Mapping
from typing import Any, Self

from pykbroker.schemas.base import JSON, Incompatibility, Schema, SchemaError
from pykbroker.schemas.json_schema import values
from pykbroker.schemas.json_schema.document import Document
from pykbroker.schemas.json_schema.nodes import Node, link
from pykbroker.text.json_text import dumps


class JsonSchema(Schema):
    """A JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12. Without a known `$schema`, it is of draft 7."""

    TYPE = JSON

    def __init__(self, document: Document, root: Node) -> None:
        self.document = document
        self.root = root
        self.text = document.text()

    @classmethod
    def parse(cls, text: str, references: Mapping[str, Schema], *, is_new: bool = True) -> Self:
        documents = {}
        for name, other in references.items():
            if not isinstance(other, JsonSchema):
                raise SchemaError(f"The reference {name[:200]!r} is of type {other.TYPE}. Refer to a JSON Schema.")
            documents[name] = other.document
        document = Document(text, documents)
        return cls(document, link(document, is_new=is_new))

    @classmethod
    def imports(cls, text: str) -> list[str]:
        return Document(text, {}).imports()

    def names(self) -> list[str]:
        return [self.document.uri] if self.document.uri else []

    def normalized(self) -> str:
        return self.document.text(is_sorted=True)

    def incompatibilities(self, writer: Self, *, is_lenient: bool = False) -> list[Incompatibility]:
        raise NotImplementedError

    def encode(self, value: Any, *, is_text: bool = False, message: str | None = None) -> bytes:
        return dumps(values.Converter().convert(value))

    def decode(self, data: bytes, *, as_json: bool = False) -> Any:
        """Parses the JSON without validating it, so that a record which does not fit is still readable."""
        value = values.parse(data)
        return value if as_json else values.with_python_numbers(value)
