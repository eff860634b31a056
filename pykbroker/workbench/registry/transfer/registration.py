"""Registers schema files through the REST API, for `schemas register` and `serve --schemas`."""

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from pykbroker.text import words
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.transfer.calls import Call
from pykbroker.workbench.registry.transfer.files import Entry, FileError
from pykbroker.workbench.registry.transfer.responses import rejection, saved_schema
from pykbroker.workbench.registry.transfer.restore import NotRestored, Restorer
from pykbroker.workbench.schemas.base import JSON
from pykbroker.workbench.serde.saved_schema import SavedSchema
from pykbroker.workbench.serde.schema_cache import Reference


class IncompatibleFile(FileError):
    """A file conflicts with the earlier versions of its subject."""

    def __init__(self, entry: Entry, error: RegistryError) -> None:
        super().__init__(entry.path, rejection(error))
        self.subject = entry.subject


class Outcome(NamedTuple):
    entry: Entry
    version: SavedSchema
    is_new: bool


def register(call: Call, entries: list[Entry], warn: Callable[[str], None]) -> Iterator[Outcome]:
    """Registers the entries in their order, and stops at the first that is rejected. Raises FileError."""
    versions: dict[str, int] = {}
    restorer = Restorer(call, [entry.saved for entry in entries if entry.saved], warn)
    for entry in entries:
        if entry.saved:
            yield _restore(restorer, entry, entry.saved, warn)
            continue
        body = body_of(entry, versions)
        try:
            version = known = look_up(call, entry.subject, body) or misread_body(call, entry, warn)
            if version is None:
                try:
                    call("POST", path_of("subjects", entry.subject, "versions"), body)
                except RegistryError as error:
                    if error.code != Code.INCOMPATIBLE or not (known := _misread_encoding(call, entry, body, warn)):
                        raise
                # Before Confluent's release 8, the response to a registration has only the id.
                version = known or saved_schema(call("POST", path_of("subjects", entry.subject), body))
        except RegistryError as error:
            if error.code == Code.INCOMPATIBLE:
                raise IncompatibleFile(entry, error) from None
            raise FileError(entry.path, rejection(error)) from None
        versions[entry.subject] = version.version
        yield Outcome(entry, version, is_new=known is None)


def _restore(restorer: Restorer, entry: Entry, saved: SavedSchema, warn: Callable[[str], None]) -> Outcome:
    try:
        is_new = restorer.add(saved)
    except RegistryError as error:
        raise FileError(entry.path, rejection(error)) from None
    except NotRestored as error:
        raise FileError(entry.path, error) from None
    now = restorer.restored[saved.place]
    if now.id != saved.id:
        warn(f"{entry.path} has the id {now.id} in this registry, instead of {saved.id}")
    return Outcome(entry, now, is_new)


def misread_body(call: Call, entry: Entry, warn: Callable[[str], None]) -> SavedSchema | None:
    """Returns the version in which release 0.3.0 stored a REST body itself as a JSON Schema, if there is one.

    The real schema would be incompatible with that version, and `--schemas` could then no longer start.
    """
    if entry.content.body is None:
        return None
    try:
        version = look_up(call, entry.subject, {"schemaType": JSON, "schema": entry.content.body})
    except RegistryError as error:
        if error.code != Code.INVALID_SCHEMA:
            raise
        return None
    if version is not None:
        warn(
            f"{entry.path} is a REST body, and version {version.version} of {words.name(entry.subject)} is that body "
            "itself, which accepts every value. To register the schema in it, delete that version first"
        )
    return version


def _misread_encoding(
    call: Call, entry: Entry, body: dict[str, Any], warn: Callable[[str], None]
) -> SavedSchema | None:
    """Returns the version in which a release before 0.5 stored a file in Windows-1252 as Latin-1, if there is one."""
    as_latin_1 = {ord(sign): byte for byte in range(128, 160) for sign in bytes([byte]).decode("cp1252", "ignore")}
    text = entry.content.text.translate(as_latin_1)
    version = None if text == entry.content.text else look_up(call, entry.subject, body | {"schema": text})
    if version is not None:
        warn(
            f"version {version.version} of {words.name(entry.subject)} is {entry.path} misread as Latin-1. "
            "To register the right characters, delete that version first"
        )
    return version


def body_of(entry: Entry, versions: dict[str, int]) -> dict[str, Any]:
    """Returns the body of a request. `versions` has the version of each subject that the entry imports."""
    return entry.content.request(
        Reference(name, subject, versions[subject]) for name, subject in entry.references.items()
    )


def look_up(call: Call, subject: str, body: dict[str, Any]) -> SavedSchema | None:
    """Returns the subject's version that has this schema, or None. Raises RegistryError."""
    try:
        return saved_schema(call("POST", path_of("subjects", subject), body))
    except RegistryError as error:
        if error.code not in (Code.SUBJECT_NOT_FOUND, Code.SCHEMA_NOT_FOUND):
            raise
        return None
