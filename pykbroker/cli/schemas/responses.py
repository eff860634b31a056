"""Checks the shape of a registry's responses, because a wrong URL can return any JSON."""

from typing import Any, NamedTuple, Self

from pykbroker.cli.client.screen import Failure
from pykbroker.schemas.base import AVRO


class Version(NamedTuple):
    """A registered schema. A lookup by id has no subject and version. `references` are (name, subject, version)."""

    subject: str
    version: int
    id: int
    type: str
    text: str
    references: list[tuple[str, str, int]]

    @classmethod
    def of(cls, body: Any) -> Self:
        """Reads a response. Raises Failure."""
        fields = {name: value for name, value in expect(body, dict).items() if value is not None}
        references = [
            (expect(entry.get("name"), str), expect(entry.get("subject"), str), expect(entry.get("version"), int))
            for entry in expect_list(fields.get("references", []), dict)
        ]
        return cls(
            expect(fields.get("subject", ""), str),
            expect(fields.get("version", 0), int),
            expect(fields.get("id", 0), int),
            expect(fields.get("schemaType", AVRO), str),
            expect(fields.get("schema"), str),
            references,
        )


def expect(value: Any, kind: type) -> Any:
    """Returns a part of a response. Raises Failure if it has another type."""
    if not isinstance(value, kind):
        raise Failure("the response is not that of a schema registry: check the registry's URL")
    return value


def expect_list(value: Any, kind: type) -> list[Any]:
    return [expect(item, kind) for item in expect(value, list)]
