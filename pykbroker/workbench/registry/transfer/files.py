"""Turns schema files into subjects or into a type, in the same order on every machine. imports.py finds their imports.

The subject of an imported file is its import path (Protobuf), its full name (Avro) or its path in the folder (JSON
Schema). JSON that is no schema is skipped, unless a `$ref` points into it.
"""

import os
import posixpath
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, cast

from pykbroker.text.files import decode
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.transfer.folder import INDEX_NAME, read_index, stored_text, without_version
from pykbroker.workbench.registry.transfer.imports import (
    IDL_SUFFIX,
    PROTO_PATH_ADVICE,
    SUFFIXES,
    Folder,
    SourceFile,
    blaming,
    root_of,
)
from pykbroker.workbench.registry.transfer.imports import FileError as FileError
from pykbroker.workbench.registry.transfer.proto_path import ProtoPath
from pykbroker.workbench.registry.transfer.references import in_order, parser_of
from pykbroker.workbench.schemas.base import JSON, PROTOBUF, Schema
from pykbroker.workbench.serde.data_types import DataType
from pykbroker.workbench.serde.saved_schema import SavedSchema
from pykbroker.workbench.serde.schema_cache import Reference, SchemaTexts, StoredSchema
from pykbroker.workbench.serde.schema_file import NotASchema, SchemaFile, read_schema_path, type_of_name

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.json_schema.schema import JsonSchema

_IDL_PROBLEM = "Avro IDL cannot be read"
_IDL_ADVICE = "Convert it to .avsc files, for example with `avro-tools idl2schemata`"


class Entry(NamedTuple):
    """A schema to register. `references` has the subject for each imported name.

    `schema` is None for a REST body with references, because those are resolved in the registry.
    `saved` has the id and the version of a file that the index of a cloned folder lists.
    `is_mapped` means that the project has chosen the subject, and not the file's name.
    `lacks_folder` means that no given folder or project has the file, so a subject cannot be its path in one.
    """

    path: Path
    subject: str
    content: SchemaFile
    schema: Schema | None
    references: dict[str, str]
    saved: SavedSchema | None = None
    is_mapped: bool = False
    lacks_folder: bool = False
    warnings: tuple[str, ...] = ()


def read(
    paths: Collection[Path],
    warn: Callable[[str], None],
    subject: str | None = None,
    search: ProtoPath | None = None,
    *,
    is_strict: bool = True,
    projects: Collection[list[Entry]] = (),
) -> list[Entry]:
    """Returns the schemas of folders, and of files with their imports, each once and after those that it imports.

    `subject` replaces the subject of each given file. Raises FileError. If a folder has schemas that are not read,
    that is an error too, or only a warning if `is_strict` is false.

    `projects` has results of read_project(). A file that one of them has gets the same subjects and imports here.
    """
    search = search or ProtoPath()
    folder_at = cache(lambda root: Folder(root, warn, search))  # files share the work of reading their neighbours
    entries: dict[tuple[str, str, str], Entry] = {}
    for path in paths:
        with blaming(path):
            is_folder = path.is_dir()
            path.stat()
        found = next(filter(None, (_part_of(project, path, subject) for project in projects)), [])
        if not is_folder:
            if path.suffix.lower() == IDL_SUFFIX:
                raise FileError(path, f"{_IDL_PROBLEM}. {_IDL_ADVICE}")
            found = found or _entries_of(root_of(path, folder_at), path, subject, search)
        elif subject is not None:
            raise FileError(path, "--subject is for one file, and this is a folder")
        else:
            folder, done = Folder(path, warn, search, is_whole=True), {entry.path.resolve() for entry in found}
            others = _all_entries(folder, search, done)
            found = _joined(found, others) if found else others
            for unread, reason, advice in _unread(folder, paths, search, done):
                if is_strict:
                    raise FileError(unread, f"{reason}. {advice}")
                warn(f"{unread} is skipped: {reason}")
            if not found:
                advice = "Add one, or name another folder. If a project has no schemas yet, remove its key `schemas`"
                raise FileError(path, f"it contains no schema file ({SUFFIXES}). {advice}")
        for entry in found:
            origin = str(entry.saved or entry.references)
            entries.setdefault((entry.subject, entry.content.body or entry.content.text, origin), entry)
    for warning in dict.fromkeys(warning for entry in entries.values() for warning in entry.warnings):
        warn(warning)
    return list(entries.values())


