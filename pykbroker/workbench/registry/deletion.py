"""Deletes subjects, versions and contexts. A softly deleted schema stays readable by its id, for old records."""

from collections.abc import Sequence

from pykbroker.workbench.registry import settings, subjects
from pykbroker.workbench.registry.call import Call, Decision, version_in
from pykbroker.workbench.registry.content import LATEST
from pykbroker.workbench.registry.errors import Code, RegistryError, subject_not_found, version_not_found
from pykbroker.workbench.registry.records import CONTEXT, DELETE_SUBJECT, Key, Version, schema_record, subject_record
from pykbroker.workbench.registry.state import State

_ADD_PERMANENT = "was soft deleted. Set permanent=true to delete permanently"
_SOFT_FIRST = "was not deleted first before being permanently deleted. Delete it without permanent=true first"


def delete_subject(call: Call, name: str) -> Decision:
    state, subject, is_permanent = call.state, call.subject(name), call.flag("permanent")
    if not (everything := state.versions(subject, deleted=True)):
        raise subject_not_found(subject)
    live = state.versions(subject)
    if not live and not is_permanent:
        raise RegistryError(Code.SUBJECT_SOFT_DELETED, f"Subject '{subject}' {_ADD_PERMANENT}")
    settings.check_writable(state, subject)
    versions = everything if is_permanent else live
    _check_unreferenced(state, versions, is_permanent=is_permanent)
    numbers = [version.version for version in versions]
    if not is_permanent:
        # Compaction keeps only the last such record, so it must also cover what an earlier one has deleted.
        return Decision(numbers, [subject_record(DELETE_SUBJECT, subject, {"version": everything[-1].version})])
    if live:
        raise RegistryError(Code.SUBJECT_NOT_SOFT_DELETED, f"Subject '{subject}' {_SOFT_FIRST}")
    tombstones = [record for version in reversed(versions) for record in state.tombstones(version.key)]
    return Decision(numbers, state.retirement(versions) + tombstones + settings.removal(state, subject))


def delete_version(call: Call, name: str, version_text: str) -> Decision:
    state, subject, is_permanent = call.state, call.subject(name), call.flag("permanent")
    number = version_in(version_text)
    if (last := state.latest(subject, deleted=True)) is None:
        raise subject_not_found(subject)
    version = last if number == LATEST and is_permanent else state.find(subject, number, deleted=True)
    if version is None:
        raise version_not_found(number)
    what = f"Subject '{subject}' Version {version.version}"
    if version.is_deleted and not is_permanent:
        raise RegistryError(Code.VERSION_SOFT_DELETED, f"{what} {_ADD_PERMANENT}")
    settings.check_writable(state, subject)
    _check_unreferenced(state, [version], is_permanent=is_permanent)
    if not is_permanent:
        return Decision(version.version, [schema_record(version._replace(is_deleted=True))])
    if not version.is_deleted:
        raise RegistryError(Code.VERSION_NOT_SOFT_DELETED, f"{what} {_SOFT_FIRST}")
    is_only = len(state.versions(subject, deleted=True)) == 1
    records = state.tombstones(version.key) + (settings.removal(state, subject) if is_only else [])
    return Decision(version.version, state.retirement([version]) + records)


def delete_context(call: Call, name: str) -> Decision:
    state, context = call.state, subjects.context_named(name)
    if versions := state.versions_in_scope(subjects.join(context, "") or None):
        message = f"The context '{context}' still has the subject '{versions[0].subject}'. Delete it permanently first"
        raise RegistryError(Code.CONTEXT_NOT_EMPTY, message)
    return Decision(None, state.tombstones(Key(CONTEXT, context)) if context in state.contexts else ())


def _check_unreferenced(state: State, versions: Sequence[Version], *, is_permanent: bool) -> None:
    """Raises RegistryError if a schema that stays refers to one of `versions`."""
    leaving = {version.key for version in versions}
    for version in versions:
        for referrer in state.referrers(version):
            if referrer.key not in leaving and (is_permanent or not referrer.is_deleted):
                raise RegistryError(
                    Code.REFERENCED,
                    f"One or more references exist to version {version.version} of subject '{version.subject}'. "
                    f"First delete version {referrer.version} of subject '{referrer.subject}'"
                    f"{' permanently' if is_permanent else ''}",
                )
