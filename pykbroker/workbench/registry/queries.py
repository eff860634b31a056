"""The calls that only read schemas and subjects.

Lists take `offset` and `limit`. Without `subjectPrefix`, /subjects lists all contexts and /schemas only the default
one. The prefix `:*:` means all contexts. A filter by association finds nothing, except with `lifecycle=NONE`.
`format=resolved` puts referenced Avro types into the text, `format=serialized` returns a Protobuf descriptor, and
`referenceFormat=qualified` adds the context to references.
"""

from collections.abc import Iterator

from pykbroker import __version__
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.call import Call, Decision, RawSchema, version_in
from pykbroker.workbench.registry.content import number_in
from pykbroker.workbench.registry.contracts import rule_types
from pykbroker.workbench.registry.errors import Code, RegistryError, subject_not_found
from pykbroker.workbench.registry.records import Version
from pykbroker.workbench.schemas.formats import TYPES


def root(_: Call) -> Decision:
    return Decision({})


def types(_: Call) -> Decision:
    return Decision(sorted(TYPES, key=lambda name: name == "AVRO"))  # Confluent's order: JSON, PROTOBUF, AVRO


def associations(_: Call, *__: str) -> Decision:
    """Returns no associations, so that serializers derive the subject from the topic's name."""
    return Decision([])


def server_id(call: Call) -> Decision:
    clusters = {"kafka-cluster": call.cluster_id, "schema-registry-cluster": "schema-registry"}
    return Decision({"scope": {"path": [], "clusters": clusters}, "id": ""})


def server_version(_: Call) -> Decision:
    return Decision({"version": __version__, "commitId": "pykbroker"})


def server_deployment(_: Call) -> Decision:
    return Decision({"attributes": []})


def contexts(call: Call) -> Decision:
    names = sorted({subjects.DEFAULT_CONTEXT, *call.state.contexts})
    return Decision(call.page(name for name in names if name.startswith(call.text("contextPrefix"))))


def _matching_subjects(call: Call, default_prefix: str) -> Iterator[str]:
    """Applies `subjectPrefix`. A prefix without a context, even an empty one, means the context of the path."""
    prefix = call.text("subjectPrefix") if "subjectPrefix" in call.query or call.context else default_prefix
    prefix = prefix if prefix.startswith(subjects.ALL_CONTEXTS) else call.subject(prefix)
    return (name for name in call.state.subject_names() if subjects.has_prefix(name, prefix))


def _is_listed(call: Call, *, is_deleted: bool) -> bool:
    return is_deleted if call.flag("deletedOnly") else not is_deleted or call.flag("deleted")


def list_subjects(call: Call) -> Decision:
    names, latest = _matching_subjects(call, subjects.ALL_CONTEXTS), call.state.latest
    return Decision(call.page(name for name in names if _is_listed(call, is_deleted=latest(name) is None)))


def list_versions(call: Call, name: str) -> Decision:
    subject = call.subject(name)
    if not (versions := call.state.versions(subject, deleted=call.flag("deleted") or call.flag("deletedOnly"))):
        raise subject_not_found(subject)
    if call.flag("deletedAsNegative"):
        versions = call.state.versions(subject, deleted=True)
        return Decision(call.page(-v.version if v.is_deleted else v.version for v in versions))
    return Decision(call.page(v.version for v in versions if _is_listed(call, is_deleted=v.is_deleted)))


def list_schemas(call: Call) -> Decision:
    by_association = any(name in call.query for name in ("resourceType", "associationType", "lifecycle"))
    if by_association and "NONE" not in call.query.get("lifecycle", ()):
        return Decision([])  # no subject has an association
    start, rule_type = -1 if call.flag("latestOnly") else 0, call.text("ruleType")
    lists = (call.state.versions(name, deleted=call.flag("deleted"))[start:] for name in _matching_subjects(call, ""))
    listed = (v for versions in lists for v in versions if not rule_type or rule_type in rule_types(v.content.rule_set))
    return Decision([call.describe(version) for version in call.page(listed)])


def _version(call: Call, name: str, version: str) -> Version:
    return call.state.version_at(call.subject(name), version_in(version), deleted=call.flag("deleted"))


def get_version(call: Call, name: str, version: str) -> Decision:
    return Decision(call.describe(_version(call, name, version)))


def get_version_text(call: Call, name: str, version: str) -> Decision:
    return Decision(RawSchema(call.schema_text(_version(call, name, version))))


def referenced_by(call: Call, name: str, version: str) -> Decision:
    target = call.state.version_at(call.subject(name), version_in(version), deleted=True)
    referrers = (v for v in call.state.referrers(target) if not v.is_deleted or call.flag("deleted"))
    return Decision(call.page(sorted({v.id for v in referrers})))


def latest_with_metadata(call: Call, name: str) -> Decision:
    subject, deleted = call.subject(name), call.flag("deleted")
    wanted = dict(zip(call.query.get("key", ()), call.query.get("value", ()), strict=False))
    for version in call.state.newest_first(subject, deleted=deleted):
        if version.content.metadata_json and wanted.items() <= version.content.properties.items():
            return Decision(call.describe(version))
    if call.state.latest(subject, deleted=deleted) is None:
        raise subject_not_found(subject)
    raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found")


def _with_id(call: Call, text: str) -> Version:
    if (schema_id := number_in(text)) is None:
        raise RegistryError(Code.NOT_FOUND, f"The schema id {text[:100]!r} is not a number")
    subject = call.subject(call.text("subject"))
    if not subject and (call.context or call.text("subject")):
        subject = f":{subjects.DEFAULT_CONTEXT}:"  # the request names the default context, so no other is searched
    return call.state.version_with_id(schema_id, subject)


def get_by_id(call: Call, schema_id: str) -> Decision:
    version = _with_id(call, schema_id)
    max_id = {"maxId": call.state.max_id(version.context)} if call.flag("fetchMaxId") else {}
    return Decision(call.describe(version) | max_id)


def get_text_by_id(call: Call, schema_id: str) -> Decision:
    return Decision(RawSchema(call.schema_text(_with_id(call, schema_id))))


def get_by_guid(call: Call, guid: str) -> Decision:
    return Decision(call.describe(call.state.version_with_guid(guid)))


def ids_of_guid(call: Call, guid: str) -> Decision:
    ids = sorted({(version.context, version.id) for version in call.state.with_guid(guid)})
    return Decision([{"context": context, "id": schema_id} for context, schema_id in ids])


def _places(call: Call, schema_id: str) -> list[tuple[str, int]]:
    version = _with_id(call, schema_id)
    holders = call.state.holders(version.context, version.id)
    return sorted((v.subject, v.version) for v in holders if not v.is_deleted or call.flag("deleted"))


def versions_of_id(call: Call, schema_id: str) -> Decision:
    return Decision(call.page({"subject": name, "version": number} for name, number in _places(call, schema_id)))


def subjects_of_id(call: Call, schema_id: str) -> Decision:
    return Decision(call.page(dict.fromkeys(name for name, _ in _places(call, schema_id))))
