"""The calls whose body is a schema: register it, look it up, and test its compatibility."""

from collections.abc import Iterable
from typing import Any, NamedTuple

from pykbroker.diagnostics.events.schemas import SchemaHazard
from pykbroker.registry import compatibility, contracts, settings, subjects
from pykbroker.registry.call import Call, Decision, version_in
from pykbroker.registry.content import LATEST, MAX_NUMBER, Content, Reference, is_number, read_references
from pykbroker.registry.contracts import VERSION_PROPERTY, Json
from pykbroker.registry.errors import Code, RegistryError, subject_not_found, version_not_found
from pykbroker.registry.records import Version, context_record, schema_record
from pykbroker.registry.state import State, respelled
from pykbroker.schemas.base import AVRO, MAX_SCHEMA_LENGTH, Schema


class _Request(NamedTuple):
    """`content` has no metadata or rules yet. Without an id, `id` is -1. Without a version, `version` is 0."""

    content: Content
    metadata: Json | None
    rule_set: Json | None
    id: int
    version: int


class _Candidate:
    """The schema of a request, parsed for one subject. `content` is in the form in which it would be stored."""

    def __init__(self, call: Call, subject: str, request: _Request, *, is_new: bool) -> None:
        self.state, self.subject, self.request = call.state, subject, request
        self.context = subjects.context_of(subject)
        self.config = settings.config_for(call.state, subject)
        self.previous = call.state.latest(subject)
        self.is_normalized = call.flag("normalize") or self.config.get("normalize") is True
        content = request.content
        if not content.text.strip():  # such a request changes only the metadata or the rules
            if self.previous is None or (request.metadata is None and request.rule_set is None):
                raise RegistryError(Code.INVALID_SCHEMA, "Empty schema: send its text as the member 'schema'")
            content, is_new = self.previous.content, False
        is_new = is_new and self.config.get("validateNewSchemas") is not False
        content = content._replace(references=tuple(self._pinned(ref, is_new=is_new) for ref in content.references))
        self.schema: Schema = call.state.parser.given(self.context, content, is_new=is_new)
        content = respelled(content, self.schema, normalized=self.is_normalized)
        self.content = content.with_contract(request.metadata, request.rule_set)

    def _pinned(self, reference: Reference, *, is_new: bool) -> Reference:
        target = self.state.find(subjects.within(self.context, reference.subject), reference.version, deleted=True)
        if target is None:
            return reference  # the parser reports it
        if target.is_deleted and is_new:
            message = f"Invalid schema: it refers to version {target.version} of '{target.subject}', which is deleted"
            raise RegistryError(Code.INVALID_SCHEMA, message)
        return reference._replace(version=target.version)

    def inherited(self, number: int | None) -> Content:
        """Returns `content` with the metadata and rules of the previous version and the config, as version `number`."""
        config, request = self.config, self.request
        before = self.previous.content if self.previous else Content(AVRO, "")
        metadata = before.metadata if request.metadata is None else request.metadata
        metadata = contracts.merge_metadata(config.get("defaultMetadata"), metadata, config.get("overrideMetadata"))
        if number is not None and (request.version or VERSION_PROPERTY in metadata.get("properties", ())):
            metadata = contracts.merge_metadata(metadata, {"properties": {VERSION_PROPERTY: str(number)}})
        rules = before.rule_set if request.rule_set is None else request.rule_set
        rules = contracts.merge_rule_sets(config.get("defaultRuleSet"), rules, config.get("overrideRuleSet"))
        return self.content.with_contract(metadata, rules)

    def matches(self, *, deleted: bool = False, normalized: bool = False) -> list[Version]:
        """Returns the subject's versions that have this schema, as it was sent or with what it inherits."""
        forms = [self.content, self.inherited(None)]
        if self.previous is not None and VERSION_PROPERTY in self.previous.content.properties:
            forms.append(_as_version(forms[-1], self.previous.version))
        versions = (v for form in forms for v in self.state.equivalents(self.subject, form, normalized=normalized))
        return sorted((v for v in versions if deleted or not v.is_deleted), key=lambda version: version.is_deleted)

    def problems(self, content: Content, earlier: Iterable[Version]) -> list[str]:
        return compatibility.problems(self.state, self.config, content, self.schema, earlier)


