"""Reads a registry's responses. Their shape is checked, because a wrong URL can return any JSON."""

import re
from http import HTTPStatus
from typing import Any

from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.serde.saved_schema import SavedSchema

_FOREIGN = "the response is not that of a schema registry: check the registry's URL"


def saved_schema(body: Any) -> SavedSchema:
    """Reads a response that has a subject and a version. Raises RegistryError."""
    try:
        return SavedSchema.from_json(body)
    except ValueError:
        raise RegistryError(Code.STORE_FAILED, _FOREIGN) from None


def expect(value: Any, kind: type) -> Any:
    """Returns a part of a response. Raises RegistryError if it has another type."""
    if not isinstance(value, kind):
        raise RegistryError(Code.STORE_FAILED, _FOREIGN)
    return value


def expect_list(value: Any, kind: type) -> list[Any]:
    return [expect(item, kind) for item in expect(value, list)]


def sentences(messages: list[str]) -> list[str]:
    """Returns the reasons for an incompatibility, without Confluent's braces and its quotation of the old schema."""
    kept = [text for text in messages if not text.startswith(("{oldSchema", "{validateFields", "{compatibility"))]
    starts = (re.sub(r"^\{errorType: ?.\w+., description: ?.", "", text) for text in kept or messages)
    return [re.split(r"['\"], additionalInfo:|['\"]\}$", text, maxsplit=1)[0] for text in starts]


def rejection(error: RegistryError) -> str:
    """Returns the message of an error, with the details of an incompatibility as plain sentences."""
    start, _, details = error.message.partition(", details: [")
    if error.status != HTTPStatus.CONFLICT or not details:
        return error.message
    messages = re.split(r", (?=\{(?:errorType|oldSchema|validateFields|compatibility))", details.removesuffix("]"))
    return f"{start}. {' '.join(sentences(messages))}"