def read_project(
    folder: Path | None,
    mapped: Iterable[Path],
    warn: Callable[[str], None],
    search: ProtoPath,
    *,
    is_strict: bool = True,
) -> list[Entry]:
    """Returns the schemas that a project registers: its `folder`, and the `mapped` files of its [subjects]."""
    entries = read([folder], warn, search=search, is_strict=is_strict) if folder else []
    done = {entry.path.resolve() for entry in entries if entry.is_mapped}
    others = read([path for path in mapped if path.resolve() not in done], warn, search=search)
    return _joined(entries, others) if others else entries


def _part_of(project: list[Entry], path: Path, subject: str | None) -> list[Entry]:
    """Returns the project's entries for a file or a folder, with those that they import."""
    real = path.resolve()
    own = [entry for entry in project if entry.path.resolve().is_relative_to(real)]
    if subject is not None:
        own = [entry._replace(subject=subject, is_mapped=False) for entry in own if not entry.saved][:1]
    places = {(entry.path, entry.subject) for entry in own}
    needed = {target for entry in own for target in _imported_subjects(entry)}
    result = own if subject is not None else []
    for entry in reversed(project):  # an import is before its importers
        if entry.subject in needed or (subject is None and (entry.path, entry.subject) in places):
            result.append(entry)
            needed.update(_imported_subjects(entry))
    return result[::-1]


def _imported_subjects(entry: Entry) -> list[str]:
    return [*entry.references.values(), *(reference.subject for reference in entry.content.references)]


def with_imports(entries: list[Entry], wanted: Iterable[str]) -> set[str]:
    """Returns the wanted subjects, and those that they import directly or indirectly."""
    imports: dict[str, list[str]] = {}
    for entry in entries:
        listed = (*entry.content.references, *(entry.saved.references if entry.saved else ()))
        imports.setdefault(entry.subject, []).extend([*entry.references.values(), *(to for _, to, _ in listed)])
    needed: set[str] = set()
    pending = list(wanted)
    while pending:
        needed.add(name := pending.pop())
        pending += imports.pop(name, ())
    return needed


def _joined(entries: list[Entry], others: list[Entry]) -> list[Entry]:
    """Returns one entry for each subject, after the cloned ones. Raises FileError if two files of a subject differ."""
    by_subject: dict[str, Entry] = {}
    for entry in (each for each in (*entries, *others) if each.saved is None):
        if (first := by_subject.setdefault(entry.subject, entry)).content != entry.content:
            advice = "Rename or remove one of them, or change [subjects]"
            raise FileError(entry.path, f"{first.path} has the same subject, {entry.subject}. {advice}")
    return [*(entry for entry in (*entries, *others) if entry.saved), *_in_reference_order(by_subject)]


def read_type(
    declared: DataType, warn: Callable[[str], None], search: ProtoPath | None = None
) -> tuple[DataType, list[Path]]:
    """Adds the schemas to the type of a file. Also returns the files that it uses. Raises FileError."""
    path, search = Path(os.path.abspath(declared.name)), search or ProtoPath()
    with blaming(path):
        path.stat()
    folder_at = cache(lambda root: Folder(root, warn, search, is_for_type=True))
    texts, paths = _texts_of(root_of(path, folder_at), path)
    with blaming(path):
        (declared := declared._replace(texts=texts)).codec()
    return declared, paths


def _in_reference_order(entries: dict[str, Entry]) -> list[Entry]:
    """Moves each REST body after the entries of the subjects that it references."""
    bodies = {subject: entry for subject, entry in entries.items() if entry.schema is None}
    needs = {
        subject: [reference.subject for reference in entry.content.references if reference.subject in bodies]
        for subject, entry in bodies.items()
    }
    try:
        order = list(TopologicalSorter(needs).static_order())
    except CycleError:  # possible with references to older versions, which the registry must already have
        order = list(bodies)
    return [*(entry for entry in entries.values() if entry.schema is not None), *map(bodies.__getitem__, order)]


def _stem(name: str) -> str:
    return posixpath.splitext(posixpath.basename(name))[0]


