"""Fetches the latest schemas of the subjects with which `produce` and `load` encode values and keys."""

from collections.abc import Iterator
from contextlib import contextmanager

from pykbroker.cli.client.screen import Failure, missing
from pykbroker.cli.schemas.sources import Source
from pykbroker.text import words
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.transfer.responses import expect_list, saved_schema
from pykbroker.workbench.schemas.base import SchemaError
from pykbroker.workbench.serde.saved_schema import SavedSchema
from pykbroker.workbench.serde.schema_records import Encoder


def latest_encoder(source: Source, subject: str) -> Encoder:
    """Raises Failure."""
    with version_of(source, subject) as latest:
        return Encoder(subject, latest.id, source.schema((subject, latest.version), subject))


@contextmanager
def version_of(source: Source, subject: str, number: int | None = None) -> Iterator[SavedSchema]:
    """Gives a version of the subject, by default the latest, and turns the registry's errors into Failure."""
    try:
        path = path_of("subjects", subject, "versions", number or "latest")
        yield saved_schema(source.get(path, deleted=True) if number else source.get(path))
    except (RegistryError, SchemaError) as error:
        if isinstance(error, RegistryError) and error.code == Code.SUBJECT_NOT_FOUND:
            raise missing("subject", subject, expect_list(source.get("/subjects"), str)) from None
        raise Failure(f"{words.name(subject)}: {error}") from None
