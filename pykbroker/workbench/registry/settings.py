"""The calls /config and /mode. A setting belongs to a scope: a subject, a context, or None for the default context.

These configs have an effect, besides the compatibility level and policy:

compatibilityGroup  compares only the versions whose metadata has the same value for this property
normalize           normalizes every schema, except in the mode IMPORT
validateNewSchemas  if false, accepts faults such as a wrong default; if true, also rejects an invalid Avro namespace
validateFields      rejects reserved names and missing imports; see format_rules

The configs in CONTRACTS are merged into each new version.
"""

from typing import Any, Final
from urllib.parse import quote

from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.call import Call, Decision
from pykbroker.workbench.registry.contracts import Json, check_rule_names, read_metadata, read_rule_set
from pykbroker.workbench.registry.errors import Code, RegistryError, subject_not_found
from pykbroker.workbench.registry.records import CLEAR_SUBJECT, CONFIG, MODE, Key, RegistryRecord, subject_record
from pykbroker.workbench.registry.state import State

LEVEL: Final = "compatibilityLevel"
LEVELS: Final = ("NONE", *(f"{way}{reach}" for way in ("BACKWARD", "FORWARD", "FULL") for reach in ("", "_TRANSITIVE")))
READWRITE, READONLY, READONLY_OVERRIDE = "READWRITE", "READONLY", "READONLY_OVERRIDE"
IMPORT, FORWARD = "IMPORT", "FORWARD"
_MODES: Final = (READWRITE, READONLY, READONLY_OVERRIDE, IMPORT, FORWARD)
_ALL_CONTEXTS: Final = subjects.join(subjects.GLOBAL_CONTEXT, "")
_SWITCHES: Final = ("normalize", "validateFields", "validateNewSchemas", "validateRules")
CONTRACTS: Final = ("defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet")
MEMBERS: Final = (*_SWITCHES, LEVEL, "compatibilityPolicy", "compatibilityGroup", *CONTRACTS)


def _scopes(scope: str | None) -> tuple[str | None, ...]:
    """Returns the scopes whose settings apply, from the widest to the narrowest."""
    return _ALL_CONTEXTS, subjects.join(subjects.context_of(scope or ""), "") or None, scope


def config_for(state: State, scope: str | None) -> Json:
    stored = {name: value for own in _scopes(scope) for name, value in state.configs.get(own, {}).items()}
    return {LEVEL: state.default_level} | stored


def mode_for(state: State, scope: str | None) -> str:
    modes = [state.modes[own] for own in _scopes(scope) if own in state.modes]
    return READONLY_OVERRIDE if READONLY_OVERRIDE in modes else modes[-1] if modes else READWRITE


def is_importing(state: State, scope: str | None) -> bool:
    """Returns whether clients choose the ids and versions."""
    return mode_for(state, scope) in (IMPORT, FORWARD)


def mode_request(scope: str | None) -> str:
    """Returns the request that sets the mode of `scope`, for a message."""
    return f"PUT /mode/{quote(scope, safe=':')}" if scope else "PUT /mode"


def mode_origin(state: State, scope: str | None) -> str | None:
    """Returns the scope whose mode applies to `scope`."""
    mode = mode_for(state, scope)
    return next((own for own in reversed(_scopes(scope)) if state.modes.get(own) == mode), None)


def check_writable(state: State, scope: str | None) -> None:
    if mode_for(state, scope) in (READONLY, READONLY_OVERRIDE):
        what = "The registry" if scope is None else f"Subject {scope}"
        request = mode_request(mode_origin(state, scope))
        raise RegistryError(Code.NOT_PERMITTED, f"{what} is in read-only mode. Set the mode READWRITE with {request}")


def removal(state: State, subject: str) -> list[RegistryRecord]:
    """Returns the records that remove the subject's own mode and config."""
    kinds = [kind for kind, settings in ((MODE, state.modes), (CONFIG, state.configs)) if subject in settings]
    return [record for kind in kinds for record in state.tombstones(Key(kind, subject))]


def _scope(call: Call, name: str) -> str | None:
    return call.subject(name) or None


def get_config(call: Call, name: str = "") -> Decision:
    scope = _scope(call, name)
    config = config_for(call.state, scope)
    if scope in (None, _ALL_CONTEXTS) or call.flag("defaultToGlobal"):
        return Decision(config)
    if scope not in call.state.configs:
        raise RegistryError(Code.NO_CONFIG, f"Subject '{scope}' does not have subject-level compatibility configured")
    return Decision({LEVEL: config[LEVEL]} | call.state.configs[scope])


