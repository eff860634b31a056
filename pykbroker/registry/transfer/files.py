"""Reads schema files, resolves their imports among each other, and orders them in the same way on every machine.

An import never leads out of the folder. Every problem is a FileError that names the file.

The subject of an imported file is its import path (Protobuf), its full name (Avro) or its path in the folder (JSON
Schema). JSON that is no schema is skipped, unless a `$ref` points into it.
"""

import os
import posixpath
import re
import unicodedata
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from functools import cached_property
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import NamedTuple, NoReturn
from urllib.parse import unquote, urljoin

from pykbroker.registry import format_rules, subjects
from pykbroker.registry.transfer.folder import INDEX_NAME, read_index, stored_text, without_version
from pykbroker.registry.transfer.references import in_order, parser_of
from pykbroker.schemas.base import AVRO, JSON, MAX_REFERENCE_DEPTH, PROTOBUF, Schema
from pykbroker.schemas.formats import TYPE_OF_SUFFIX, schema_class
from pykbroker.serde.data_types import DataType
from pykbroker.serde.saved_schema import SavedSchema
from pykbroker.serde.schema_cache import Reference, SchemaTexts, StoredSchema
from pykbroker.serde.schema_file import NotASchema, SchemaFile, read_schema_path, type_of_name
from pykbroker.serde.schema_type import guess_type
from pykbroker.serde.text import whole_text

_SUFFIXES = ", ".join(TYPE_OF_SUFFIX)
_RELATIVE_FILE_URL = re.compile(r"file:(?://)?([^/:][^:]*)")  # not standard, but many validators accept it


class FileError(Exception):
    """A schema file cannot be read or registered."""

    def __init__(self, path: Path, problem: object) -> None:
        super().__init__(f"{path}: {problem}")


class _MissingImport(FileError):
    """No file of the folder has what a file imports."""


class Entry(NamedTuple):
    """A schema to register. `references` has the subject for each imported name.

    `schema` is None for a REST body with references, because those are resolved in the registry.
    `saved` has the id and the version of a file that the index of a cloned folder lists.
    """

    path: Path
    subject: str
    content: SchemaFile
    schema: Schema | None
    references: dict[str, str]
    saved: SavedSchema | None = None


class _File(NamedTuple):
    """A schema file. `name` is its path in the folder, with slashes.

    `declared` has the full names of its Avro types, or its JSON Schema `$id`. `not_a_schema` is the reason why the
    file may only be imported.
    """

    name: str
    path: Path
    content: SchemaFile
    imports: list[str]
    declared: list[str]
    not_a_schema: str | None = None

    @property
    def type(self) -> str:
        return self.content.type


def read(paths: Iterable[Path], warn: Callable[[str], None], subject: str | None = None) -> list[Entry]:
    """Returns the schemas of folders, and of files with their imports, each once and after those that it imports.

    `subject` replaces the subject of each given file. Raises FileError.
    """
    parents: dict[Path, _Folder] = {}  # files with the same parent share the work of reading their neighbours
    entries: dict[tuple[str, str, str], Entry] = {}
    for path in paths:
        with _blaming(path):
            is_folder = path.is_dir()
            path.stat()
        if not is_folder:
            if path.parent not in parents:
                parents[path.parent] = _Folder(path.parent, warn, is_whole=False)
            found = parents[path.parent].entries_of(path, subject)
        elif subject is not None:
            raise FileError(path, "--subject is for one file, and this is a folder")
        elif not (found := _Folder(path, warn, is_whole=True).all_entries()):
            raise FileError(path, f"it contains no schema file ({_SUFFIXES})")
        for entry in found:
            origin = str(entry.saved or entry.references)
            entries.setdefault((entry.subject, entry.content.body or entry.content.text, origin), entry)
    return list(entries.values())


def read_type(declared: DataType, warn: Callable[[str], None]) -> tuple[DataType, list[Path]]:
    """Adds the schemas to the type of a file. Also returns the files that were read. Raises FileError.

    Protobuf's imports are relative to the nearest folder that has them all: the file's own, or one above it.
    """
    path, first = Path(os.path.abspath(declared.name)), None
    with _blaming(path):
        path.stat()
    for root in path.parents if type_of_name(path.name) == PROTOBUF else [path.parent]:
        try:
            texts, paths = _Folder(root, warn, is_whole=False).texts_of(path)
        except _MissingImport as error:
            first = first or error
            if os.access(root.parent, os.R_OK):
                continue
            break
        with _blaming(path):
            (declared := declared._replace(texts=texts)).codec()
        return declared, paths
    assert first is not None
    raise first


