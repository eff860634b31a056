"""Reads a schema as users save or paste it, for all front ends: its encoding, its format, and a REST body around it.

Encodings are detected as for CSV, and Avro and Protobuf may have comments. Unless the suffix is .avsc or .proto, the
content decides the format. A .json file that fits Avro and JSON Schema is JSON Schema, but the test kit takes it for
Avro, with a warning. A sample record with a field such as `minimum` only gets a warning. Of a REST body, the
references, metadata and rules are used, but not `subject`, `version` and `id`.

Only the console producers read a file differently. See read_console_schema().
"""

import posixpath
import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

from pykbroker.text import json_text, words
from pykbroker.text.files import decode, read_text
from pykbroker.workbench.schemas.base import AVRO, JSON, MAX_SCHEMA_LENGTH, PROTOBUF, Schema, SchemaError
from pykbroker.workbench.schemas.formats import TYPE_OF_SUFFIX, schema_class
from pykbroker.workbench.serde.schema_cache import Reference, StoredSchema
from pykbroker.workbench.serde.schema_type import (
    AVRO_TYPES,
    guess_type,
    is_json_schema,
    is_only_avro,
    parse,
    unknown_keys,
)

_MAX_FILE_BYTES = 4 * MAX_SCHEMA_LENGTH + 4  # UTF-32 with a byte order mark
# The fields of the REST API's requests and responses that contain a schema.
_CONTRACT_FIELDS = ("metadata", "ruleSet")
_BODY_FIELDS = {"schema", "schemaType", "references", "subject", "version", "id", "guid", "ts", "deleted"}
_BODY_FIELDS |= {"schemaTags", "$schema", *_CONTRACT_FIELDS}
_SCHEMA_TEXT = re.compile(r'[{\["]|^(?:null|boolean|int|long|float|double|bytes|string)$')

Warn = Callable[[str], object]


class NotASchema(SchemaError):
    """The content is JSON of another kind, such as package.json or a sample record."""

    def __init__(self, text: str) -> None:
        super().__init__(
            'it is JSON, but not a schema: it has no keyword such as "type" or "properties" with a fitting value. '
            'If it is a JSON Schema, add "$schema": "http://json-schema.org/draft-07/schema#"'
        )
        self.text = text


class SchemaFile(NamedTuple):
    """A schema's format and text.

    If the content is a body of the REST API, `body` is its whole text, and `contract` has its metadata and rules.
    """

    type: str
    text: str
    references: tuple[Reference, ...] = ()
    contract: tuple[tuple[str, Any], ...] = ()
    body: str | None = None

    def request(self, references: Iterable[Reference] = ()) -> dict[str, Any]:
        """Returns the body of a REST request. `references` replace the file's own references with the same names."""
        by_name = {reference.name: reference._asdict() for reference in (*self.references, *references)}
        return {
            "schemaType": self.type,
            "schema": self.text,
            "references": list(by_name.values()),
            **dict(self.contract),
        }


def type_of_name(name: str) -> str | None:
    """Returns the format that a file's suffix stands for, or None."""
    return TYPE_OF_SUFFIX.get(posixpath.splitext(name)[1].lower())


def read_schema_file(content: bytes | str, warn: Warn, name: str = "", schema_type: str | None = None) -> SchemaFile:
    """Finds the schema in a file or a pasted text, without parsing it. Raises SchemaError, such as NotASchema.

    The format is `schema_type`, or else that of a REST body, of the suffix of `name` or of the text. A .json file may
    contain Avro too.
    """
    text = _text(content)
    document = parse(text)
    if _is_rest_body(document):
        return _from_rest_body(document, text, schema_type)
    if isinstance(document, str) and "{" in document:  # the field `schema` of a REST body, still in its quotes
        return SchemaFile(schema_type or guess_type(document), document)
    by_name = type_of_name(name)
    if schema_type is None and by_name in (None, JSON):
        schema_type = guess_type(text, by_name or AVRO)
        is_given_union = by_name is None and isinstance(document, list)  # its branches may all be references
        if not is_given_union and not _is_schema(document, schema_type, warn):
            raise NotASchema(text)
    return SchemaFile(schema_type or by_name or AVRO, text)