def _all_entries(folder: Folder, search: ProtoPath, done: Collection[Path]) -> list[Entry]:
    """Returns the schemas in the folder. `done` has real paths to leave out.

    Skips some files with a warning, unless a schema imports them. See _reason_to_skip().
    """
    indexed = _take_indexed(folder) if (folder.root / INDEX_NAME).exists() else []
    names = [name for name, path in folder.paths.items() if not (done and path.resolve() in done)]
    reasons = {name: _reason_to_skip(folder, name) for name in names}
    used = folder.with_imports(name for name, reason in reasons.items() if reason is None)
    for name, reason in reasons.items():
        if name not in used:
            folder.warn(f"{folder.paths[name]} is skipped: {reason}")
    added = _entries(folder, used, {}, search)
    cloned = {without_version(entry.path.stem): entry.subject for entry in indexed}
    for entry in added if indexed else ():
        if stem := without_version(entry.subject):
            subject = cloned.get(stem, stem)
            folder.warn(
                f"{entry.path} becomes the subject {entry.subject}, because {INDEX_NAME} does not list it. "
                f"To add a version to {subject}, name the file after that subject, without a version"
            )
    return indexed + added


def _unread(
    folder: Folder, given: Iterable[Path], search: ProtoPath, done: Collection[Path]
) -> Iterator[tuple[Path, str, str]]:
    """Yields each place in the folder that has schemas which are not read, with the reason and the advice."""
    for path in sorted(folder.idl_files):
        yield path, _IDL_PROBLEM, f"{_IDL_ADVICE}, and move it out of {folder.root}"
    # An include folder around the folder, such as the repository, does not show that a link has only imports.
    named = [
        *map(Path.resolve, given),
        *(top for top in map(Path.resolve, search.folders) if not folder.root.resolve().is_relative_to(top)),
    ]
    for link in folder.skipped_links:
        if any(not _is_reached(path, named) and _is_schema(path) for path in search.all_in(link)):
            advice = (
                f"Replace it with a copy of {link.resolve()}, or give that folder to `pykbroker schemas` too. "
                f"If it has only imports, {PROTO_PATH_ADVICE}"
            )
            yield link, "it is a link to a folder, whose schemas are not read", advice
    for name, path in folder.output.items():
        if name not in folder.schemas and path.resolve() not in done and _is_schema(path):
            include = f"give {path.parent} with --proto-path, or with proto_path in a project or a test"
            advice = f"Name only the folder of the sources. If you mean this file too, {include}"
            yield path, "it is build output or ignored by Git, so it may be out of date", advice


def _is_schema(path: Path) -> bool:
    """Returns false for JSON that is no schema. A file that cannot be read may be a schema."""
    try:
        return path.is_file() and bool(read_schema_path(path, lambda _: None))
    except (OSError, ValueError) as error:
        return not isinstance(error, NotASchema)


def _is_reached(path: Path, named: list[Path]) -> bool:
    """Returns whether one of the named paths leads to a file without a link or a hidden folder."""
    target = path.resolve()
    below = (target.relative_to(top) for top in named if target.is_relative_to(top))
    return any(not any(name.startswith(".") for name in each.parts) for each in below)


def _reason_to_skip(folder: Folder, name: str) -> str | None:
    """Returns a reason for JSON that is no schema, and for a faulty file in a copy of protoc's own includes."""
    if "/google/protobuf/" in f"/{name}" and type_of_name(name) == PROTOBUF:
        try:
            folder.with_imports([name])
        except FileError as error:  # such copies have Protobuf's tests, but not all that these import
            return f"it belongs to Protobuf itself, and cannot be used. {error}"
    return folder.file(name).not_a_schema


def _take_indexed(folder: Folder) -> list[Entry]:
    """Returns the files that the index lists, and removes them from `paths`."""
    index = folder.root / INDEX_NAME
    with blaming(index):
        listed = read_index(decode(index.read_bytes()))
    schemas, paths, entries = {}, {}, []
    for name, saved in listed.items():
        if name in folder.output:
            folder.paths[name] = folder.output.pop(name)
        if name not in folder.paths:
            raise FileError(index, f"it lists {name}, which is missing. Restore the file, or remove its entry")
        with blaming(folder.paths[name]):
            folder.check_path(name)
            path = paths[saved.place] = folder.paths.pop(name)
            text = read_schema_path(path, folder.warn, saved.schema_type).text
        schemas[saved.place] = saved._replace(text=stored_text(text))
    parser = parser_of(schemas)
    for saved in in_order(schemas.values()):
        with blaming(paths[saved.place]):
            parsed = parser.schema(saved.place)
        references = tuple(Reference(*reference) for reference in saved.references)
        content = SchemaFile(saved.schema_type, saved.text, references, saved.contract)
        entries.append(Entry(paths[saved.place], saved.subject, content, None if references else parsed, {}, saved))
    return entries


