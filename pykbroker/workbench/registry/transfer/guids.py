"""Finds the GUID of a schema id. Unlike the id, it means the same schema in every registry."""

from pykbroker.workbench.registry.content import Content, read_references
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.transfer.calls import Call, find
from pykbroker.workbench.registry.transfer.responses import expect
from pykbroker.workbench.serde.framing import SchemaKey


def guid_of(call: Call, key: SchemaKey, subject: str) -> str | None:
    """Returns the GUID of the schema that a deserializer gets for `key`, or None if the registry lacks it.

    `subject` selects the context of an id. Raises RegistryError.
    """
    if isinstance(key, str):
        return key if find(call, "GET", path_of("schemas", "guids", key)) else None
    path = path_of("schemas", "ids", key)
    if (response := find(call, "GET", path, subject=subject) or find(call, "GET", path)) is None:
        return None
    if guid := expect(response, dict).get("guid"):
        return str(guid)
    # Confluent's registry reports GUIDs only since its release 8.
    content = Content("", expect(response.get("schema"), str), read_references(response.get("references")))
    return content.with_contract(response.get("metadata"), response.get("ruleSet")).guid()
