"""Reads schema files, resolves their imports among each other, and orders them in the same way on every machine.

An import never leads out of the folder. Every problem is a FileError that names the file.
"""

import os
import posixpath
import unicodedata
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import NamedTuple, NoReturn
from urllib.parse import unquote, urljoin

from pykbroker.config.sources.text_file import decode
from pykbroker.registry import subjects
from pykbroker.schemas.base import AVRO, JSON, MAX_REFERENCE_DEPTH, MAX_SCHEMA_LENGTH, PROTOBUF, Schema, SchemaError
from pykbroker.schemas.formats import TYPE_OF_SUFFIX, schema_class
from pykbroker.serde.schema_type import guess_type

_MAX_FILE_BYTES = 4 * MAX_SCHEMA_LENGTH + 4  # UTF-32 with a byte order mark
_SUFFIXES = ", ".join(TYPE_OF_SUFFIX)


class FileError(Exception):
    """A schema file cannot be read or registered."""

    def __init__(self, path: Path, problem: object) -> None:
        super().__init__(f"{path}: {problem}")


class Entry(NamedTuple):
    """A schema to register. `references` has the subject for each imported name."""

    path: Path
    subject: str
    text: str
    schema: Schema
    references: dict[str, str]


class _File(NamedTuple):
    """A schema file. `name` is its path in the folder, with slashes.

    `declared` has the full names of its Avro types, or its JSON Schema `$id`.
    """

    name: str
    path: Path
    type: str
    text: str
    imports: list[str]
    declared: list[str]


def read(path: Path, warn: Callable[[str], None], subject: str | None = None) -> list[Entry]:
    """Returns the schemas of a folder, or of a file and its imports, each after those that it imports.

    `subject` replaces the subject of a single file. Raises FileError.
    """
    with _blaming(path):
        is_folder = path.is_dir()
        path.stat()
    if is_folder:
        if subject is not None:
            raise FileError(path, "--subject is for one file, and this is a folder")
        folder = _Folder(path, warn, None)
        if not folder.paths:
            raise FileError(path, f"it contains no schema file ({_SUFFIXES})")
        return folder.entries(list(folder.paths), None)
    if _type_of(path.name) is None:
        raise FileError(path, f"its name does not show the format: end it with one of {_SUFFIXES}")
    return _Folder(path.parent, warn, path).entries([_composed(path.name)], subject)


