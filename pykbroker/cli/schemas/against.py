"""pykbroker schemas check --against: compares the schema files with those of git revisions, without a broker.

Each side is read as `up` reads it, and is registered in a registry in memory. Each revision is compared on its own.
"""

import re
from argparse import Namespace
from collections.abc import Iterator, Sequence
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.client.screen import Failure, UsageError, warn
from pykbroker.cli.common.output import as_json
from pykbroker.cli.schemas.doubts import main_type_name
from pykbroker.cli.schemas.include_folders import projects_of, read_as_project, schemas_of
from pykbroker.cli.schemas.revision import Revision
from pykbroker.text import words
from pykbroker.text.escaping import one_line
from pykbroker.workbench.project.location import FILE_NAME
from pykbroker.workbench.project.model import Project
from pykbroker.workbench.project.reader import read_schema_keys
from pykbroker.workbench.registry import compatibility, settings, subjects
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.records import Version
from pykbroker.workbench.registry.state import DEFAULT_LEVEL, State
from pykbroker.workbench.registry.transfer import files, registration
from pykbroker.workbench.registry.transfer.build_output import BUILD_FILES
from pykbroker.workbench.registry.transfer.calls import in_memory
from pykbroker.workbench.registry.transfer.files import Entry, FileError
from pykbroker.workbench.registry.transfer.folder import INDEX_NAME
from pykbroker.workbench.registry.transfer.proto_path import ProtoPath
from pykbroker.workbench.registry.transfer.responses import sentences
from pykbroker.workbench.schemas.formats import TYPE_OF_SUFFIX

_WANTED = {*TYPE_OF_SUFFIX, FILE_NAME, INDEX_NAME, *(name for names in BUILD_FILES.values() for name in names)}


class _Side:
    """The `chosen` schemas are those that the command names. The `others` are the rest of their project."""

    def __init__(self, project: Project | None, chosen: list[Entry], others: list[Entry]) -> None:
        self.project, self.chosen = project, chosen
        self.paths = {entry.subject: entry.path for entry in chosen}
        self.entries = chosen + [entry for entry in others if entry.subject not in self.paths]
        self.level = (project and project.compatibility) or DEFAULT_LEVEL
        self.state = State()

    def register(self, wanted: set[str]) -> None:
        """Replaces the registry with one that has these subjects and their imports."""
        self.state = State()
        call, needed = in_memory(self.state), files.with_imports(self.entries, wanted)
        call("PUT", "/config", {"compatibility": "NONE"})
        list(registration.register(call, [each for each in self.entries if each.subject in needed], lambda _: None))

    def whole(self, version: Version) -> set[object]:
        """Returns the version and all that it imports, in the registry's spelling and without version numbers."""
        waiting, parts = [version], set[object]()
        for own in waiting:
            if (part := (own.subject, own.content._replace(references=()))) not in parts:
                parts.add(part)
                for _, subject, number in own.content.references:
                    target = self.state.find(subjects.within(own.context, subject), number, deleted=True)
                    waiting += [target] if target else []
        return parts


class _Change(NamedTuple):
    subject: str
    file: str
    change: str  # new, changed, unchanged or removed
    problems: Sequence[str] = ()
    changes_of_meaning: Sequence[str] = ()
    old_subject: str | None = None  # if the subject was compared with another one


def run(options: Namespace) -> None:
    try:
        new = _working_side(options)
        rejected = {subject for name in dict.fromkeys(options.against) for subject in _check(options, new, name)}
    except (ConfigError, FileError, RegistryError, Failure) as error:
        raise UsageError(str(error)) from None
    if rejected:
        raise Failure(f"found {words.count(len(rejected), 'incompatible schema')}")


def _working_side(options: Namespace) -> _Side:
    projects = projects_of(options.names)
    if not options.names:
        if not projects:
            raise UsageError(f"there is no {FILE_NAME} here. Run this in a project, or name a schema file or a folder")
        return _Side(projects[0], schemas_of(projects[0], options.proto_path, warn, is_strict=options.strict), [])
    read = partial(files.read, list(map(Path, options.names)), cache(warn), options.subject, is_strict=options.strict)
    chosen, schemas = read_as_project(options, options.names, read, is_strict=options.strict)
    schemas = schemas or [[] for _ in projects]  # --no-strict accepts a project whose schemas cannot be read
    pairs, paths = list(zip(projects, schemas, strict=True)), {entry.path for entry in chosen}
    owners = [pair for pair in pairs if any(entry.path in paths for entry in pair[1])]
    own_subjects = [entry.subject for entry in chosen if not entry.saved]
    if len(owners) > 1 or len(set(own_subjects)) < len(own_subjects):
        raise UsageError("the files belong to several projects, or two have the same subject. Check them separately")
    project, others = (owners or pairs)[-1] if pairs else (None, [])
    return _Side(project, chosen, others)