def _entries_of(folder: Folder, path: Path, subject: str | None, search: ProtoPath) -> list[Entry]:
    name = folder.add_given(path)
    if problem := folder.file(name).not_a_schema:
        raise FileError(path, problem)
    entries = _entries(folder, folder.with_imports([name]), {} if subject is None else {name: subject}, search)
    return [entry._replace(lacks_folder=not search.subjects_of(path)) for entry in entries]


def _texts_of(folder: Folder, path: Path) -> tuple[SchemaTexts, list[Path]]:
    """Returns the schemas and the paths of a file and of its imports, the file first."""
    names, schemas = list(reversed(folder.with_imports([folder.add_given(path)]))), []
    for name in names:
        content = folder.file(name).content
        if content.references:
            raise FileError(folder.paths[name], "it is a REST body with references. Save it as a schema file")
        for warning in folder.warnings_of(name):
            folder.warn(warning)
        references = tuple(Reference(imported, target, 1) for imported, target in folder.targets[name].items())
        schemas.append(((name, 1), StoredSchema(content.type, content.text, references)))
    return SchemaTexts(tuple(schemas)), [folder.paths[name] for name in names]


def _entries(folder: Folder, names: Collection[str], chosen_subjects: dict[str, str], search: ProtoPath) -> list[Entry]:
    own: dict[str, dict[str, None]] = defaultdict(dict)  # the subjects of each file
    references: dict[str, dict[str, str]] = defaultdict(dict)
    json_paths = folder.relative_paths([name for name in names if folder.file(name).type == JSON])
    for name in names:
        for imported, target in folder.targets[name].items():
            references[name][imported] = _subject_of_import(imported, folder.file(target), json_paths)
            own[target][references[name][imported]] = None
    entries: dict[str, Entry] = {}
    # Folders repeat names, as in v1/order.avsc and v2/order.avsc.
    stems = Counter((folder.file(name).type, _stem(name)) for name in names if not own[name])
    for name in names:
        file, stem, warnings = folder.file(name), _stem(name), folder.warnings_of(name)
        is_for_topic = stem.endswith(("-key", "-value"))
        mapped = [] if name in chosen_subjects else search.subjects_of(file.path)
        if file.type == JSON and references[name] and (mapped or is_for_topic or not own[name]):
            warnings += _unresolved_ref(folder, name)
        if mapped:
            own[name] |= dict.fromkeys(mapped)
        elif is_for_topic:
            own[name][chosen_subjects.get(name, stem)] = None
        elif not own[name] and stems[file.type, stem] > 1:
            warnings.append(f"{file.path} gets its path as its subject, because another file is named {stem} too")
            own[name][name] = None
        elif not own[name]:
            own[name][chosen_subjects.get(name, stem)] = None
        for chosen in own[name]:
            with blaming(file.path):
                subjects.check(chosen)
            if chosen in entries:
                raise FileError(file.path, f"{entries[chosen].path} has the same subject, {chosen}. Rename one")
            entry = Entry(file.path, chosen, file.content, folder.schemas[name], references[name])
            entries[chosen] = entry._replace(is_mapped=chosen in mapped, warnings=tuple(warnings))
    return _in_reference_order(entries)


def _unresolved_ref(folder: Folder, name: str) -> Iterator[str]:
    from pykbroker.workbench.schemas.json_schema.client import unresolved_ref

    if ref := unresolved_ref(cast("JsonSchema", folder.schemas[name])):
        yield (
            f"confluent-kafka for Python cannot resolve the $ref {ref[:200]!r} when it uses {folder.paths[name]}. "
            "Give that file and all its imports an $id that is one base URL followed by the file's path"
        )


def _subject_of_import(imported: str, target: SourceFile, json_paths: dict[str, str]) -> str:
    """Returns the subject for an imported file.

    As in Confluent's serializers, that is Protobuf's import path or Avro's full name. For JSON Schema it is the
    file's path in the folder.
    """
    return {PROTOBUF: imported, JSON: json_paths.get(target.name)}.get(target.type) or target.declared[0]
