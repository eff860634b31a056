"""The calls that only read schemas and subjects."""

from collections.abc import Iterator

from pykbroker import __version__
from pykbroker.registry import subjects
from pykbroker.registry.call import Call, Decision, RawSchema, number_in, version_in
from pykbroker.registry.errors import Code, RegistryError, subject_not_found
from pykbroker.registry.records import Version
from pykbroker.schemas.formats import TYPES


def root(_: Call) -> Decision:
    return Decision({})


def types(_: Call) -> Decision:
    return Decision(list(TYPES))


def associations(_: Call, *__: str) -> Decision:
    """Returns no associations, so that serializers derive the subject from the topic's name."""
    return Decision([])


def server_id(call: Call) -> Decision:
    clusters = {"kafka-cluster": call.cluster_id, "schema-registry-cluster": "schema-registry"}
    return Decision({"scope": {"path": [], "clusters": clusters}, "id": ""})


def server_version(_: Call) -> Decision:
    return Decision({"version": __version__, "commitId": "pykbroker"})


def contexts(call: Call) -> Decision:
    return Decision(call.page(sorted({subjects.DEFAULT_CONTEXT, *call.state.contexts})))


def _matching_subjects(call: Call) -> Iterator[str]:
    prefix = call.text("subjectPrefix")
    if call.context != subjects.DEFAULT_CONTEXT:
        prefix = call.subject(prefix.removeprefix(subjects.ALL_CONTEXTS))
    return (name for name in call.state.subject_names() if subjects.has_prefix(name, prefix or subjects.ALL_CONTEXTS))


def _is_listed(call: Call, *, is_deleted: bool) -> bool:
    return is_deleted if call.flag("deletedOnly") else not is_deleted or call.flag("deleted")


def list_subjects(call: Call) -> Decision:
    names, latest = _matching_subjects(call), call.state.latest
    return Decision(call.page(name for name in names if _is_listed(call, is_deleted=latest(name) is None)))


def list_versions(call: Call, name: str) -> Decision:
    subject = call.subject(name)
    if not (versions := call.state.versions(subject, deleted=call.flag("deleted") or call.flag("deletedOnly"))):
        raise subject_not_found(subject)
    return Decision(call.page(v.version for v in versions if _is_listed(call, is_deleted=v.is_deleted)))


def list_schemas(call: Call) -> Decision:
    end = -1 if call.flag("latestOnly") else 0
    lists = (call.state.versions(name, deleted=call.flag("deleted"))[end:] for name in _matching_subjects(call))
    return Decision([call.describe(version) for version in call.page(v for versions in lists for v in versions)])


def _version(call: Call, name: str, version: str) -> Version:
    return call.state.version_at(call.subject(name), version_in(version), deleted=call.flag("deleted"))


def get_version(call: Call, name: str, version: str) -> Decision:
    return Decision(call.describe(_version(call, name, version)))


def get_version_text(call: Call, name: str, version: str) -> Decision:
    return Decision(RawSchema(call.schema_text(_version(call, name, version))))


def referenced_by(call: Call, name: str, version: str) -> Decision:
    target = call.state.version_at(call.subject(name), version_in(version), deleted=True)
    return Decision(call.page(sorted({v.id for v in call.state.referrers(target) if not v.is_deleted})))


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
    return call.state.version_with_id(schema_id, call.subject(call.text("subject")))


def get_by_id(call: Call, schema_id: str) -> Decision:
    version = _with_id(call, schema_id)
    max_id = {"maxId": call.state.max_ids[version.context]} if call.flag("fetchMaxId") else {}
    return Decision(call.describe(version) | max_id)


def get_text_by_id(call: Call, schema_id: str) -> Decision:
    return Decision(RawSchema(call.schema_text(_with_id(call, schema_id))))


def get_by_guid(call: Call, guid: str) -> Decision:
    return Decision(call.describe(call.state.version_with_guid(guid)))


def _places(call: Call, schema_id: str) -> list[tuple[str, int]]:
    version = _with_id(call, schema_id)
    holders = call.state.holders(version.context, version.id)
    return sorted((v.subject, v.version) for v in holders if not v.is_deleted or call.flag("deleted"))


def versions_of_id(call: Call, schema_id: str) -> Decision:
    return Decision(call.page({"subject": name, "version": number} for name, number in _places(call, schema_id)))


def subjects_of_id(call: Call, schema_id: str) -> Decision:
    return Decision(call.page(dict.fromkeys(name for name, _ in _places(call, schema_id))))