@contextmanager
def _blaming(path: Path, content: SchemaFile | None = None) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise FileError(Path(error.filename or path), error.strerror) from None
    except ValueError as error:
        raise FileError(path, f"{error}{'' if content is None else _format_advice(path, content)}") from None


def _format_advice(path: Path, content: SchemaFile) -> str:
    """Returns a sentence if a file may have been parsed in the wrong format."""
    if content.body is not None:
        return f" The file is a REST body, whose schema was read as {content.type}."
    if type_of_name(path.name) is None:
        return f" It was read as {content.type}. Its name can show the format: end it with one of {_SUFFIXES}."
    if content.type == AVRO and guess_type(content.text) == JSON:
        return " If it is a JSON Schema, end its name with .json."
    if content.type == JSON and guess_type(content.text) == AVRO:
        return " If it is Avro, end its name with .avsc."
    return ""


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


def _composed(name: str) -> str:
    """Returns the name in Unicode's form NFC, because macOS can store it decomposed."""
    return unicodedata.normalize("NFC", name)


def _stem(name: str) -> str:
    return posixpath.splitext(posixpath.basename(name))[0]


def _raise(error: OSError) -> NoReturn:
    raise error


class _Folder:
    """The schema files below `root`. Unless `is_whole` is true, only the given files and their imports are used."""

    def __init__(self, root: Path, warn: Callable[[str], None], *, is_whole: bool) -> None:
        self._root, self._warn, self._is_whole = root, warn, is_whole
        self._given: set[str] = set()
        self._files: dict[str, _File] = {}
        self._warnings: dict[str, list[str]] = defaultdict(list)  # reported only if the file is used
        self._targets: dict[str, dict[str, str]] = {}  # file → name of an import → the imported file
        self._schemas: dict[str, Schema | None] = {}  # by file name
        self._unreadable: list[FileError] = []
        self._advice = (  # for a missing import
            "Correct the name, or put the file that defines it into that folder"
            if is_whole
            else "If it is in a subfolder or a parent folder, give the folder that contains both files"
        )
        with _blaming(root):
            self.paths = dict(sorted(self._walk()))

    def _walk(self) -> Iterator[tuple[str, Path]]:
        for parent, folders, names in os.walk(self._root, onerror=_raise):
            folders[:] = [name for name in folders if self._is_whole and not name.startswith(".")]
            for link in (Path(parent, name) for name in folders if os.path.islink(os.path.join(parent, name))):
                self._warn(f"{link} is skipped, because it is a link to a folder")
            for path in (Path(parent, name) for name in names if type_of_name(name) and not name.startswith(".")):
                yield _composed(path.relative_to(self._root).as_posix()), path

    def all_entries(self) -> list[Entry]:
        """Skips a .json file that is not a schema, with a warning, unless a schema imports it."""
        indexed = self._take_indexed() if (self._root / INDEX_NAME).exists() else []
        files = [self._file(name) for name in self.paths]
        used = self._with_imports(file.name for file in files if file.not_a_schema is None)
        for file in files:
            if file.name not in used:
                self._warn(f"{file.path} is skipped: {file.not_a_schema}")
        added = self._entries(used, {})
        cloned = {without_version(entry.path.stem): entry.subject for entry in indexed}
        for entry in added if indexed else ():
            if stem := without_version(entry.subject):
                subject = cloned.get(stem, stem)
                self._warn(
                    f"{entry.path} becomes the subject {entry.subject}, because {INDEX_NAME} does not list it. "
                    f"To add a version to {subject}, name the file after that subject, without a version"
                )
        return indexed + added

    def _take_indexed(self) -> list[Entry]:
        """Returns the files that the index lists, and removes them from `paths`."""
        index = self._root / INDEX_NAME
        with _blaming(index):
            listed = read_index(whole_text(index.read_bytes(), self._warn))
        schemas, paths, entries = {}, {}, []
        for name, saved in listed.items():
            if name not in self.paths:
                raise FileError(index, f"it lists {name}, which is missing. Restore the file, or remove its entry")
            with _blaming(self.paths[name]):
                self._check_path(name)
                path = paths[saved.place] = self.paths.pop(name)
                text = read_schema_path(path, self._warn, saved.schema_type).text
            schemas[saved.place] = saved._replace(text=stored_text(text))
        parser = parser_of(schemas)
        for saved in in_order(schemas.values()):
            with _blaming(paths[saved.place]):
                parsed = parser.schema(saved.place)
            references = tuple(Reference(*reference) for reference in saved.references)
            content = SchemaFile(saved.schema_type, saved.text, references, saved.contract)
            entries.append(Entry(paths[saved.place], saved.subject, content, None if references else parsed, {}, saved))
        return entries

    def entries_of(self, path: Path, subject: str | None) -> list[Entry]:
        name = _composed(path.name)
        self.paths[name] = path
        self._given.add(name)
        if problem := self._file(name).not_a_schema:
            raise FileError(path, problem)
        return self._entries(self._with_imports([name]), {} if subject is None else {name: subject})

    def texts_of(self, path: Path) -> tuple[SchemaTexts, list[Path]]:
        """Returns the schemas and the paths of a file and of its imports, the file first."""
        own = _composed(path.relative_to(self._root).as_posix())
        self.paths[own], self._advice = path, "Put the file that defines it there"
        if type_of_name(own) == PROTOBUF:
            self._advice += ", or at that path in a parent folder"
        self._given.add(own)
        names, schemas = list(reversed(self._with_imports([own]))), []
        for name in names:
            content = self._files[name].content
            if content.references:
                raise FileError(self.paths[name], "it is a REST body with references. Save it as a schema file")
            for warning in self._warnings.pop(name, ()):
                self._warn(warning)
            references = tuple(Reference(imported, target, 1) for imported, target in self._targets[name].items())
            schemas.append(((name, 1), StoredSchema(content.type, content.text, references)))
        return SchemaTexts(tuple(schemas)), [self.paths[name] for name in names]

    def _with_imports(self, names: Iterable[str]) -> dict[str, None]:
        """Parses the files, and returns their names, each after those that it imports."""
        ordered: dict[str, None] = {}

        def add(name: str) -> None:
            if name not in ordered:
                for target in self._targets[name].values():
                    add(target)
                ordered[name] = None

        for name in names:
            self._parse(name, ())
            add(name)
        return ordered

    def _entries(self, names: Collection[str], chosen_subjects: dict[str, str]) -> list[Entry]:
        own: dict[str, dict[str, None]] = defaultdict(dict)  # the subjects of each file
        references: dict[str, dict[str, str]] = defaultdict(dict)
        for name in names:
            for warning in self._warnings.pop(name, ()):
                self._warn(warning)
            for imported, target in self._targets[name].items():
                references[name][imported] = self._subject_of_import(imported, self._files[target])
                own[target][references[name][imported]] = None
        entries: dict[str, Entry] = {}
        for name in names:
            file, stem = self._files[name], _stem(name)
            if not own[name] or stem.endswith(("-key", "-value")):
                own[name][chosen_subjects.get(name, stem)] = None
            for chosen in own[name]:
                with _blaming(file.path):
                    subjects.check(chosen)
                if chosen in entries:
                    raise FileError(file.path, f"{entries[chosen].path} has the same subject, {chosen}. Rename one")
                entries[chosen] = Entry(file.path, chosen, file.content, self._schemas[name], references[name])
        return _in_reference_order(entries)

    @staticmethod
    def _subject_of_import(imported: str, target: _File) -> str:
        """Returns the subject for an imported file.

        As in Confluent's serializers, that is Protobuf's import path or Avro's full name. For JSON Schema it is the
        file's path in the folder.
        """
        return {PROTOBUF: imported, JSON: target.name}.get(target.type) or target.declared[0]

    def _parse(self, name: str, importers: tuple[str, ...]) -> None:
        if name in self._schemas:
            return
        file = self._file(name)
        if name in importers:
            cycle = " -> ".join([*importers[importers.index(name) :], name])
            raise FileError(file.path, f"the imports form a cycle ({cycle}). Put the types of the cycle in one file")
        if len(importers) >= MAX_REFERENCE_DEPTH:
            raise FileError(file.path, f"it ends a chain of more than {MAX_REFERENCE_DEPTH} imports. Shorten the chain")
        targets: dict[str, str] = {}
        for imported in file.imports:
            target = self._resolve(file, imported)
            if target == name and file.type == JSON:
                problem = f"it refers to itself as {imported[:200]!r}, but a registry does not know a file's name"
                raise FileError(file.path, f'{problem}. Start each such $ref with "#"')
            # One reference to an Avro file imports all of its types, and some clients reject a second reference to it.
            if file.type != AVRO or target not in targets.values():
                targets[imported] = target
                self._parse(target, (*importers, name))
        self._targets[name] = targets
        self._schemas[name] = None if file.content.references else self._parsed(file, targets)

    def _parsed(self, file: _File, targets: dict[str, str]) -> Schema:
        references: dict[str, Schema] = {}
        for imported, target in targets.items():
            if (schema := self._schemas[target]) is None:
                raise FileError(
                    file.path, f"it imports {target}, a REST body with references. Save it as a schema file"
                )
            if file.type != schema.TYPE:
                raise FileError(file.path, f"it is {file.type}, and imports {target}, which is {schema.TYPE}")
            references[imported] = schema
        with _blaming(file.path, file.content):
            parsed = schema_class(file.type).parse(file.content.text, references)
        self._warnings[file.name] += [
            f"{file.path}: {text.removesuffix('.')}" for text in format_rules.warnings(parsed)
        ]
        return parsed

    def _resolve(self, file: _File, imported: str) -> str:
        """Returns the name of the file that an import means."""
        beside = posixpath.join(posixpath.dirname(file.name), unquote(imported) if file.type == JSON else imported)
        paths = {PROTOBUF: [imported, beside], JSON: [beside]}.get(file.type, [])
        for name in (_composed(posixpath.normpath(path)) for path in paths):
            if type_of_name(name) == file.type and self._exists(name):
                return name
        declaring: list[_File] = []
        if file.type != PROTOBUF:
            with _blaming(file.path):
                wanted = urljoin(file.declared[0], imported) if file.type == JSON and file.declared else imported
            declaring = self._declarations.get((file.type, wanted), [])
            # A .json file beside an .avsc file is often a copy of it, for curl.
            declaring = [other for other in declaring if type_of_name(other.name) == file.type] or declaring
            declaring = [other for other in declaring if other.declared[0] == wanted] or declaring
        if len(declaring) > 1:
            both = f"{declaring[0].name} and {declaring[1].name}"
            raise FileError(file.path, f"it uses {imported[:200]!r}, which both {both} define. Define it once")
        if not declaring and file.type == JSON and (relative := _RELATIVE_FILE_URL.fullmatch(imported)):
            return self._resolve(file, relative[1])
        if not declaring:
            advice = self._advice
            if self._unreadable:
                advice = f"Perhaps it is in a file that cannot be read: {self._unreadable[0]}"
            raise _MissingImport(
                file.path, f"it uses {imported[:200]!r}, which is in no file of {self._root}. {advice}"
            )
        return declaring[0].name

    def _exists(self, name: str) -> bool:
        if name not in self.paths and not self._is_whole and not name.startswith(("/", "../")):
            path = self._root / name
            # Skip names with a colon or a backslash, because on Windows they could lead out of the folder.
            if not ({":", "\\"} & set(name)) and os.path.isfile(path):
                self.paths[name] = path
        return name in self.paths

    @cached_property
    def _declarations(self) -> dict[tuple[str, str], list[_File]]:
        declarations = defaultdict(list)
        for name in [name for name in self.paths if type_of_name(name) != PROTOBUF]:
            try:
                file = self._file(name)
            except FileError as error:
                if self._is_whole:
                    raise
                self._unreadable.append(error)
                continue
            for declared in file.declared:
                declarations[file.type, declared].append(file)
        return declarations

    def _file(self, name: str) -> _File:
        if name not in self._files:
            with _blaming(self.paths[name]):
                self._check_path(name)
                self._files[name] = self._read(name, self.paths[name])
        return self._files[name]

    def _check_path(self, name: str) -> None:
        path = self.paths[name]
        if name not in self._given and not Path(os.path.realpath(path)).is_relative_to(os.path.realpath(self._root)):
            raise ValueError(f"it is a link that leads out of {self._root}. Copy the file into that folder")
        if not path.is_file():
            raise ValueError("it is not a regular file")

    def _read(self, name: str, path: Path) -> _File:
        not_a_schema = None
        try:
            content = read_schema_path(path, self._warnings[name].append)
        except NotASchema as error:  # a $ref may still point into it
            content, not_a_schema = SchemaFile(JSON, error.text), str(error)
        if content.references:
            return _File(name, path, content, [], [])
        try:
            with _blaming(path, content):
                imports = schema_class(content.type).imports(content.text)
                return _File(name, path, content, imports, _declared(content.type, content.text), not_a_schema)
        except FileError:
            if not_a_schema is None:
                raise
            return _File(name, path, content, [], [], not_a_schema)  # parsing reports the error if the file is imported


def _declared(schema_type: str, text: str) -> list[str]:
    """Returns the names by which other files can refer to a schema. Schema.names() would need its imports first."""
    if schema_type == AVRO:
        from pykbroker.schemas.avro.parser import Parser

        return list(Parser(text, {}, is_new=False).declared)
    if schema_type == JSON:
        from pykbroker.schemas.json_schema.document import Document

        return list(filter(None, [Document(text, {}).uri]))
    return []
