"""The `metadata` and `ruleSet` of a schema. The registry stores them, and clients execute the rules.

Both are kept in the order in which Confluent's registry writes and hashes them, without empty members.
"""

from collections.abc import Iterator
from typing import Any, Final

from pykbroker.workbench.registry.errors import Code, RegistryError

Json = dict[str, Any]
Contract = tuple[Json | None, Json | None]  # metadata and rules; an empty one differs from none
VERSION_PROPERTY: Final = "confluent:version"
_RESERVED_PROPERTY: Final = "confluent:reserved"
_RULE_LISTS: Final = ("migrationRules", "domainRules", "encodingRules")
_RULE_MEMBERS: Final = ("name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure")
_RULE_CHOICES: Final = {  # the first is the default
    "kind": ("TRANSFORM", "CONDITION"),
    "mode": ("WRITEREAD", "WRITE", "READ", "UPGRADE", "DOWNGRADE", "UPDOWN"),
}


def read_metadata(value: Any) -> Json | None:
    """Returns the metadata in its stored form, or None for null. Raises RegistryError."""
    if value is None:
        return None
    members = _object(value, "metadata")
    tags = _object(members.get("tags"), "metadata.tags")
    return _without_empty(
        tags={path: _text_set(tags[path], "metadata.tags") for path in sorted(tags)},
        properties=_text_map(members.get("properties"), "metadata.properties"),
        sensitive=_text_set(members.get("sensitive"), "metadata.sensitive"),
    )


def read_rule_set(value: Any) -> Json | None:
    """Returns the rule set in its stored form, or None for null. Raises RegistryError."""
    if value is None:
        return None
    members = _object(value, "ruleSet")
    lists = {name: [_rule(rule) for rule in _array(members.get(name), name)] for name in _RULE_LISTS}
    return _without_empty(**lists, enableAt=_text(members.get("enableAt") or "", "ruleSet.enableAt"))


def check_rule_names(rule_set: Json) -> None:
    """Raises RegistryError unless each rule has a name of its own."""
    names = [rule.get("name") for kind in _RULE_LISTS for rule in rule_set.get(kind, ())]
    if None in names or len(set(names)) < len(names):
        raise RegistryError(Code.INVALID_RULE_SET, "Invalid rule set: give each rule a name that no other rule has")


def merge_metadata(*layers: Json | None) -> Json | None:
    """Merges the layers. A later one overrides the tags and properties of an earlier one."""
    if not (present := [layer for layer in layers if layer is not None]):
        return None
    return _without_empty(
        tags=dict(sorted({path: tags for layer in present for path, tags in layer.get("tags", {}).items()}.items())),
        properties=dict(sorted({k: v for layer in present for k, v in layer.get("properties", {}).items()}.items())),
        sensitive=sorted({name for layer in present for name in layer.get("sensitive", ())}),
    )


def merge_rule_sets(*layers: Json | None) -> Json | None:
    """Merges the layers. A later one replaces rules of the same name, and its rules come last."""
    if all(layer is None for layer in layers):
        return None
    merged: Json = {name: [] for name in _RULE_LISTS}
    for layer in filter(None, layers):
        for kind in _RULE_LISTS:
            replaced = {rule.get("name") for rule in layer.get(kind, ())}
            merged[kind] = [*(rule for rule in merged[kind] if rule.get("name") not in replaced), *layer.get(kind, ())]
        merged["enableAt"] = layer.get("enableAt") or merged.get("enableAt")
    return _without_empty(**merged)


def filled(contract: Contract) -> Contract:
    """Returns the contract with none in place of empty metadata or rules."""
    return contract[0] or None, contract[1] or None


def is_match(wanted: Contract, stored: Contract, number: int) -> bool:
    """Returns whether a look-up with `wanted` finds version `number`. Either side may lack `confluent:version`."""
    wanted_number, stored_number = _version_in(wanted[0]), _version_in(stored[0])
    if (wanted_number is None) == (stored_number is None):
        return wanted == stored
    is_same = wanted[1] == stored[1] and _without_version(wanted[0]) == _without_version(stored[0])
    return is_same and wanted_number in (None, str(number))


def _version_in(metadata: Json | None) -> str | None:
    text: str = (metadata or {}).get("properties", {}).get(VERSION_PROPERTY, "")
    return text if text.removeprefix("-").isdecimal() else None


def _without_version(metadata: Json | None) -> Json:
    members = metadata or {}
    properties = {name: value for name, value in members.get("properties", {}).items() if name != VERSION_PROPERTY}
    return _without_empty(**members | {"properties": properties})


def reserved_fields(metadata: Json) -> set[str]:
    """Returns the field names that the property `confluent:reserved` lists."""
    return {name.strip() for name in metadata.get("properties", {}).get(_RESERVED_PROPERTY, "").split(",")} - {""}


def rule_types(rule_set: Json) -> set[str]:
    return {rule.get("type", "") for kind in _RULE_LISTS for rule in rule_set.get(kind, ())}


def hashed_texts(contract: Contract, marker: str) -> Iterator[str]:
    """Yields the texts that count for a schema's GUID, in order. `marker` precedes the metadata and the rules."""
    for part, texts in zip(contract, (_metadata_texts, _rule_texts), strict=True):
        if part is not None:
            yield marker
            yield from texts(part)


def _metadata_texts(metadata: Json) -> Iterator[str]:
    for path, tags in metadata.get("tags", {}).items():
        yield from (path, *tags)
    for pair in metadata.get("properties", {}).items():
        yield from pair
    yield from metadata.get("sensitive", ())


def _rule_texts(rule_set: Json) -> Iterator[str]:
    for rule in (rule for kind in _RULE_LISTS for rule in rule_set.get(kind, ())):
        for name in _RULE_MEMBERS:
            member = rule.get(name, "")
            yield from (text for pair in member.items() for text in pair) if name == "params" and member else member
        yield "\x01" if rule["disabled"] else ""
    yield rule_set.get("enableAt", "")


def _rule(value: Any) -> Json:
    given, rule = _object(value, "a rule"), dict[str, Any]()
    for name in _RULE_MEMBERS:
        if name == "tags":
            rule[name] = _text_set(given.get(name), "a rule's tags")
        elif name == "params":
            rule[name] = _text_map(given.get(name), "a rule's params")
        else:
            rule[name] = _text(given.get(name) or "", f"a rule's {name}")
    for name, choices in _RULE_CHOICES.items():
        rule[name] = rule[name] or choices[0]
        if rule[name] not in choices:
            raise _malformed(f"a rule's {name}", f"one of {', '.join(choices)}")
    return {**_without_empty(**rule), "disabled": given.get("disabled") is True}


def _without_empty(**members: Any) -> Json:
    return {name: value for name, value in members.items() if value}


def _malformed(name: str, expected: str) -> RegistryError:
    return RegistryError(Code.BAD_REQUEST, f"Invalid request: {name} must be {expected}")


def _object(value: Any, name: str) -> Json:
    if value is not None and not isinstance(value, dict):
        raise _malformed(name, "an object")
    return value or {}


def _array(value: Any, name: str) -> list[Any]:
    if value is not None and not isinstance(value, list):
        raise _malformed(name, "an array")
    return value or []


def _text(value: Any, name: str) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if not isinstance(value, (str, int, float)):
        raise _malformed(name, "a string")
    return str(value)


def _text_set(value: Any, name: str) -> list[str]:
    return sorted({_text(item, f"each item of {name}") for item in _array(value, name)})


def _text_map(value: Any, name: str) -> dict[str, str]:
    members = _object(value, name)
    return {key: _text(members[key], f"each value of {name}") for key in sorted(members)}