@contextmanager
def _blaming(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise FileError(Path(error.filename or path), error.strerror) from None
    except ValueError as error:
        raise FileError(path, error) from None


def _type_of(name: str) -> str | None:
    return TYPE_OF_SUFFIX.get(posixpath.splitext(name)[1].lower())


def _composed(name: str) -> str:
    """Returns the name in Unicode's form NFC, because macOS can store it decomposed."""
    return unicodedata.normalize("NFC", name)


def _stem(name: str) -> str:
    return posixpath.splitext(posixpath.basename(name))[0]


def _raise(error: OSError) -> NoReturn:
    raise error


class _Folder:
    """The schema files below `root`. If the file `only` is given, just that file and its imports are used."""

    def __init__(self, root: Path, warn: Callable[[str], None], only: Path | None) -> None:
        self._root, self._warn, self._only = root, warn, only
        self._files: dict[str, _File] = {}
        self._targets: dict[str, dict[str, str]] = {}  # file → name of an import → the imported file
        self._schemas: dict[str, Schema] = {}  # by file name; each schema comes after those that it imports
        self._unreadable: list[FileError] = []
        self.paths = {} if only is None else {_composed(only.name): only}
        with _blaming(root):
            self.paths = dict(sorted([*self._walk(), *self.paths.items()]))

    def _walk(self) -> Iterator[tuple[str, Path]]:
        for parent, folders, names in os.walk(self._root, onerror=_raise):
            folders[:] = [name for name in folders if self._only is None and not name.startswith(".")]
            for link in (Path(parent, name) for name in folders if os.path.islink(os.path.join(parent, name))):
                self._warn(f"{link} is skipped, because it is a link to a folder")
            for path in (Path(parent, name) for name in names if _type_of(name) and not name.startswith(".")):
                yield _composed(path.relative_to(self._root).as_posix()), path

    def entries(self, names: list[str], subject: str | None) -> list[Entry]:
        for name in names:
            self._parse(name, ())
        own: dict[str, dict[str, None]] = defaultdict(dict)  # the subjects of each file
        references: dict[str, dict[str, str]] = defaultdict(dict)
        for name in self._schemas:
            for imported, target in self._targets[name].items():
                references[name][imported] = self._subject_of_import(imported, self._files[target])
                own[target][references[name][imported]] = None
        entries: dict[str, Entry] = {}
        for name, schema in self._schemas.items():
            file, stem = self._files[name], _stem(name)
            if not own[name] or stem.endswith(("-key", "-value")):
                own[name][subject if subject is not None and name in names else stem] = None
            for chosen in own[name]:
                with _blaming(file.path):
                    subjects.check(chosen)
                if chosen in entries:
                    raise FileError(file.path, f"{entries[chosen].path} has the same subject, {chosen}. Rename one")
                entries[chosen] = Entry(file.path, chosen, file.text, schema, references[name])
        return list(entries.values())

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
            # One reference to an Avro file imports all of its types, and some clients reject a second reference to it.
            if file.type != AVRO or target not in targets.values():
                targets[imported] = target
                self._parse(target, (*importers, name))
        self._targets[name] = targets
        references = {imported: self._schemas[target] for imported, target in targets.items()}
        try:
            self._schemas[name] = schema_class(file.type).parse(file.text, references)
        except SchemaError as error:
            is_avro = file.type == JSON and guess_type(file.text) == AVRO
            raise FileError(file.path, f"{error}{' If it is Avro, end its name with .avsc.' * is_avro}") from None

    def _resolve(self, file: _File, imported: str) -> str:
        """Returns the name of the file that an import means."""
        beside = posixpath.join(posixpath.dirname(file.name), unquote(imported) if file.type == JSON else imported)
        paths = {PROTOBUF: [imported, beside], JSON: [beside]}.get(file.type, [])
        for name in (_composed(posixpath.normpath(path)) for path in paths):
            if _type_of(name) == file.type and self._exists(name):
                return name
        declaring: list[_File] = []
        if file.type != PROTOBUF:
            with _blaming(file.path):
                wanted = urljoin(file.declared[0], imported) if file.type == JSON and file.declared else imported
            declaring = self._declarations.get((file.type, wanted), [])
            declaring = [other for other in declaring if other.declared[0] == wanted] or declaring
        if len(declaring) > 1:
            both = f"{declaring[0].name} and {declaring[1].name}"
            raise FileError(file.path, f"it uses {imported[:200]!r}, which both {both} define. Define it once")
        if not declaring:
            advice = "Correct the name, or put the file that defines it into that folder"
            if self._unreadable:
                advice = f"Perhaps it is in a file that cannot be read: {self._unreadable[0]}"
            elif self._only is not None:
                advice = "If it is in a subfolder or a parent folder, give the folder that contains both files"
            raise FileError(file.path, f"it uses {imported[:200]!r}, which is in no file of {self._root}. {advice}")
        return declaring[0].name

    def _exists(self, name: str) -> bool:
        if name not in self.paths and self._only is not None and not name.startswith(("/", "../")):
            path = self._root / name
            # Skip names with a colon or a backslash, because on Windows they could lead out of the folder.
            if not ({":", "\\"} & set(name)) and os.path.isfile(path):
                self.paths[name] = path
        return name in self.paths

    @cached_property
    def _declarations(self) -> dict[tuple[str, str], list[_File]]:
        declarations = defaultdict(list)
        for name in [name for name in self.paths if _type_of(name) != PROTOBUF]:
            try:
                file = self._file(name)
            except FileError as error:
                if self._only is None:
                    raise
                self._unreadable.append(error)
                continue
            for declared in file.declared:
                declarations[file.type, declared].append(file)
        return declarations

    def _file(self, name: str) -> _File:
        if name not in self._files:
            path, schema_type = self.paths[name], _type_of(name) or ""
            with _blaming(path):
                text = self._text(path)
                imports = schema_class(schema_type).imports(text)
                self._files[name] = _File(name, path, schema_type, text, imports, _declared(schema_type, text))
        return self._files[name]

    def _text(self, path: Path) -> str:
        """Reads a file. Raises OSError or ValueError."""
        if path != self._only and not Path(os.path.realpath(path)).is_relative_to(os.path.realpath(self._root)):
            raise ValueError(f"it is a link that leads out of {self._root}. Copy the file into that folder")
        if not path.is_file():
            raise ValueError("it is not a regular file")
        with path.open("rb") as file:
            raw = file.read(_MAX_FILE_BYTES + 1)
        if len(raw) > _MAX_FILE_BYTES:
            raise ValueError(f"a schema may have at most {MAX_SCHEMA_LENGTH:,} characters")
        text, guessed = decode(raw)
        if guessed:
            self._warn(f"{path}: line {min(guessed)} is not UTF-8, and is read as Latin-1")
        return text.replace("\r\n", "\n").replace("\r", "\n")


def _declared(schema_type: str, text: str) -> list[str]:
    """Returns the names by which other files can refer to a schema. Schema.names() would need its imports first."""
    if schema_type == AVRO:
        from pykbroker.schemas.avro.parser import Parser

        return list(Parser(text, {}, is_new=False).declared)
    if schema_type == JSON:
        from pykbroker.schemas.json_schema.document import Document

        return list(filter(None, [Document(text, {}).uri]))
    return []
