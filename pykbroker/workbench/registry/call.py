"""The argument and the result of the functions that implement the REST API."""

import json
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from typing import Any, Final, NamedTuple

from pykbroker.events.schemas import SchemaHazard
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.content import LATEST, number_in
from pykbroker.workbench.registry.contracts import Json
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.records import RegistryRecord, Version
from pykbroker.workbench.registry.state import State

MAX_BODY_BYTES: Final = 8 * 2**20  # has room for the longest schema, even if every character is escaped


class RawSchema(str):
    """A response that is the text of a schema, instead of JSON that contains it."""

    __slots__ = ()


class Decision(NamedTuple):
    """The response to a call. It may only be sent after `records` are written. A `body` of None is no content.

    `is_mode`: the response reports a mode, which is READONLY while another registry writes the topic.
    """

    body: Any
    records: Sequence[RegistryRecord] = ()
    hazards: Sequence[SchemaHazard] = ()
    is_mode: bool = False
    warnings: Sequence[str] = ()  # are logged when the records are written


class Call(NamedTuple):
    """A request. All methods raise RegistryError.

    `context` is from a path that starts with /contexts/NAME. `denial` says why the caller may not delete anything or
    change settings, and is empty if it may.
    """

    state: State
    cluster_id: str
    context: str | None
    query: Mapping[str, list[str]]
    body: bytes
    denial: str = ""

    def text(self, name: str) -> str:
        return self.query.get(name, [""])[0]

    def flag(self, name: str) -> bool:
        return self.text(name).lower() == "true"

    def number(self, name: str, default: int) -> int:
        if (number := number_in(self.text(name) or str(default))) is None:
            raise RegistryError(Code.BAD_REQUEST, f"Invalid request: {name} must be a whole number")
        return number

    def page[T](self, items: Iterable[T]) -> list[T]:
        """Applies the parameters `offset` and `limit`."""
        offset, limit = max(self.number("offset", 0), 0), self.number("limit", -1)
        return list(islice(islice(items, offset, None), limit if limit > 0 else None))

    def subject(self, name: str) -> str:
        """Returns the usual spelling of a subject. A context in its name takes precedence over that of the path."""
        context = self.context if self.context and not subjects.is_qualified(name) else subjects.DEFAULT_CONTEXT
        return subjects.within(context, name)

    def check_permitted(self) -> None:
        if self.denial:
            raise RegistryError(Code.FORBIDDEN, self.denial)

    def json(self) -> Json:
        if len(self.body) > MAX_BODY_BYTES:
            raise RegistryError(Code.BODY_TOO_LARGE, f"The body has more than {MAX_BODY_BYTES} bytes")
        try:
            value = json.loads(self.body) if self.body.strip() else None
        except (ValueError, RecursionError) as error:
            raise RegistryError(Code.BAD_REQUEST, f"The body is not valid JSON: {error}") from None
        if not isinstance(value, dict):
            code = Code.UNPROCESSABLE if value is None else Code.BAD_REQUEST
            raise RegistryError(code, "The body must be a JSON object")
        return value

    def schema_text(self, version: Version) -> str:
        """Returns the stored text, or the form that the parameter `format` requests."""
        form = self.text("format").strip()
        return self.state.parser.stored(version).formatted(form) if form else version.content.text

    def describe(self, version: Version) -> Json:
        place = {"subject": version.subject, "version": version.version, "id": version.id}
        schema: Json = {
            "guid": version.content.guid(),
            **version.content.members(),
            "schema": self.schema_text(version),
        }
        if self.text("referenceFormat") == "qualified":
            for reference in schema.get("references", ()):
                reference["subject"] = subjects.within(version.context, reference["subject"])
        return {**place, **schema, "ts": version.timestamp, "deleted": version.is_deleted}


def version_in(text: str) -> int:
    """Reads the version of a path. Raises RegistryError."""
    number = LATEST if text.strip().lower() == "latest" else number_in(text.strip())
    if number is None or (number < 1 and number != LATEST):
        # confluent-kafka's tests match the first sentence.
        message = f"The specified version {text[:100]!r} is not a valid version id. Use 1 to 2^31-1, or 'latest'"
        raise RegistryError(Code.INVALID_VERSION, message)
    return number