def read_schema_path(path: Path, warn: Warn, schema_type: str | None = None) -> SchemaFile:
    """Calls read_schema_file() for a file on disk. Warnings start with its path. Raises OSError or SchemaError."""
    with path.open("rb") as file:
        content = file.read(_MAX_FILE_BYTES + 1)
    return read_schema_file(content, lambda warning: warn(f"{path}: {warning}"), path.name, schema_type)


def read_console_schema(path: str, warn: Warn, schema_type: str) -> str:
    """Returns the whole text of a console producer's schema file. Raises ValueError.

    That can differ from what read_schema_path() finds. It must stay so, because another text is another schema.
    """

    def warn_of_file(warning: str) -> None:
        warn(f"{path}: {warning}")

    text = read_text(path)
    if schema_type == PROTOBUF and _has_comment_past_cr(text):
        warn_of_file("a line ends with CR alone, which does not end a // comment. Save it with LF line ends")
    if _is_rest_body(parse(text)):
        warn_of_file('it is a REST body, but is read as a schema. Save only the text of its field "schema"')
    return text


def _has_comment_past_cr(text: str) -> bool:
    return any("\r" in line.partition("//")[2].rstrip() for line in text.split("\n"))


def parse_given(content: bytes | str, warn: Warn = lambda _: None) -> Schema:
    """Parses the Avro schema that a user gives for records that name no known schema. Raises SchemaError."""
    file = read_schema_file(content, warn, ".avsc")
    try:
        return schema_class(AVRO).parse(file.text, {}, is_new=False)
    except SchemaError as error:
        raise SchemaError(f"this is not an Avro schema: {error}") from None


def _text(content: bytes | str) -> str:
    if len(content) > _MAX_FILE_BYTES:
        raise SchemaError(f"a schema may have at most {MAX_SCHEMA_LENGTH:,} characters")
    if isinstance(content, bytes):
        try:
            content = decode(content)
        except ValueError as error:
            raise SchemaError(str(error)) from None
    return content.lstrip("\ufeff").replace("\r\n", "\n").replace("\r", "\n")


def _is_rest_body(document: Any) -> bool:
    if not isinstance(document, dict) or "schema" not in document:
        return False
    is_text = isinstance(document["schema"], str)
    if is_text and "schemaType" not in document and not _SCHEMA_TEXT.search(document["schema"]):
        return False  # such as the name of a database schema
    return document.keys() <= _BODY_FIELDS or (is_text and "type" not in document and not is_json_schema(document))


def _from_rest_body(body: dict[str, Any], whole: str, schema_type: str | None) -> SchemaFile:
    text = body["schema"] if isinstance(body["schema"], str) else json_text.dumps(body["schema"]).decode()
    stated = str(body.get("schemaType") or schema_type or guess_type(text)).upper()
    if schema_type not in (None, stated):
        raise SchemaError(f"it is a REST body with the schemaType {stated[:100]}, not {schema_type}")
    try:
        references = StoredSchema.of({**body, "schema": text}).references
    except SchemaError:
        raise SchemaError("it is a REST body, but not each reference has a name, a subject and a version") from None
    contract = tuple((field, body[field]) for field in _CONTRACT_FIELDS if body.get(field))
    return SchemaFile(stated, text, references, contract, whole)


def _is_schema(document: Any, schema_type: str, warn: Warn) -> bool:
    """Returns false for JSON that no format's parser should get. A list can only be an Avro union."""
    if isinstance(document, list):
        names = [branch.get("type") if isinstance(branch, dict) else branch for branch in document]
        is_avro = any(
            isinstance(name, str) and (name in AVRO_TYPES or "." in name or not name.islower()) for name in names
        )
        return is_avro and all(isinstance(name, str) for name in names)
    if not isinstance(document, dict) or is_only_avro(document):
        return True
    if is_json_schema(document):
        if schema_type == JSON and (unknown := unknown_keys(document)):
            warn(f'it may be a record, not a schema: validators ignore {words.names(unknown)}. If not, add "$schema"')
        return True
    if all(isinstance(part, dict) and part and is_json_schema(part) for part in document.values()):
        warn('it only contains schemas and accepts every value itself. If they are fields, put them in "properties"')
        return True
    return False
