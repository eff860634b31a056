"""Fetches the latest schemas of the subjects with which pykbroker produce encodes values and keys."""

from argparse import Namespace
from contextlib import closing

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, UsageError, missing
from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT
from pykbroker.cli.schemas.sources import Source
from pykbroker.registry.errors import Code, RegistryError
from pykbroker.registry.rest import path_of
from pykbroker.registry.transfer.responses import expect_list, saved_schema
from pykbroker.schemas.base import PROTOBUF, SchemaError
from pykbroker.serde.schema_records import Encoder
from pykbroker.text import words


def encoders(kafka: Kafka, options: Namespace) -> tuple[Encoder | None, Encoder | None]:
    """Returns the encoders of --schema and --key-schema. Raises Failure."""
    with closing(Source(kafka, options, RESPONSE_TIMEOUT)) as source:
        value = _encoder(source, options.schema, options.message) if options.schema else None
        return value, _encoder(source, options.key_schema, None) if options.key_schema else None


def _encoder(source: Source, subject: str, message: str | None) -> Encoder:
    try:
        latest = saved_schema(source.get(path_of("subjects", subject, "versions", "latest")))
        schema = source.schema((subject, latest.version), subject)
    except (RegistryError, SchemaError) as error:
        if isinstance(error, RegistryError) and error.code == Code.SUBJECT_NOT_FOUND:
            raise missing("subject", subject, expect_list(source.get("/subjects"), str)) from None
        raise Failure(f"{words.name(subject)}: {error}") from None
    if message is not None and schema.TYPE != PROTOBUF:
        raise UsageError(f"--message is for Protobuf, and {words.name(subject)} is {schema.TYPE}")
    return Encoder(subject, latest.id, schema, message)
