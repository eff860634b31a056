"""The schema in the body of a request: reads it, parses it, and finds the versions that already have it.

An Avro schema is also found by its whole text without references, as Java's generated classes send it, and with its
properties in any order. A look-up matches even if only one side has `confluent:version` in its metadata. A stored
schema that `validateNewSchemas` would reject can still be read, looked up and registered again.
"""

from collections.abc import Iterable
from typing import NamedTuple

from pykbroker.workbench.registry import compatibility, contracts, format_rules, settings, subjects
from pykbroker.workbench.registry.call import Call
from pykbroker.workbench.registry.content import Content, Reference, as_number, is_number, read_references
from pykbroker.workbench.registry.contracts import VERSION_PROPERTY, Json
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.records import Version
from pykbroker.workbench.registry.spellings import Form, spelled
from pykbroker.workbench.schemas.base import AVRO, MAX_SCHEMA_LENGTH, Schema, SchemaError


class Request(NamedTuple):
    """`content` has no metadata or rules yet. Without an id, `id` is -1. Without a version, `version` is 0."""

    content: Content
    metadata: Json | None
    rule_set: Json | None
    id: int
    version: int


def read_request(call: Call) -> Request:
    body = call.json()
    text, schema_type = body.get("schema"), body.get("schemaType")
    if not isinstance(text, str | None) or not isinstance(schema_type, str | None):
        message = "Invalid request: schema and schemaType must be strings. Encode a JSON schema as a string first"
        raise RegistryError(Code.BAD_REQUEST, message)
    if len(text or "") > MAX_SCHEMA_LENGTH:
        message = f"The schema has more than {MAX_SCHEMA_LENGTH:,} characters. Move some of its types into references"
        raise RegistryError(Code.SCHEMA_TOO_LARGE, message)
    content = Content(schema_type or AVRO, text or "", read_references(body.get("references")))
    metadata, rule_set = contracts.read_metadata(body.get("metadata")), contracts.read_rule_set(body.get("ruleSet"))
    contracts.check_rule_names(rule_set or {})
    return Request(content, metadata, rule_set, _number(body, "id", -1), _number(body, "version", 0))


def _number(body: Json, name: str, default: int) -> int:
    value = default if body.get(name) is None else as_number(body[name])
    if not is_number(value, -1):
        raise RegistryError(Code.BAD_REQUEST, f"Invalid request: {name} must be a whole number up to 2^31-1")
    return int(value)


class Candidate:
    """The schema of a request, parsed for one subject. `content` is in the form in which it would be stored.

    Raises RegistryError. `is_new`: the schema is to become a new version, so it is validated.
    """

    def __init__(self, call: Call, subject: str, request: Request, *, is_new: bool) -> None:
        self.state, self.subject, self.request = call.state, subject, request
        self.context = subjects.context_of(subject)
        self.config = settings.config_for(call.state, subject)
        self.previous = call.state.latest(subject)
        self.wants_normalized = call.flag("normalize") or self.config.get("normalize") is True
        # An import keeps the text, because the GUID must stay that of the other registry.
        is_normalized = self.wants_normalized and not settings.is_importing(call.state, subject)
        content = request.content
        if not content.text.strip():  # such a request changes only the metadata or the rules
            if self.previous is None or (request.metadata is None and request.rule_set is None):
                raise RegistryError(Code.INVALID_SCHEMA, "Empty schema: send its text as the member 'schema'")
            content, is_new = self.previous.content, False
        is_validated = is_new and self.config.get("validateNewSchemas") is not False
        references = tuple(self._pinned(reference, is_new=is_validated) for reference in content.references)
        content = content._replace(references=references)
        self.schema: Schema = call.state.parser.given(self.context, content, is_new=is_validated)
        try:
            if is_new:
                format_rules.check(self.schema, self.config)
        except SchemaError as error:
            raise RegistryError(Code.INVALID_SCHEMA, f"Invalid schema: {error}") from None
        stored = spelled(content, self.schema, Form.NORMALIZED if is_normalized else Form.CANONICAL) or content
        self.content = stored.with_contract(request.metadata, request.rule_set)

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
        old_metadata, old_rules = self.previous.content.contract if self.previous else (None, None)
        metadata = old_metadata if request.metadata is None else request.metadata
        metadata = contracts.merge_metadata(config.get("defaultMetadata"), metadata, config.get("overrideMetadata"))
        if number is not None and (request.version or VERSION_PROPERTY in (metadata or {}).get("properties", ())):
            metadata = contracts.merge_metadata(metadata, {"properties": {VERSION_PROPERTY: str(number)}})
        rules = old_rules if request.rule_set is None else request.rule_set
        rules = contracts.merge_rule_sets(config.get("defaultRuleSet"), rules, config.get("overrideRuleSet"))
        return self.content.with_contract(metadata, rules)

    def with_text(self, subject: str, form: Form = Form.CANONICAL) -> list[Version]:
        """Returns the versions of `subject` that have this schema in `form`, with any metadata, the newest first."""
        bare = self.content.with_contract(None, None)
        spelling = bare if form is Form.CANONICAL else spelled(bare, self.schema, form)
        return [] if spelling is None else self.state.with_spelling(subject, spelling, form)

    def matches(self, wanted: list[Content], *, deleted: bool = False, normalized: bool = False) -> list[Version]:
        """Returns the subject's versions that have this schema and the metadata and rules of one of `wanted`.

        The best match comes first. With `normalized`, a version also matches if its normalized text is the same.
        """
        exact = dict.fromkeys(self.with_text(self.subject))
        own = self.content.references
        similar = [v for v in self.with_text(self.subject, Form.WHOLE) if own in ((), v.content.references)]
        similar += self.with_text(self.subject, Form.NORMALIZED) if normalized else []
        ranked = [
            ((version.is_deleted, rank, -version.version), version)
            for version in {*exact, *similar}
            if (deleted or not version.is_deleted) and (rank := _rank(version, wanted, is_exact=version in exact))
        ]
        return [version for _, version in sorted(ranked)]

    def problems(self, content: Content, earlier: Iterable[Version]) -> list[str]:
        return compatibility.problems(self.state, self.config, content, self.schema, earlier)


def _rank(version: Version, wanted: list[Content], *, is_exact: bool) -> tuple[int, int] | None:
    """Returns how well the version's metadata and rules fit, lower being better, or None if they do not fit."""
    stored = version.content.contract
    for position, content in enumerate(wanted):
        if contracts.is_match(content.contract, stored, version.version):
            return position, 0 if is_exact and content.contract == stored else 1
    # pykbroker 0.3 stored empty metadata and rules as none, so a client that sends them must find those versions.
    filled = contracts.filled(stored)
    if any(contracts.is_match(contracts.filled(content.contract), filled, version.version) for content in wanted):
        return len(wanted), 0 if is_exact else 1
    return None
