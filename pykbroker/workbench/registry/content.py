"""What an id stands for: a schema's text with its references, metadata and rules."""

import hashlib
import json
import re
from typing import Any, Final, NamedTuple

from pykbroker.workbench.registry.contracts import Contract, Json, hashed_texts
from pykbroker.workbench.registry.errors import Code, RegistryError

LATEST: Final = -1  # as a version
MAX_NUMBER: Final = 2**31 - 1  # of an id or a version
MAX_REFERENCES: Final = 1000  # direct references of one schema
_NUMBER: Final = re.compile("-?[0-9]{1,10}")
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

    @property
    def contract(self) -> Contract:
        return self.metadata if self.metadata_json else None, self.rule_set if self.rule_set_json else None

    def with_contract(self, metadata: Json | None, rule_set: Json | None) -> Content:
        texts = ("" if part is None else compact_json(part) for part in (metadata, rule_set))
        return Content(self.schema_type, self.text, self.references, *texts)

    def guid(self) -> str:
        """Returns the GUID, which is the same in every registry."""
        return self._guid("\x01")

    def guids(self) -> set[str]:
        """Returns the GUID, and the one that pykbroker 0.3 gave out, which records can still have."""
        return {self.guid(), self._guid("")} if self.metadata_json or self.rule_set_json else {self.guid()}

    def _guid(self, marker: str) -> str:
        digest = hashlib.md5(self.text.encode(errors="replace"), usedforsecurity=False)
        for name, subject, version in self.references:
            digest.update(f"{name}{subject}".encode(errors="replace") + version.to_bytes(4, signed=True))
        if self.metadata_json or self.rule_set_json:
            digest.update("".join(hashed_texts(self.contract, marker)).encode(errors="replace"))
        digits = digest.hexdigest()
        return f"{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"

    def members(self) -> Json:
        """Returns the members that records and responses have in common, without absent ones."""
        references = [reference._asdict() for reference in self.references]
        metadata, rule_set = self.contract
        optional = {"references": references or None, "metadata": metadata, "ruleSet": rule_set}
        present = {name: value for name, value in optional.items() if value is not None}
        return {"schemaType": self.schema_type, **present, "schema": self.text}


def number_in(text: str) -> int | None:
    """Returns the 32-bit number that `text` spells, or None."""
    return int(text) if _NUMBER.fullmatch(text) and abs(int(text)) <= MAX_NUMBER else None


def as_number(value: Any) -> Any:
    """Converts "3" and 3.0 to 3, as Confluent's JSON parser does. Returns other values unchanged."""
    if isinstance(value, str):
        return value if (number := number_in(value.strip())) is None else number
    return int(value) if isinstance(value, float) and value.is_integer() else value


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
    references = tuple(
        Reference(item.get("name"), item.get("subject"), as_number(item.get("version"))) for item in value
    )
    for position, (name, subject, version) in enumerate(references, 1):
        if not (isinstance(name, str) and isinstance(subject, str) and is_number(version, LATEST)):
            message = f"Invalid schema: reference {position} needs a name, a subject and a version number"
            raise RegistryError(Code.INVALID_SCHEMA, message)
    return references