def put_config(call: Call, name: str = "") -> Decision:
    """Changes the members that the body has. A null removes the member. Returns the scope's own config."""
    scope, body = _scope(call, name), call.json()
    subjects.check(scope or "", for_settings=True)
    if body.get("alias"):
        raise RegistryError(Code.NOT_PERMITTED, "This registry does not support aliases. Use the subject's own name")
    if "compatibility" in body and (body["compatibility"] is not None or LEVEL not in body):
        body[LEVEL] = body["compatibility"]
    changes = {member: _config_value(member, body[member]) for member in MEMBERS if member in body}
    check_writable(call.state, scope)
    changed = call.state.configs.get(scope, {}) | changes
    config = {member: changed[member] for member in (*MEMBERS, *changed) if changed.get(member) is not None}
    response = {"compatibility" if member == LEVEL else member: value for member, value in config.items()}
    return Decision(response, [subject_record(CONFIG, scope, config)])


def _config_value(member: str, value: Any) -> Any:
    if value is None:
        return None
    if member == LEVEL:
        return _choice(value, LEVELS, Code.INVALID_LEVEL, "compatibility level")
    if member == "compatibilityPolicy":
        return _choice(value, ("STRICT", "LENIENT"), Code.INVALID_LEVEL, "compatibility policy")
    if member.endswith("Metadata"):
        return read_metadata(value)
    if member.endswith("RuleSet"):
        check_rule_names(rule_set := read_rule_set(value) or {})
        return rule_set
    if member in _SWITCHES:
        return _choice(str(value), ("TRUE", "FALSE"), Code.BAD_REQUEST, f"value of {member}") == "TRUE"
    if not isinstance(value, str):
        raise RegistryError(Code.BAD_REQUEST, f"Invalid request: {member} must be a string")
    return value


def _choice(value: Any, choices: tuple[str, ...], code: Code, what: str) -> str:
    if not isinstance(value, str) or value.upper() not in choices:
        raise RegistryError(code, f"Invalid {what}. Valid values are {', '.join(choices)}")
    return value.upper()


def delete_config(call: Call, name: str = "") -> Decision:
    scope, state = _scope(call, name), call.state
    if scope is not None and scope not in state.configs:
        raise subject_not_found(scope)
    check_writable(state, scope)
    old = {LEVEL: config_for(state, scope)[LEVEL]} | state.configs.get(scope, {})
    return Decision(old, state.tombstones(Key(CONFIG, scope)) if scope in state.configs else ())


def get_mode(call: Call, name: str = "") -> Decision:
    """With `fetchMaxId`, which only this registry knows here, also returns the ids that an import must not reuse."""
    scope, state = _scope(call, name), call.state
    if scope in (None, _ALL_CONTEXTS) or call.flag("defaultToGlobal"):
        context = subjects.context_of(scope or "")
        ids = {"maxId": state.max_id(context), "maxDeletedId": state.max_deleted_id(context)}
        return Decision({"mode": mode_for(state, scope), **(ids if call.flag("fetchMaxId") else {})}, is_mode=True)
    if scope not in call.state.modes:
        raise RegistryError(Code.NO_MODE, f"Subject '{scope}' does not have subject-level mode configured")
    return Decision({"mode": call.state.modes[scope]}, is_mode=True)


def put_mode(call: Call, name: str = "") -> Decision:
    scope, state = _scope(call, name), call.state
    subjects.check(scope or "", for_settings=True)
    if (given := call.json().get("mode", "")) is None:
        return Decision({}, state.tombstones(Key(MODE, scope)) if scope in state.modes else ())
    mode = _choice(given, _MODES, Code.INVALID_MODE, "mode")
    if mode == FORWARD and subjects.split(scope or "")[1]:
        raise RegistryError(Code.INVALID_MODE, "The mode FORWARD cannot be set for a single subject")
    records = []
    if mode == IMPORT and mode_for(state, scope) != IMPORT and not call.flag("force"):
        versions = state.versions_in_scope(scope)
        if not all(version.is_deleted for version in versions):
            message = "Cannot import since found existing subjects. Delete them first, or add ?force=true"
            raise RegistryError(Code.NOT_PERMITTED, message)
        for referrer in (referrer for version in versions for referrer in state.referrers(version)):
            if not subjects.is_in_scope(referrer.subject, scope):
                message = f"Cannot import: subject '{referrer.subject}' refers to a deleted version. Delete it first"
                raise RegistryError(Code.REFERENCED, message)
        records = state.retirement(versions)
        records += [record for version in reversed(versions) for record in state.tombstones(version.key)]
        records.append(subject_record(CLEAR_SUBJECT, scope, {}))
    return Decision({"mode": mode}, [*records, subject_record(MODE, scope, {"mode": mode})])


def delete_mode(call: Call, name: str = "") -> Decision:
    scope, state = _scope(call, name), call.state
    scopes = [scope] if scope in state.modes else []
    if call.flag("recursive"):
        scopes += [own for own in state.modes if own not in (scope, None) and subjects.is_in_scope(own or "", scope)]
    elif not scopes and scope is not None:
        raise subject_not_found(scope)
    old = state.modes.get(scope, mode_for(state, None) if scope is None else None)
    records = [record for own in scopes for record in state.tombstones(Key(MODE, own))]
    return Decision({} if old is None else {"mode": old}, records)
