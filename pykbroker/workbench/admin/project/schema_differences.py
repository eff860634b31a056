"""Finds how a registry differs from a project's schema files and compatibility level.

It tries the changes on a copy of the registry, because each can decide whether the next one is accepted.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from pykbroker.broker.config.errors import ConfigError
from pykbroker.workbench.admin.project.state import StartState
from pykbroker.workbench.project.difference import Difference, Kind, Obstacle
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.settings import LEVEL
from pykbroker.workbench.registry.state import DEFAULT_LEVEL, State
from pykbroker.workbench.registry.transfer.calls import Call, find, in_memory
from pykbroker.workbench.registry.transfer.files import Entry
from pykbroker.workbench.registry.transfer.registration import body_of, look_up, misread_body
from pykbroker.workbench.registry.transfer.responses import sentences


def schema_differences(state: StartState, dropped: list[str], copy: State, *, had_level: bool) -> list[Difference]:
    """Returns the differences, and changes `copy`. `dropped` are the subjects declared earlier. Raises ConfigError."""
    call, differences = in_memory(copy), []
    try:
        level, declared = call("GET", "/config")[LEVEL], state.compatibility or DEFAULT_LEVEL
        if (state.compatibility or had_level) and level != declared:
            differences.append(Difference(Kind.COMPATIBILITY, "", None, level, declared))
            with suppress(RegistryError):  # a read-only registry, which `apply` reports
                call("PUT", "/config", {"compatibility": declared})
        entries = list(state.schemas.entries if state.schemas else ())
        found = list(_of_files(in_memory(copy.copy()), entries))
        undeclared = sorted(set(call("GET", "/subjects")).intersection(dropped))
        found += [Difference(Kind.UNDECLARED_SUBJECT, each, obstacle=Obstacle.LOSES_DATA) for each in undeclared]
        deletions = _in_order_of_deletion(copy, entries, found)
    except RegistryError as error:
        raise ConfigError(f"the registry cannot be read: {error}") from None
    deleted = {each[:3] for each in deletions}
    return [*differences, *deletions, *(each for each in found if each[:3] not in deleted)]


def _in_order_of_deletion(copy: State, entries: Sequence[Entry], found: list[Difference]) -> list[Difference]:
    """Returns the differences that need a deletion, including those that appear only after another deletion."""
    call = in_memory(copy)
    done: dict[object, Difference] = {}

    def order(subject: str) -> tuple[int, str]:
        # The registry deletes no schema that another refers to. That other one always has fewer referrers itself.
        return len(_referrers(call, subject)), subject

    while due := [each for each in found if _needs_deletion(each) and each[:3] not in done]:
        for each in sorted(due, key=lambda each: order(each.name)):
            versions = each.actual.split(",") if each.actual else []
            affected = sorted(_referrers(call, each.name, versions), key=order)
            done[each[:3]] = each._replace(affected=affected)
            own = path_of("subjects", each.name)
            paths = [path_of("subjects", subject) for subject in affected]
            paths += [f"{own}/versions/{version}" for version in versions] or [own]
            for path in paths:
                with suppress(RegistryError):  # a read-only subject, which the user's command reports
                    call("DELETE", path)
        found = list(_of_files(in_memory(copy.copy()), entries))
    return list(done.values())


def _needs_deletion(difference: Difference) -> bool:
    return difference.kind is not Kind.SCHEMA or difference.obstacle is Obstacle.INCOMPATIBLE


def _referrers(call: Call, subject: str, versions: Sequence[str] = ()) -> set[str]:
    """Returns the other subjects that refer to these versions of `subject`, or to any, directly or through others."""
    found, waiting = {subject}, [(subject, versions)]
    while waiting:
        name, versions = waiting.pop()
        path = path_of("subjects", name, "versions")
        for version in versions or find(call, "GET", path) or ():
            for schema_id in find(call, "GET", f"{path}/{version}/referencedby") or ():
                new = set(call("GET", path_of("schemas", "ids", schema_id, "subjects"))) - found
                found |= new
                waiting += [(each, ()) for each in new]
    return found - {subject}


def _of_files(call: Call, entries: Sequence[Entry]) -> Iterator[Difference]:
    """Yields the differences, and registers each missing schema that the registry accepts."""
    versions: dict[str, int] = {}  # of each subject whose files so far are all registered
    missing: dict[str, Obstacle | None] = {}
    for entry in entries:
        if entry.saved and entry.saved.is_deleted:
            continue
        subject, imported = entry.subject, set(entry.references.values())
        is_resolved = versions.keys() >= imported
        if is_resolved and (version := _registered(call, entry, versions)) is not None:
            if subject not in missing:
                versions[subject] = max(version, versions.get(subject, 0))
            continue
        obstacle = Obstacle.NEEDS_SCHEMA if any(map(missing.get, (subject, *imported))) else None
        reasons: Sequence[str] = ()
        if is_resolved and subject not in missing and not entry.saved:
            path, body = path_of("subjects", subject, "versions"), body_of(entry, versions)
            try:
                added = call("POST", path, body)
            except RegistryError as error:  # `apply` reports any other error
                obstacle = Obstacle.INCOMPATIBLE if error.code == Code.INCOMPATIBLE else None
                if obstacle:
                    reasons = sentences(call("POST", f"/compatibility{path}", body, verbose=True)["messages"])
            else:
                versions[subject] = added["version"]
                yield Difference(Kind.SCHEMA, subject, str(entry.path))
                continue
        if entry.saved and find(call, "GET", path_of("subjects", subject, "versions", str(entry.saved.version))):
            obstacle = Obstacle.LOSES_DATA  # a cloned file has been edited, and its version is taken
        missing[subject] = obstacle
        versions.pop(subject, None)
        yield Difference(Kind.SCHEMA, subject, str(entry.path), obstacle=obstacle, reasons=reasons)
    for subject, version in versions.items():
        if later := [str(each) for each in call("GET", path_of("subjects", subject, "versions")) if each > version]:
            yield Difference(Kind.LATER_VERSIONS, subject, None, ",".join(later), str(version), Obstacle.LOSES_DATA)


def _registered(call: Call, entry: Entry, versions: dict[str, int]) -> int | None:
    body = entry.saved.request() if entry.saved else body_of(entry, versions)
    found = look_up(call, entry.subject, body) or misread_body(call, entry, lambda _: None)
    return None if found is None else found.version