def _old_project(options: Namespace, project: Project, revision: Revision) -> Project:
    """Returns the revision's keys for schemas. If it has none, the working tree's keys apply to its files."""
    path = revision.locate(project.path)
    old = read_schema_keys(path) if path else project
    if not (path and (old.schemas or old.subjects)):
        mapped = {subject: own for subject, file in project.subjects.items() if (own := revision.locate(file))}
        folder = project.schemas and revision.locate(project.schemas)
        old = old._replace(schemas=folder, subjects=mapped, proto_path=_include_folders(project.proto_path, revision))
    else:
        # A downloaded or external include folder is in no revision, so both sides share it.
        shared = [folder for folder in project.proto_path if not revision.same_place(folder)]
        kept = [folder for folder in old.proto_path if folder.is_dir()]
        old = old._replace(proto_path=(*kept, *(shared if len(kept) < len(old.proto_path) else ())))
    if options.proto_path:
        old = old._replace(proto_path=_include_folders(options.proto_path, revision))
    return old._replace(schemas=old.schemas if old.schemas and _has_schemas(old.schemas) else None)


def _include_folders(folders: tuple[Path, ...], revision: Revision) -> tuple[Path, ...]:
    return tuple(revision.locate(Path(folder)) or Path(folder) for folder in folders)


def _has_schemas(path: Path) -> bool:
    return path.is_file() or any(ProtoPath().all_in(path))


def _old_side(options: Namespace, new: _Side, revision: Revision) -> _Side:
    project = new.project and _old_project(options, new.project, revision)
    folders = project.proto_path if project else _include_folders(options.proto_path or (), revision)
    try:
        chosen = others = schemas_of(project, (), is_absolute=True) if project else []
    except FileError as error:
        if options.strict or not options.names:
            raise
        warn(f"the subjects and imports of {revision.name} are unknown: {revision.shown(error)}")
        others = []
    read = partial(files.read, warn=lambda _: None, search=ProtoPath(folders), is_strict=False, projects=[others])
    if options.names:
        paths = [path for name in options.names if (path := revision.locate(Path(name))) and _has_schemas(path)]
        chosen = read(paths, subject=options.subject)
    known, known_files = {each.subject for each in chosen + others}, {each.path.resolve() for each in chosen + others}
    for subject, file in new.paths.items():  # a file may have been no subject in the revision
        if subject not in known and (path := revision.same_place(file)) and path.resolve() not in known_files:
            others = others + (added := [each for each in read([path], subject=subject) if each.subject not in known])
            known.update(each.subject for each in added)
    imported = {subject for entry in chosen + others for subject in entry.references.values()}
    for entry in chosen + others:
        if entry.subject not in imported and not entry.path.resolve().is_relative_to(revision.copy):
            raise FileError(entry.path, "it leads out of the repository, so git does not have its earlier content")
    return _Side(project, chosen, others)


def _check(options: Namespace, new: _Side, name: str) -> list[str]:
    """Prints the comparison with one revision, and returns the incompatible subjects."""
    start = new.project.path if new.project else Path(options.names[0]).resolve()
    suffixes = {entry.path.suffix.lower() for entry in new.entries}
    with TemporaryDirectory(prefix="pykbroker-") as folder:
        revision = Revision(name, start if start.is_dir() else start.parent, Path(folder).resolve(), _WANTED | suffixes)
        revision.check_submodules(new.paths.values())
        try:
            old = _old_side(options, new, revision)
            revision.check_sparse(old.paths.values())
            edited, predecessors = _edited(old, new), _predecessors(old, new, revision) if options.strict else {}
            old.register(edited | {*predecessors.values()})
        except (ConfigError, FileError) as error:
            problem = words.ended(revision.shown(error))
            raise UsageError(f"cannot read the schemas of {name}: {problem} Or give another revision") from None
        new.register(edited)
        changes = list(_changes(old, new, edited, predecessors, revision))
        if not changes:
            advice = f"Set `schemas` or `subjects` in {FILE_NAME}, or name a schema file or a folder"
            raise UsageError(f"nothing was compared, because neither the project nor {name} has a schema. {advice}")
        added = {change.subject for change in changes if change.change == "new"}
        is_compared = any(change.change.endswith("changed") for change in changes)
        if is_compared and not options.names:  # a mapped file may be generated
            added -= {entry.subject for entry in new.chosen if entry.is_mapped}
        if own := added - {subject for entry in new.chosen for subject in entry.references.values()}:
            revision.check_versioned(new.paths[subject] for subject in sorted(own))
        _print(options, changes, old, new, revision)
        if old.paths and options.strict and not is_compared:
            problem = f"nothing was compared, because no subject of {name} is left"
            raise UsageError(f"{problem}. If you meant to remove them all, add --no-strict")
    return [change.subject for change in changes if change.problems]


