"""The records of the topic `_schemas`, byte for byte as Confluent's registry writes them.

Compaction compares the bytes of keys, so the order of their members must not change. Confluent's registry does not
start if it finds an unknown `keytype`, so our own records are NOOPs with a value, which other registries ignore.
"""

import json
import re
from typing import Any, Final, NamedTuple

from pykbroker.record.schemas_mark import ID_FLOOR
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.content import Content, compact_json, is_number, read_references
from pykbroker.workbench.registry.contracts import Json, read_metadata, read_rule_set
from pykbroker.workbench.schemas.base import AVRO

SCHEMA: Final = "SCHEMA"
DELETE_SUBJECT: Final = "DELETE_SUBJECT"
CLEAR_SUBJECT: Final = "CLEAR_SUBJECT"
CONFIG: Final = "CONFIG"
MODE: Final = "MODE"
CONTEXT: Final = "CONTEXT"
# The space keeps it apart from other NOOPs in a compaction. Karapace would react to another order of the members.
DELETED_IDS_KEY: Final = b'{"keytype":"NOOP", "magic":0}'
_TENANT: Final = "default"
_USUAL_KEY: Final = re.compile(
    rb'{"keytype":"SCHEMA","subject":"([ !#-\[\]-~]*)","version":([1-9][0-9]{0,8}),"magic":1}'
)


class RegistryRecord(NamedTuple):
    key: bytes
    value: bytes | None


class Key(NamedTuple):
    """`name` is a subject, or the context of a CONTEXT record. It is None for the global settings."""

    kind: str
    name: str | None
    version: int = 0

    def encode(self) -> bytes:
        name = compact_json(self.name)
        if self.kind == SCHEMA:
            members = f'"subject":{name},"version":{self.version},"magic":1'
        elif self.kind == CONTEXT:
            members = f'"tenant":"{_TENANT}","context":{name},"magic":0'
        else:
            members = '"magic":0' if self.name is None else f'"subject":{name},"magic":0'
        return _to_bytes(f'{{"keytype":"{self.kind}",{members}}}')


class Version(NamedTuple):
    """A version of a subject. `timestamp` is that of its record, and 0 before the record is written.

    `former_guid` is the GUID that the schema had before clearing.py changed its references.
    """

    subject: str
    version: int
    id: int
    content: Content
    is_deleted: bool = False
    timestamp: int = 0
    former_guid: str = ""

    def guids(self) -> list[str]:
        return [*self.content.guids(), *filter(None, [self.former_guid])]

    @property
    def context(self) -> str:
        return subjects.context_of(self.subject)

    @property
    def key(self) -> Key:
        return Key(SCHEMA, self.subject, self.version)


def schema_record(version: Version) -> RegistryRecord:
    place = {"subject": version.subject, "version": version.version, "id": version.id}
    former = {"formerGuid": version.former_guid} if version.former_guid else {}
    return _record(version.key, {**place, **version.content.members(), **former, "deleted": version.is_deleted})


def subject_record(kind: str, subject: str | None, members: Json) -> RegistryRecord:
    """Returns a record of the kind DELETE_SUBJECT, CLEAR_SUBJECT, CONFIG or MODE."""
    return _record(Key(kind, subject), members if subject is None else {"subject": subject, **members})


def context_record(context: str) -> RegistryRecord:
    return _record(Key(CONTEXT, context), {"tenant": _TENANT, "context": context})


def deleted_ids_record(ids: dict[str, int]) -> RegistryRecord:
    """Returns the record with the highest permanently deleted id of each context, which compaction would erase."""
    return RegistryRecord(DELETED_IDS_KEY, _to_bytes(compact_json({"maxDeletedIds": ids})))


def read_deleted_ids(data: bytes | None) -> dict[str, int]:
    """Raises ValueError."""
    ids = (read_value(data) or {}).get("maxDeletedIds", {})
    if not isinstance(ids, dict) or not all(is_number(number, 0) for number in ids.values()):
        raise ValueError("the value has no valid ids")
    return ids


def read_id_floor(data: bytes | None) -> int:
    """Returns the value of the record that marks a loss. Raises ValueError."""
    floor: int = (read_value(data) or {}).get(ID_FLOOR, 0)
    if not is_number(floor, 0):
        raise ValueError("the value has no valid id")
    return floor


def read_key(data: bytes) -> Key | None:
    """Returns None for a record that does not change the state, such as NOOP. Raises ValueError."""
    if usual := _USUAL_KEY.fullmatch(data):  # saves parsing JSON for nearly every record
        return Key(SCHEMA, usual[1].decode(), int(usual[2]))
    members = _object(data)
    kind, subject, version = members.get("keytype"), members.get("subject"), members.get("version", 0)
    if kind == CONTEXT and isinstance(members.get("context"), str):
        return Key(CONTEXT, members["context"])
    if kind not in (SCHEMA, DELETE_SUBJECT, CLEAR_SUBJECT, CONFIG, MODE):
        return None
    if not isinstance(subject, str) and (subject is not None or kind in (SCHEMA, DELETE_SUBJECT)):
        raise ValueError("the key has no subject")
    if kind == SCHEMA and not is_number(version, 1):
        raise ValueError("the key has no version")
    return Key(kind, subject, version if kind == SCHEMA else 0)


def read_value(data: bytes | None) -> Json | None:
    """Returns None for a tombstone. Karapace writes an empty value instead of null. Raises ValueError."""
    return _object(data) if data else None


def read_version(key: Key, value: Json, timestamp: int) -> Version:
    """Reads the value of a SCHEMA record. Raises ValueError."""
    text, schema_type = value.get("schema"), value.get("schemaType") or AVRO
    if not (isinstance(text, str) and isinstance(schema_type, str) and is_number(value.get("id"), 0)):
        raise ValueError("the value has no schema or no id")
    content = Content(schema_type, text, read_references(value.get("references")))
    if "metadata" in value or "ruleSet" in value:
        content = content.with_contract(read_metadata(value.get("metadata")), read_rule_set(value.get("ruleSet")))
    is_deleted, former_guid = value.get("deleted") is True, str(value.get("formerGuid", ""))
    return Version(key.name or "", key.version, value["id"], content, is_deleted, timestamp, former_guid)


def _record(key: Key, value: Json) -> RegistryRecord:
    return RegistryRecord(key.encode(), _to_bytes(compact_json(value)))


def _to_bytes(text: str) -> bytes:
    return text.encode(errors="backslashreplace")  # half a surrogate pair becomes a JSON escape


def _object(data: bytes) -> Json:
    try:
        value: Any = json.loads(data.decode())
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
    if not isinstance(value, dict):
        raise ValueError("the JSON is not an object")
    return value