def _as_version(content: Content, number: int) -> Content:
    if VERSION_PROPERTY not in (metadata := content.metadata).get("properties", ()):
        metadata = contracts.merge_metadata(metadata, {"properties": {VERSION_PROPERTY: str(number)}})
    return content.with_contract(metadata, content.rule_set)


def _read_request(call: Call) -> _Request:
    body = call.json()
    text, schema_type = body.get("schema"), body.get("schemaType")
    if not isinstance(text, str | None) or not isinstance(schema_type, str | None):
        message = "Invalid request: schema and schemaType must be strings. Encode a JSON schema as a string first"
        raise RegistryError(Code.BAD_REQUEST, message)
    if len(text or "") > MAX_SCHEMA_LENGTH:
        raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The schema has more than {MAX_SCHEMA_LENGTH:,} characters")
    content = Content(schema_type or AVRO, text or "", read_references(body.get("references")))
    metadata, rule_set = contracts.read_metadata(body.get("metadata")), contracts.read_rule_set(body.get("ruleSet"))
    contracts.check_rule_names(rule_set or {})
    return _Request(content, metadata, rule_set, _number(body, "id", -1), _number(body, "version", 0))


def _number(body: Json, name: str, default: int) -> int:
    value: Any = default if body.get(name) is None else body[name]
    if not is_number(value, -1):
        raise RegistryError(Code.BAD_REQUEST, f"Invalid request: {name} must be a whole number up to 2^31-1")
    return int(value)


def register(call: Call, name: str) -> Decision:
    state, subject = call.state, call.subject(name)
    subjects.check(subject)
    request = _read_request(call)
    # Clients register at every start. That must work in every mode, and for a stored schema with a tolerated fault.
    if state.latest(subject) and (existing := _existing(_Candidate(call, subject, request, is_new=False))):
        return Decision(_registered(call, existing))
    is_import = _check_mode(state, subject, request)
    candidate = _Candidate(call, subject, request, is_new=not is_import)
    number = _version_number(state, subject, request, is_import=is_import)
    content = candidate.content if is_import else candidate.inherited(number)
    if not is_import and (problems := candidate.problems(content, state.newest_first(subject))):
        raise RegistryError(
            Code.INCOMPATIBLE,
            f'Schema being registered is incompatible with an earlier schema for subject "{subject}", details: '
            f"[{', '.join(problems)}]",
        )
    version = _with_id(candidate, Version(subject, number, request.id, content))
    context = version.context
    is_known = context == subjects.DEFAULT_CONTEXT or context in state.contexts
    records = [*([] if is_known else [context_record(context)]), schema_record(version)]
    for old in state.equivalents(subject, content):
        if old.is_deleted and old.id == version.id and old.version < number and not any(state.referrers(old)):
            records += state.tombstones(old.key)
    previous = None if is_import else candidate.previous
    texts = compatibility.hazards(state, candidate.schema, previous)
    hazards = [SchemaHazard(subject, previous.version, number, text) for text in texts] if previous else []
    return Decision(_registered(call, version), records, hazards)


def _registered(call: Call, version: Version) -> Json:
    members = version.content.members() | {"schema": call.schema_text(version)}
    return {"id": version.id, "version": version.version, "guid": version.content.guid(), **members}


def _existing(candidate: _Candidate) -> Version | None:
    """Returns the version that makes the registration unnecessary."""
    request, previous = candidate.request, candidate.previous
    number = previous.version if request.version == LATEST and previous else request.version
    fitting = (v for v in candidate.matches() if request.id in (-1, v.id) and number in (0, v.version))
    return next(fitting, None)