def _edited(old: _Side, new: _Side) -> set[str]:
    """Returns the subjects that may differ. The others are not registered, which would take most of the time."""
    before, after = ({each.subject: (each.content, each.references) for each in side.entries} for side in (old, new))
    edited = {subject for subject in before | after if before.get(subject) != after.get(subject)}
    for entry in new.entries:  # an import is before its importers
        if entry.saved or entry.content.references or not edited.isdisjoint(entry.references.values()):
            edited.add(entry.subject)
    return edited


def _predecessors(old: _Side, new: _Side, revision: Revision) -> dict[str, str]:
    """Maps each subject that the revision lacks to that of the same file, or to a removed one with the same type."""
    before, after = ({entry.subject for entry in side.entries} for side in (old, new))
    removed = [entry for entry in old.entries if entry.subject not in after]
    by_file = {entry.path.resolve(): [entry] for entry in removed}
    by_type: dict[str | None, list[Entry]] = {}
    for entry in removed:
        by_type.setdefault(main_type_name(entry), []).append(entry)
    by_type.pop(None, None)
    result = {}
    for entry in (entry for entry in new.chosen if entry.subject not in before):
        path = revision.same_place(entry.path)
        found = (path and by_file.get(path.resolve())) or by_type.get(main_type_name(entry), [])
        found = [each for each in found if each.content == entry.content][:1] or found
        if len(found) > 1:
            problem = f"{entry.subject} may replace any of {words.names(each.subject for each in found)}"
            raise UsageError(f"{problem}. Rename it in a change of its own. If it is new, add --no-strict")
        if found:
            result[entry.subject] = found[0].subject
    return result


def _changes(
    old: _Side, new: _Side, edited: set[str], predecessors: dict[str, str], revision: Revision
) -> Iterator[_Change]:
    config = {settings.LEVEL: new.level}
    for subject, path in new.paths.items():
        old_subject = predecessors.get(subject)
        if subject not in edited:
            yield _Change(subject, str(path), "unchanged")
        elif (version := new.state.latest(subject)) is None:  # a cloned subject that was deleted
            continue
        elif (previous := old.state.latest(old_subject or subject)) is None:
            yield _Change(subject, str(path), "new")
        elif old.whole(previous) == new.whole(version):
            yield _Change(subject, str(path), "unchanged")
        else:
            schema, earlier = new.state.parser.stored(version), old.state.newest_first(old_subject or subject)
            problems = sentences(compatibility.problems(old.state, config, version.content, schema, earlier))
            hazards = [] if problems else compatibility.hazards(old.state, schema, previous)
            name = partial(re.compile(rf"\b[Vv]ersion {previous.version}\b").sub, lambda _: revision.name)
            problems, hazards = list(map(name, problems)), list(map(name, hazards))
            yield _Change(subject, str(path), "changed", problems, hazards, old_subject)
    for subject, path in old.paths.items():
        if subject in edited and old.state.latest(subject) and not new.state.latest(subject):
            yield _Change(subject, revision.shown(path), "removed")


def _print(options: Namespace, changes: list[_Change], old: _Side, new: _Side, revision: Revision) -> None:
    if options.json:
        facts = {"revision": revision.name, "commit": revision.commit, "compatibility": new.level}
        verdict = {"old_compatibility": old.level, "compatible": not any(change.problems for change in changes)}
        print(as_json(facts | verdict | {"subjects": [change._asdict() for change in changes]}))
        return
    lines = [f"The compatibility level has changed from {old.level} to {new.level}."] * (old.level != new.level)
    for subject, file, change, problems, hazards, old_subject in changes:
        if change != "unchanged":
            origin = f", compared with {words.name(old_subject)}" if old_subject else ""
            origin += ". If it does not replace that, add --no-strict" * bool(old_subject and problems)
            lines.append(f"{'incompatible' if problems else change}: {words.name(subject)} ({file}){origin}")
            lines += [f"  {problem}" for problem in problems]
            lines += [f"  Warning: this changes the meaning of existing records. {hazard}" for hazard in hazards]
    count = words.count(sum(change.change.endswith("changed") for change in changes), "subject")
    level = f"the level {new.level}{', which accepts every change' * (new.level == 'NONE')}"
    lines.append(f"Compared {count} with {revision.name} ({revision.commit[:10]}), at {level}.")
    print(*map(one_line, lines), sep="\n")
