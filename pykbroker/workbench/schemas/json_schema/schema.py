"""JsonSchema: the Schema interface for JSON Schema."""

from collections.abc import Collection, Mapping
from typing import Any, Final, Self

from pykbroker.text.json_text import dumps
from pykbroker.workbench.schemas.base import JSON, DataError, Incompatibility, Schema, SchemaError
from pykbroker.workbench.schemas.columns import Columns
from pykbroker.workbench.schemas.json_schema import columns, values
from pykbroker.workbench.schemas.json_schema.compare import compare
from pykbroker.workbench.schemas.json_schema.document import Document
from pykbroker.workbench.schemas.json_schema.hazards import find_hazards
from pykbroker.workbench.schemas.json_schema.nodes import Node, link
from pykbroker.workbench.schemas.json_schema.validate import Plans, Validator
from pykbroker.workbench.schemas.json_schema.work import Budget, TooComplex

# The budget for validating a value grows with the value's size, between these two limits.
MIN_VALIDATION_STEPS: Final = 1_000_000
MAX_VALIDATION_STEPS: Final = 20_000_000


class JsonSchema(Schema):
    """A JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12. Without a known `$schema`, it is of draft 7."""

    TYPE = JSON

    def __init__(self, document: Document, root: Node) -> None:
        self.document = document
        self.root = root
        self.text = document.text()
        self._plans: dict[bool, Plans] = {True: {}, False: {}}  # with and without the checks of `format`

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
        return compare(writer.root, self.root, is_lenient=is_lenient)

    def hazards(self, previous: Self) -> list[str]:
        return find_hazards(previous.root, self.root)

    def encode(self, value: Any, *, message: str | None = None) -> bytes:
        return self.validated(value, checks_format=True)

    def validated(self, value: Any, *, checks_format: bool) -> bytes:
        """Returns the JSON of a value that fits. Python's and Node's serializers ignore `format`. Raises DataError."""
        value = values.convert(value)
        data = dumps(value)
        budget = Budget(min(MIN_VALIDATION_STEPS + 20 * len(data), MAX_VALIDATION_STEPS))
        validator = Validator(self._plans[checks_format], budget, checks_format=checks_format)
        try:
            validator.check(self.root, value)
        except TooComplex as error:
            raise DataError(f"the value cannot be validated, because {error}. Simplify the schema.") from error
        return data

    def columns(self, header: Collection[str], *, message: str | None = None) -> Columns:
        return columns.columns(self.root)

    def decode(self, data: bytes, *, as_json: bool = False) -> Any:
        """Parses the JSON without validating it, so that a record which does not fit is still readable."""
        value = values.parse(data)
        return value if as_json else values.with_python_numbers(value)