def _check_mode(state: State, subject: str, request: _Request) -> bool:
    """Returns whether the client chooses the id. Raises RegistryError if the mode does not permit the request."""
    settings.check_writable(state, subject)
    is_import = settings.mode_for(state, subject) in (settings.IMPORT, settings.FORWARD)
    if request.id >= 0 and not is_import:
        message = f"Subject {subject} is not in import mode. Omit the id, or set the mode IMPORT with PUT /mode"
        raise RegistryError(Code.NOT_PERMITTED, message)
    if request.id < 0 and is_import:
        message = f"Subject {subject} is not in read-write mode. Send an id, or set the mode READWRITE with PUT /mode"
        raise RegistryError(Code.NOT_PERMITTED, message)
    return is_import


def _version_number(state: State, subject: str, request: _Request, *, is_import: bool) -> int:
    last = state.latest(subject, deleted=True)
    following = last.version + 1 if last else 1
    if request.version > 0 and is_import:
        if (taken := state.find(subject, request.version)) and taken.id != request.id:
            message = f"Version {taken.version} of subject {subject} already has the id {taken.id}. Delete it first"
            raise RegistryError(Code.NOT_PERMITTED, message)
        return request.version
    if request.version > 0 and request.version != following:
        message = f"Version is not one more than previous version: the next version of {subject} is {following}"
        raise RegistryError(Code.INVALID_SCHEMA, message)
    if following > MAX_NUMBER:
        raise RegistryError(Code.NOT_PERMITTED, f"Subject {subject} has no version number left. Use another subject")
    return following


def _with_id(candidate: _Candidate, version: Version) -> Version:
    """Gives the version the id and the stored text of an equal schema, or else a new id."""
    state, context, content = candidate.state, candidate.context, version.content
    if version.id >= 0:
        if (holder := next(state.holders(context, version.id), None)) is None:
            return version
        if holder not in state.equivalents(holder.subject, content):
            message = f"Overwrite new schema with id {version.id} is not permitted: '{holder.subject}' uses that id"
            raise RegistryError(Code.NOT_PERMITTED, message)
        return version._replace(content=holder.content)
    in_subject = state.equivalents(version.subject, content)
    if equal := in_subject[0] if in_subject else next(state.with_content(context, content), None):
        return version._replace(id=equal.id, content=equal.content)
    if (new_id := state.max_ids.get(context, 0) + 1) > MAX_NUMBER:
        raise RegistryError(Code.NOT_PERMITTED, "This context has no schema id left. Use another context")
    return version._replace(id=new_id)


def look_up(call: Call, name: str) -> Decision:
    subject, request, deleted = call.subject(name), _read_request(call), call.flag("deleted")
    invalid = None
    for own in call.state.in_any_context(subject):
        try:
            candidate = _Candidate(call, own, request, is_new=False)
        except RegistryError as error:  # its references may exist in another context
            invalid = error if own == subject else invalid
            continue
        matches = candidate.matches(deleted=deleted)
        if not matches and candidate.is_normalized:  # the stored schema may have been registered without `normalize`
            matches = candidate.matches(deleted=deleted, normalized=True)
        if matches:
            return Decision(call.describe(matches[0]))
    if invalid is not None:
        raise invalid
    if call.state.latest(subject, deleted=deleted) is None:
        raise subject_not_found(subject)
    raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found")


def check_compatibility(call: Call, name: str, version: str | None = None) -> Decision:
    """Compares with one version, or without `version` with those that a registration would compare with."""
    state, subject = call.state, call.subject(name)
    earlier: Iterable[Version] = state.newest_first(subject)
    if version is not None:
        chosen = state.find(subject, number := version_in(version))
        if chosen is None and number != LATEST:
            raise version_not_found(number)
        earlier = [chosen] if chosen else []
    request, is_verbose = _read_request(call), call.flag("verbose")
    try:
        candidate = _Candidate(call, subject, request, is_new=True)
        problems = candidate.problems(candidate.inherited(None), earlier)
    except RegistryError as error:
        if not is_verbose:
            raise
        problems = [error.message]
    return Decision({"is_compatible": not problems} | ({"messages": problems} if is_verbose else {}))
