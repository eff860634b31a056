"""What an id stands for: a schema's text with its references, metadata and rules."""

import hashlib
import json
from typing import Any, Final, NamedTuple

from pykbroker.registry.contracts import Json, hashed_texts
from pykbroker.registry.errors import Code, RegistryError

LATEST: Final = -1  # as a version
MAX_NUMBER: Final = 2**31 - 1  # of an id or a version
MAX_REFERENCES: Final = 1000  # direct references of one schema
compact_json: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


class Reference(NamedTuple):
    name: str
    subject: str
    version: int


class Content(NamedTuple):
    """`metadata_json` and `rule_set_json` are text, so that contents can be keys. They are empty if there is none."""

    schema_type: str
    text: str
    references: tuple[Reference, ...] = ()
    metadata_json: str = ""
    rule_set_json: str = ""

    @property
    def metadata(self) -> Json:
        return dict(json.loads(self.metadata_json)) if self.metadata_json else {}

    @property
    def rule_set(self) -> Json:
        return dict(json.loads(self.rule_set_json)) if self.rule_set_json else {}

    @property
    def properties(self) -> dict[str, str]:
        return dict(self.metadata.get("properties", {}))

    def with_contract(self, metadata: Json | None, rule_set: Json | None) -> "Content":
        texts = (compact_json(part) if part else "" for part in (metadata, rule_set))
        return Content(self.schema_type, self.text, self.references, *texts)

    def guid(self) -> str:
        """Returns the GUID, which is the same in every registry."""
        digest = hashlib.md5(self.text.encode(errors="replace"), usedforsecurity=False)
        for name, subject, version in self.references:
            digest.update(f"{name}{subject}".encode(errors="replace") + version.to_bytes(4, signed=True))
        if self.metadata_json or self.rule_set_json:
            digest.update("".join(hashed_texts(self.metadata, self.rule_set)).encode(errors="replace"))
        digits = digest.hexdigest()
        return f"{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"

    def members(self) -> Json:
        """Returns the members that records and responses have in common, without empty ones."""
        references = [reference._asdict() for reference in self.references]
        optional = {"references": references, "metadata": self.metadata, "ruleSet": self.rule_set}
        return {"schemaType": self.schema_type, **{k: v for k, v in optional.items() if v}, "schema": self.text}


def is_number(value: Any, lowest: int) -> bool:
    return type(value) is int and lowest <= value <= MAX_NUMBER


def read_references(value: Any) -> tuple[Reference, ...]:
    """Reads the member `references` of a request or a record. Raises RegistryError."""
    if not value:
        return ()
    if not isinstance(value, list) or not all(isinstance(item, dict) for item in value):
        raise RegistryError(Code.BAD_REQUEST, "Invalid request: references must be an array of objects")
    if len(value) > MAX_REFERENCES:
        raise RegistryError(Code.INVALID_SCHEMA, f"Invalid schema: it has more than {MAX_REFERENCES} references")
    references = tuple(Reference(item.get("name"), item.get("subject"), item.get("version")) for item in value)
    for position, (name, subject, version) in enumerate(references, 1):
        if not (isinstance(name, str) and isinstance(subject, str) and is_number(version, LATEST)):
            message = f"Invalid schema: reference {position} needs a name, a subject and a version number"
            raise RegistryError(Code.INVALID_SCHEMA, message)
    return references
