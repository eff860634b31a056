"""Exported schemas as a folder: a readable file for each version, and an index with their ids and references."""

import json
import re
from collections.abc import Iterable
from itertools import count
from typing import Any

from pykbroker.workbench.registry.content import compact_json
from pykbroker.workbench.registry.transfer.references import in_order
from pykbroker.workbench.schemas.base import AVRO, PROTOBUF
from pykbroker.workbench.serde.saved_schema import SavedSchema

INDEX_NAME = "pykbroker-schemas.lock"
_FORMAT = "pykbroker schemas 1"
_MAX_STEM = 100


def folder_files(schemas: Iterable[SavedSchema]) -> dict[str, str]:
    """Returns the text of each file, by a name that is valid on every file system."""
    files: dict[str, str] = {}
    taken: set[str] = set()
    index = []
    for schema in in_order(schemas):
        stem = re.sub(r"[^A-Za-z0-9_-]+", "_", schema.subject).lstrip("_-")[:_MAX_STEM] or "subject"
        suffix = {AVRO: ".avsc", PROTOBUF: ".proto"}.get(schema.schema_type, ".json")
        names = (f"{stem}{f'_{number}' if number > 1 else ''}-v{schema.version}{suffix}" for number in count(1))
        name = next(name for name in names if name.lower() not in taken)
        taken.add(name.lower())
        files[name] = _indented(schema.text)
        fields = schema._replace(used_by=(), is_earlier=False).to_json()
        del fields["schema"]
        index.append({"file": name, **fields})
    return files | {INDEX_NAME: json.dumps({"format": _FORMAT, "schemas": index}, indent=2) + "\n"}


def without_version(stem: str) -> str | None:
    """Returns a file's stem without the version that folder_files() appends, or None if it has none."""
    match = re.fullmatch(r"(.+)-[vV]\d+", stem)
    return match[1] if match else None


def read_index(text: str) -> dict[str, SavedSchema]:
    """Returns the schemas without their texts, by file name. Raises ValueError."""
    match _parsed(text):
        case {"format": kind, "schemas": list(entries)} if kind == _FORMAT:
            if all(isinstance(entry, dict) and isinstance(entry.get("file"), str) for entry in entries):
                return {entry["file"]: SavedSchema.from_json(entry | {"schema": ""}) for entry in entries}
    raise ValueError(f"it is not JSON in the format {_FORMAT!r}. Restore it, or run `pykbroker clone` again")


def stored_text(text: str) -> str:
    """Removes the indentation that folder_files() has added."""
    document = _parsed(text)
    return compact_json(document) if text == _with_lines(document) else text


def _indented(text: str) -> str:
    """Indents JSON if stored_text() can undo that, because the GUID depends on every character."""
    document = _parsed(text)
    return _with_lines(document) if text == compact_json(document) else text


def _with_lines(document: Any) -> str:
    return json.dumps(document, ensure_ascii=False, indent=2) + "\n"


def _parsed(text: str) -> Any:
    """Returns None if the text is not JSON."""
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None
