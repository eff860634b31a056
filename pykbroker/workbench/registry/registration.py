"""The calls whose body is a schema: register it, look it up, and test its compatibility."""

from collections.abc import Iterable

from pykbroker.events.schemas import SchemaHazard
from pykbroker.workbench.registry import compatibility, contracts, format_rules, settings, subjects
from pykbroker.workbench.registry.call import Call, Decision, version_in
from pykbroker.workbench.registry.candidate import Candidate, Request, read_request
from pykbroker.workbench.registry.content import LATEST, MAX_NUMBER
from pykbroker.workbench.registry.contracts import VERSION_PROPERTY, Json
from pykbroker.workbench.registry.errors import Code, RegistryError, subject_not_found, version_not_found
from pykbroker.workbench.registry.records import Version, context_record, schema_record
from pykbroker.workbench.registry.spellings import Form
from pykbroker.workbench.registry.state import State


def register(call: Call, name: str) -> Decision:
    state, subject = call.state, call.subject(name)
    subjects.check(subject)
    request = read_request(call)
    # Clients register at every start. That must work in every mode, and for a stored schema with a tolerated fault.
    if state.latest(subject) and (existing := _existing(Candidate(call, subject, request, is_new=False))):
        return Decision(_registered(call, existing))
    is_import = _check_mode(state, subject, request)
    candidate = Candidate(call, subject, request, is_new=not is_import)
    number = _version_number(state, subject, request, is_import=is_import)
    content = candidate.content if is_import else candidate.inherited(number)
    is_forced = call.flag("force") and not call.denial
    if not (is_import or is_forced) and (problems := candidate.problems(content, state.newest_first(subject))):
        if call.flag("force"):  # it has the effect of the level NONE, so it needs the permission to set that
            call.check_permitted()
        raise RegistryError(
            Code.INCOMPATIBLE,
            f'Schema being registered is incompatible with an earlier schema for subject "{subject}", details: '
            f"[{', '.join(problems)}]",
        )
    version = _with_id(candidate, Version(subject, number, request.id, content))
    context = version.context
    is_known = context == subjects.DEFAULT_CONTEXT or context in state.contexts
    replaced = state.find(subject, number, deleted=True)
    records = state.retirement([replaced] if replaced and replaced.id != version.id else [])
    records += [*([] if is_known else [context_record(context)]), schema_record(version)]
    for old in candidate.with_text(subject):
        if old.is_deleted and old.id == version.id and old.version < number and not any(state.referrers(old)):
            records += state.tombstones(old.key)
    previous = None if is_import else candidate.previous
    texts = compatibility.hazards(state, candidate.schema, previous)
    hazards = [SchemaHazard(subject, previous.version, number, text) for text in texts] if previous else []
    warnings = [f"Subject {subject!r}: {text}" for text in format_rules.warnings(candidate.schema)]
    return Decision(_registered(call, version), records, hazards, warnings=warnings)


def _registered(call: Call, version: Version) -> Json:
    members = version.content.members() | {"schema": call.schema_text(version)}
    return {"id": version.id, "version": version.version, "guid": version.content.guid(), **members}


def _existing(candidate: Candidate) -> Version | None:
    """Returns the version that makes the registration unnecessary."""
    request, previous = candidate.request, candidate.previous
    number = previous.version if request.version == LATEST and previous else request.version
    mode = settings.mode_for(candidate.state, candidate.subject)
    sent, inherited = candidate.content, candidate.inherited(None)
    wanted = [sent, inherited]
    if mode == settings.READWRITE and request.version <= 0 and candidate.config.keys() & settings.CONTRACTS:
        wanted = [inherited]  # a version that lacks the config's metadata or rules does not do
    elif mode == settings.READWRITE and request.version == LATEST and VERSION_PROPERTY not in inherited.properties:
        wanted = [sent]  # the client requests a version that has its number in the metadata
    matches = candidate.matches(wanted, normalized=candidate.wants_normalized and request.id >= 0)
    return next((v for v in matches if request.id in (-1, v.id) and number in (0, v.version)), None)


def _check_mode(state: State, subject: str, request: Request) -> bool:
    """Returns whether the client chooses the id. Raises RegistryError if the mode does not permit the request."""
    settings.check_writable(state, subject)
    is_import = settings.is_importing(state, subject)
    if request.id >= 0 and not is_import:
        remedy = settings.mode_request(subject)
        message = f"Subject {subject} is not in import mode. Omit the id, or set the mode IMPORT with {remedy}"
        raise RegistryError(Code.NOT_PERMITTED, message)
    if request.id < 0 and is_import:
        remedy = settings.mode_request(settings.mode_origin(state, subject))
        message = f"Subject {subject} is not in read-write mode. Send an id, or set the mode READWRITE with {remedy}"
        raise RegistryError(Code.NOT_PERMITTED, message)
    return is_import


def _version_number(state: State, subject: str, request: Request, *, is_import: bool) -> int:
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


def _with_id(candidate: Candidate, version: Version) -> Version:
    """Gives the version the id and the stored text of an equal schema, or else a new id."""
    state, context, content = candidate.state, candidate.context, version.content
    if version.id >= 0:
        if (holder := next(state.holders(context, version.id), None)) is None:
            return version
        forms = (Form.CANONICAL, Form.NORMALIZED) if candidate.wants_normalized else (Form.CANONICAL,)
        is_same = contracts.filled(holder.content.contract) == contracts.filled(content.contract)
        if not (is_same and any(holder in candidate.with_text(holder.subject, form) for form in forms)):
            message = f"Overwrite new schema with id {version.id} is not permitted: '{holder.subject}' uses that id"
            raise RegistryError(Code.NOT_PERMITTED, message)
        return version._replace(content=holder.content)
    in_subject = (v for v in candidate.with_text(version.subject) if v.content.contract == content.contract)
    if equal := next(in_subject, None) or next(state.with_content(context, content), None):
        return version._replace(id=equal.id, content=equal.content)
    if (new_id := state.max_id(context) + 1) > MAX_NUMBER:
        raise RegistryError(Code.NOT_PERMITTED, "This context has no schema id left. Use another context")
    return version._replace(id=new_id)


def look_up(call: Call, name: str) -> Decision:
    subject, request, deleted = call.subject(name), read_request(call), call.flag("deleted")
    invalid = None
    for own in call.state.in_any_context(subject):
        try:
            candidate = Candidate(call, own, request, is_new=False)
        except RegistryError as error:  # its references may exist in another context
            invalid = error if own == subject else invalid
            continue
        wanted = [candidate.content, candidate.inherited(None)]
        matches = candidate.matches(wanted, deleted=deleted)
        if not matches and candidate.wants_normalized:  # the stored schema may have been registered without `normalize`
            matches = candidate.matches(wanted, deleted=deleted, normalized=True)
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
    request, is_verbose = read_request(call), call.flag("verbose")
    try:
        candidate = Candidate(call, subject, request, is_new=True)
        problems = candidate.problems(candidate.inherited(None), earlier)
    except RegistryError as error:
        if not is_verbose:
            raise
        problems = [error.message]
    return Decision({"is_compatible": not problems} | ({"messages": problems} if is_verbose else {}))
