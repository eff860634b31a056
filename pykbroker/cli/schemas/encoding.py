"""Encodes the values and keys of pykbroker produce with the latest schemas of their subjects."""

from argparse import Namespace
from contextlib import closing, suppress
from typing import Any, NamedTuple

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, UsageError, missing
from pykbroker.cli.schemas.responses import Version, expect_list
from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT
from pykbroker.cli.schemas.sources import Source
from pykbroker.registry.errors import Code, RegistryError
from pykbroker.registry.rest import path_of
from pykbroker.schemas.base import PROTOBUF, DataError, Schema, SchemaError
from pykbroker.serde.decoding import encode, parse_json
from pykbroker.serde.json_file import Row
from pykbroker.text import words


class Encoder(NamedTuple):
    """Encodes keys or values.

    All methods raise ValueError, whose message names the place in the input and the field.
    """

    subject: str
    id: int
    schema: Schema
    message: str | None

    def of_row(self, row: Row) -> bytes | None:
        """Encodes a row of a JSON or CSV file. JSON's null is a tombstone."""
        return self._encode(row.value, row.place, is_text=row.is_text)

    def of_field(self, row: Row, name: str) -> bytes | None:
        """Encodes a field as a key. If the schema is a record, the field is its only member."""
        value, place = row.value[name], f"the key of {row.place}"
        try:
            return self._encode(value, place, is_text=row.is_text)
        except ValueError:
            with suppress(DataError):  # if this second attempt fails too, the first error is raised
                return encode({name: value}, self.id, self.schema, is_text=row.is_text)
            raise

    def of_text(self, data: bytes, place: str) -> bytes | None:
        """Encodes a line or an option. It is JSON if it begins with a bracket or a quote, and otherwise plain text."""
        is_json = data.lstrip().startswith((b"{", b"[", b'"'))
        try:
            value = parse_json(data) if is_json else data.decode()
        except ValueError as error:
            raise ValueError(f"{place}: {error}") from None
        return self._encode(value, place, is_text=not is_json)

    def _encode(self, value: Any, place: str, *, is_text: bool) -> bytes | None:
        try:
            return None if value is None else encode(value, self.id, self.schema, is_text=is_text, message=self.message)
        except DataError as error:
            raise ValueError(f"{place} does not fit {words.name(self.subject)}: {error}") from None


def encoders(kafka: Kafka, options: Namespace) -> tuple[Encoder | None, Encoder | None]:
    """Returns the encoders of --schema and --key-schema. Raises Failure."""
    with closing(Source(kafka, options, RESPONSE_TIMEOUT)) as source:
        value = _encoder(source, options.schema, options.message) if options.schema else None
        return value, _encoder(source, options.key_schema, None) if options.key_schema else None


def _encoder(source: Source, subject: str, message: str | None) -> Encoder:
    try:
        latest = Version.of(source.get(path_of("subjects", subject, "versions", "latest")))
        schema = source.schema((subject, latest.version), subject)
    except (RegistryError, SchemaError) as error:
        if isinstance(error, RegistryError) and error.code == Code.SUBJECT_NOT_FOUND:
            raise missing("subject", subject, expect_list(source.get("/subjects"), str)) from None
        raise Failure(f"{words.name(subject)}: {error}") from None
    if message is not None and schema.TYPE != PROTOBUF:
        raise UsageError(f"--message is for Protobuf, and {words.name(subject)} is {schema.TYPE}")
    return Encoder(subject, latest.id, schema, message)
