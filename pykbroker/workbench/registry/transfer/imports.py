"""Reads the schema files of a folder, finds their imports, and parses each file with those.

Every problem is a FileError that names the file. An import is searched

1. in the root, and beside the importing file. The root is the given folder, or see root_of().
2. in the include folders of the ProtoPath. For Protobuf they come first, as with protoc.
3. in the folders above the importing file, the nearest first.

The search for a declared name skips build output that the user has not named, because it may be stale.
Protobuf imports a path, Avro a name that a file declares, and JSON Schema either of them.
A Protobuf import that is not found is left out if none of its types is used, as when it only declares options.
"""

import filecmp
import os
import posixpath
import re
import unicodedata
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, NoReturn, cast
from urllib.parse import unquote, urljoin

from pykbroker.text import words
from pykbroker.text.files import decode_unchecked
from pykbroker.workbench.registry import format_rules
from pykbroker.workbench.registry.transfer.build_output import is_output_folder
from pykbroker.workbench.registry.transfer.proto_path import (
    ProtoPath,
    folders_above,
    is_below,
    related_folders,
    tracked_sources,
)
from pykbroker.workbench.schemas.base import (
    AVRO,
    JSON,
    MAX_REFERENCE_DEPTH,
    MAX_SCHEMA_LENGTH,
    PROTOBUF,
    Schema,
    UnknownType,
)
from pykbroker.workbench.schemas.formats import TYPE_OF_SUFFIX, schema_class
from pykbroker.workbench.serde.schema_file import NotASchema, SchemaFile, read_schema_path, type_of_name
from pykbroker.workbench.serde.schema_type import guess_type

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema

SUFFIXES = ", ".join(TYPE_OF_SUFFIX)
IDL_SUFFIX = ".avdl"
_MAX_LISTED_IMPORTS = 10
PROTO_PATH_ADVICE = "give its include folder with --proto-path, or with proto_path in a project or a test"
_RELATIVE_FILE_URL = re.compile(r"file:(?://)?([^/:][^:]*)")  # not standard, but many validators accept it


class FileError(Exception):
    """A schema file cannot be read or registered."""

    def __init__(self, path: Path, problem: object) -> None:
        super().__init__(f"{path}: {problem}")


class SourceFile(NamedTuple):
    """A schema file. `name` is its path in the folder, with slashes, or its absolute path if it is outside.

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


class _Declarations(NamedTuple):
    """The files of one place. `files` is keyed by format and declared name, and `unreadable` by file name."""

    files: dict[tuple[str, str], list[SourceFile]]
    unreadable: dict[str, FileError]


_Listing = Callable[[Path], Iterable[Path]]  # returns the files to search below a folder


@contextmanager
def blaming(path: Path, content: SchemaFile | None = None, warnings: Iterable[str] = ()) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise FileError(Path(error.filename or path), error.strerror) from None
    except ValueError as error:
        raise _invalid(path, error, content, warnings) from None


def _invalid(path: Path, error: ValueError, content: SchemaFile | None, warnings: Iterable[str]) -> FileError:
    """Adds the file's warnings to an error, because they may name its cause."""
    problem = f"{error}{'' if content is None else _format_advice(path, content)}"
    for warning in dict.fromkeys(warnings):  # a faulty file can be read more than once
        problem = f"{words.ended(problem)} Warning: {warning}"
    return FileError(path, problem)


def _format_advice(path: Path, content: SchemaFile) -> str:
    """Returns a sentence if a file may have been parsed in the wrong format."""
    if content.body is not None:
        return f" The file is a REST body, whose schema was read as {content.type}."
    if type_of_name(path.name) is None:
        return f" It was read as {content.type}. Its name can show the format: end it with one of {SUFFIXES}."
    if content.type == AVRO and guess_type(content.text) == JSON:
        return " If it is a JSON Schema, end its name with .json."
    if content.type == JSON and guess_type(content.text) == AVRO:
        return " If it is Avro, end its name with .avsc."
    return ""


def _composed(name: str) -> str:
    """Returns the name in Unicode's form NFC, because macOS can store it decomposed."""
    return unicodedata.normalize("NFC", name)


def _raise(error: OSError) -> NoReturn:
    raise error


def root_of(path: Path, folder_at: Callable[[Path], Folder]) -> Folder:
    """Returns the folder from which a given file's imports are searched.

    Protobuf's paths start at a common root, which is the nearest folder that has all imports. Otherwise it is the
    file's own folder.
    """
    roots = map(folder_at, folders_above(path) if type_of_name(path.name) == PROTOBUF else ())
    return next((root for root in roots if root.has_imports_of(path)), None) or folder_at(path.parent)


class Folder:
    """The schema files below `root`. Unless `is_whole` is true, only the given files and their imports are used.

    If `is_for_type` is true, nothing is registered, so even a faulty Protobuf import matters only if it is needed.
    """

    def __init__(
        self,
        root: Path,
        warn: Callable[[str], None],
        search: ProtoPath,
        *,
        is_whole: bool = False,
        is_for_type: bool = False,
    ) -> None:
        self.root, self.warn, self._search = root, warn, search
        self._is_whole, self._is_for_type = is_whole, is_for_type
        self._bounds: dict[str, Path | None] = {}  # the folder that a link must not leave, if it is not the root
        self._missing: dict[str, None] = {}  # the Protobuf imports that were left out
        self._faults: dict[str, FileError] = {}  # of imported files, by name
        self._files: dict[str, SourceFile] = {}
        self._warnings: dict[str, list[str]] = defaultdict(list)  # reported only if the file is used
        self.targets: dict[str, dict[str, str]] = {}  # file → name of an import → the imported file
        self.schemas: dict[str, Schema | None] = {}  # by file name
        self._unreadable: list[FileError] = []
        self._declared_below: dict[tuple[Path, _Listing, str, str], _Declarations] = {}
        self.skipped_links: list[Path] = []  # to folders
        self.idl_files: list[Path] = []
        with blaming(root):
            self.paths = dict(sorted(self._walk()))
            self.output = self._take_output() if is_whole else {}

    def _walk(self) -> Iterator[tuple[str, Path]]:
        for parent, folders, names in os.walk(self.root, onerror=_raise):
            folders[:] = [name for name in folders if self._is_whole and not name.startswith(".")]
            self.skipped_links += [Path(parent, name) for name in folders if os.path.islink(os.path.join(parent, name))]
            paths = [Path(parent, name) for name in names if not name.startswith(".")]
            self.idl_files += [path for path in paths if path.suffix.lower() == IDL_SUFFIX]
            for path in (path for path in paths if type_of_name(path.name)):
                yield _composed(path.relative_to(self.root).as_posix()), path

    def _take_output(self) -> dict[str, Path]:
        """Removes the build output from `paths`, and returns it without the copies of sources."""
        sources = set(self._search.sources_in_named(self.root))
        if sources.issuperset(self.paths.values()):
            return {}
        sources.update(tracked_sources(self.root))
        namesakes = defaultdict(list)
        for path in sources:
            namesakes[path.name].append(path)
        included = {path.resolve() for folder in self._search.folders for path in self._search.sources_in_named(folder)}
        output = {}
        for name, path in list(self.paths.items()):
            if path in sources:
                continue
            is_built = any(is_output_folder(self.root / parent) for parent in Path(name).parents[:-1])
            if any(is_built or filecmp.cmp(path, source, shallow=False) for source in namesakes[path.name]):
                del self.paths[name]
            elif path.resolve() not in included:
                output[name] = self.paths.pop(name)
        return output

    def add_given(self, path: Path) -> str:
        name = _composed(Path(os.path.abspath(path)).relative_to(os.path.abspath(self.root)).as_posix())
        self.paths[name], self._bounds[name] = path, None
        return name

    def has_imports_of(self, path: Path) -> bool:
        """Returns whether a Protobuf file and its imports need no folder above the root."""
        names = [self.add_given(path)]
        for name in names:
            try:
                file = self.file(name)
            except FileError:  # parsing reports it
                continue
            for imported in file.imports:
                if (target := self._included(file, imported) or self._nearby(file, imported)) is None:
                    return False
                if target not in names:
                    names.append(target)
        return True

    def with_imports(self, names: Iterable[str]) -> dict[str, None]:
        """Parses the files, and returns their names, each after those that it imports."""
        ordered: dict[str, None] = {}

        def add(name: str) -> None:
            if name not in ordered:
                for target in self.targets[name].values():
                    add(target)
                ordered[name] = None

        for name in names:
            self._parse(name, ())
            add(name)
        return ordered

    def warnings_of(self, name: str) -> list[str]:
        return list(self._warnings[name])

    def _parse(self, name: str, importers: tuple[str, ...]) -> None:
        if name in self.schemas:
            return
        file = self.file(name)
        if name in importers:
            cycle = " -> ".join([*importers[importers.index(name) :], name])
            raise FileError(file.path, f"the imports form a cycle ({cycle}). Put the types of the cycle in one file")
        if len(importers) >= MAX_REFERENCE_DEPTH:
            raise FileError(file.path, f"it ends a chain of more than {MAX_REFERENCE_DEPTH} imports. Shorten the chain")
        if file.type == PROTOBUF and not file.content.references:
            self._parse_protobuf(file, (*importers, name))
            return
        targets: dict[str, str] = {}
        for imported in file.imports:
            if (target := self._find(file, imported)) is None:
                raise self._not_in_folder(file, imported)
            if target == name and file.type == JSON:
                problem = f"it refers to itself as {imported[:200]!r}, but a registry does not know a file's name"
                raise FileError(file.path, f'{problem}. Start each such $ref with "#"')
            # One reference to an Avro file imports all of its types, and some clients reject a second reference to it.
            if file.type != AVRO or target not in targets.values():
                targets[imported] = target
                self._parse(target, (*importers, name))
        self.targets[name] = targets
        self.schemas[name] = None if file.content.references else self._parsed(file, targets)

    def _parse_protobuf(self, file: SourceFile, importers: tuple[str, ...]) -> None:
        """Parses a file with those of its imports that can be used, and fails only if it needs another."""
        targets: dict[str, str] = {}
        missing, faults = [], []
        for imported in file.imports:
            if (target := self._find(file, imported)) is None:
                if not is_below(imported):
                    raise self._not_in_folder(file, imported)
                missing.append(imported)
            elif fault := self._fault_of(target, importers):
                faults.append(fault)
            else:
                targets[imported] = target
        self._missing |= dict.fromkeys(missing)
        try:
            schema = self._parsed(file, targets)
        except UnknownType as error:
            raise self._unknown_type(file, error, missing, faults) from None
        self.targets[file.name], self.schemas[file.name] = targets, schema
        warnings = self._warnings[file.name]
        warnings += [f"{file.path} is read without an import that it does not need: {fault}" for fault in faults]
        # Options change no value, and their files are often only in the cache of a package manager.
        if missing and not (self._is_for_type and cast("ProtobufSchema", schema).has_custom_options):
            warnings.append(
                f"{file.path} is read without {words.names(missing)}, which cannot be found. It needs no type from "
                f"there. To use such a file, {PROTO_PATH_ADVICE}"
            )

    def _fault_of(self, name: str, importers: tuple[str, ...]) -> FileError | None:
        """Parses an imported file. Returns its error if the importer may do without the file, and else raises it."""
        if name not in self._faults:
            try:
                self._parse(name, importers)
            except FileError as error:
                if not self._is_for_type or name in importers:
                    raise
                self._faults[name] = error
        return self._faults.get(name)

    def _unknown_type(
        self, file: SourceFile, error: UnknownType, missing: list[str], faults: list[FileError]
    ) -> FileError:
        if faults and not missing:
            return faults[0]
        # The type may also be in a file that an imported one imports publicly.
        if not (missing := missing or list(self._missing)):
            return _invalid(file.path, error, file.content, self._warnings[file.name])
        # A file's path usually repeats its package, so the likeliest import comes first.
        parts = set(error.name.lower().split("."))
        missing = sorted(missing, key=lambda path: -len(parts.intersection(re.split("[/.]", path.lower()))))
        listed = words.listed([words.name(path) for path in missing[:_MAX_LISTED_IMPORTS]])
        problem = (
            f"it uses the type {error.name[:200]}, which no imported file declares. {listed} cannot be "
            f"found in {os.path.abspath(file.path.parent)} or a folder above it. For a file in another place, "
            f"{PROTO_PATH_ADVICE}"
        )
        return FileError(file.path, f"{problem}. Another import is faulty: {faults[0]}" if faults else problem)

    def _parsed(self, file: SourceFile, targets: dict[str, str]) -> Schema:
        references: dict[str, Schema] = {}
        for imported, target in targets.items():
            if (schema := self.schemas[target]) is None:
                raise FileError(
                    file.path, f"it imports {target}, a REST body with references. Save it as a schema file"
                )
            if file.type != schema.TYPE:
                raise FileError(file.path, f"it is {file.type}, and imports {target}, which is {schema.TYPE}")
            references[imported] = schema
        try:
            parsed = schema_class(file.type).parse(file.content.text, references)
        except UnknownType:
            raise
        except ValueError as error:
            raise _invalid(file.path, error, file.content, self._warnings[file.name]) from None
        self._warnings[file.name] += [
            f"{file.path}: {text.removesuffix('.')}" for text in format_rules.warnings(parsed)
        ]
        return parsed

    def _find(self, file: SourceFile, imported: str) -> str | None:
        """Returns the name of the file that an import means."""
        with blaming(file.path):
            return next(filter(None, self._candidates(file, imported)), None)

    def _candidates(self, file: SourceFile, imported: str) -> Iterator[str | None]:
        """Yields the result of each place in the order of the search, so that the costly ones are seldom reached."""
        if file.type == PROTOBUF:
            yield self._included(file, imported)
            yield self._nearby(file, imported)
            yield self._above(file, imported, folders_above(file.path))
            return
        if not os.path.isabs(file.name) and not os.path.isabs(unquote(imported)):
            yield self._nearby(file, imported)
        yield self._declaring(file, imported, self._declarations)
        if file.type == JSON and (relative := _RELATIVE_FILE_URL.fullmatch(imported)):
            yield self._find(file, relative[1])
        path, search = unquote(imported), self._search
        yield self._above(file, path, [file.path.parent])
        yield self._included(file, path)
        for folder in search.folders:
            yield self._declaring(
                file, imported, self._declarations_below(folder.resolve(), file, search.sources_in_named)
            )
        yield self._above(file, path, related_folders(file.path))
        # A generated or downloaded schema may import others of its kind.
        related = related_folders(file.path)
        listing = search.all_in if search.is_build_output(file.path) else search.sources_in
        for folder in related:
            yield self._declaring(file, imported, self._declarations_below(folder, file, listing))
        for folder in (*map(Path.resolve, search.folders), *related):
            yield self._declaring(file, imported, self._declarations_below(folder, file, tracked_sources))

    def _declaring(self, file: SourceFile, imported: str, declarations: _Declarations) -> str | None:
        """Returns the name of the file that declares an Avro type or a `$id`. Raises FileError if several do."""
        wanted = urljoin(file.declared[0], imported) if file.type == JSON and file.declared else imported
        declaring = declarations.files.get((file.type, wanted), [])
        # A copy in another folder must not take the place of a broken file.
        for name, error in declarations.unreadable.items():
            is_replaced = any(other.path.parent == self.paths[name].parent for other in declaring)
            if not is_replaced and self._seems_to_declare(name, file, wanted):
                problem = f"it uses {imported[:200]!r}, which seems to be in a file that cannot be read"
                raise FileError(file.path, f"{problem}: {error}")
        # A .json file beside an .avsc file is often a copy of it, for curl.
        declaring = [other for other in declaring if type_of_name(other.name) == file.type] or declaring
        declaring = [other for other in declaring if other.declared[0] == wanted] or declaring
        for other in declaring[1:]:
            # Modules often have their own copies of a shared schema.
            if not os.path.isabs(other.name) or other.content != declaring[0].content:
                problem = f"it uses {imported[:200]!r}, which both {declaring[0].name} and {other.name} define"
                choice = "" if declarations is self._declarations else f", or choose one: {PROTO_PATH_ADVICE}"
                raise FileError(file.path, f"{problem}. Define it once{choice}")
        return declaring[0].name if declaring else None

    def _not_in_folder(self, file: SourceFile, imported: str) -> FileError:
        advice = f"Correct the name, or {PROTO_PATH_ADVICE}"
        if self._unreadable:
            advice += f". Perhaps it is in a file that cannot be read: {self._unreadable[0]}"
        folder = self.root if self.root.name else self.root.absolute()
        return FileError(file.path, f"it uses {imported[:200]!r}, which is in no source file of {folder}. {advice}")

    def _nearby(self, file: SourceFile, imported: str) -> str | None:
        """Returns the name of the imported file, if its path leads to one from the root or from the importer."""
        beside = posixpath.join(posixpath.dirname(file.name), unquote(imported) if file.type == JSON else imported)
        paths = {PROTOBUF: [imported, beside], JSON: [beside]}.get(file.type, [])
        names = (_composed(posixpath.normpath(path)) for path in paths)
        return next((name for name in names if type_of_name(name) == file.type and self._exists(name)), None)

    def _exists(self, name: str) -> bool:
        if name not in self.paths and not self._is_whole and is_below(name) and self._search.has(self.root, name):
            self.paths[name] = self.root / name
        return name in self.paths

    def _included(self, file: SourceFile, imported: str) -> str | None:
        """Follows links, as protoc does, because the user has chosen these folders."""
        for folder in self._search.folders if is_below(imported) else ():
            if name := self._add_import(file, folder, imported):
                self._bounds[name] = None
                return name
        return None

    def _above(self, file: SourceFile, imported: str, folders: Iterable[Path]) -> str | None:
        """Searches a path in `folders`. A path with `..` starts only at the importer.

        A schema must not publish just any file in a registry. So only in an include folder may `..` end outside a
        given folder, or a file outside the root be JSON that is no schema.
        """
        for folder in folders if is_below(imported) else [file.path.parent]:
            if name := self._add_import(file, folder, imported):
                bound = Path(os.path.commonpath(map(os.path.abspath, (folder, folder / imported))))
                self._bounds.setdefault(name, bound)
                if self._search.include_folder_of(self.paths[name]):
                    return name
                if self._is_whole and not is_below(imported):
                    return None
                if file.type != JSON or not self.file(name).not_a_schema:
                    return name
        return None

    def _add_import(self, file: SourceFile, folder: Path, imported: str) -> str | None:
        """Returns the name of the file at an imported path, or None if `folder` lacks it."""
        if type_of_name(imported) != file.type or not self._search.has(folder, imported):
            return None
        name = self._name_of(Path(os.path.normpath(folder.resolve() / imported)))
        self.paths.setdefault(name, folder / imported)
        return name

    def _name_of(self, path: Path) -> str:
        root = self.root.resolve()
        return _composed((path.relative_to(root) if path.is_relative_to(root) else path).as_posix())

    def relative_paths(self, names: Collection[str]) -> dict[str, str]:
        """Returns a distinct path for each file, which does not depend on where the repository is.

        It starts at the given folder, or else at an include folder, or else at the nearest folder that has the root
        and the remaining files.
        """
        root = Path(_composed(str(self.root.resolve())))
        outside = {name: self._search.include_folder_of(self.paths[name]) for name in names if os.path.isabs(name)}
        common = Path(os.path.commonpath([root, *(name for name, folder in outside.items() if folder is None)]))
        by_path: dict[str, str] = {}
        for name in sorted(names, key=lambda name: (name in outside, name)):
            start = outside.get(name) or (root if self._is_whole and name not in outside else common)
            parts = (root / name).parts
            paths = ("/".join(parts[skipped:]) for skipped in range(min(len(start.parts), len(parts) - 1), -1, -1))
            by_path[next(path for path in paths if path not in by_path)] = name
        return {name: path for path, name in by_path.items()}

    @cached_property
    def _declarations(self) -> _Declarations:
        names = [name for name in self.paths if type_of_name(name) != PROTOBUF and not os.path.isabs(name)]
        return self._declarations_of(names, must_be_valid=self._is_whole)

    def _declarations_below(self, folder: Path, importer: SourceFile, listing: _Listing) -> _Declarations:
        """Reads only the files with the suffix of the importer or of its format, because JSON files abound."""
        suffix_types = importer.type, type_of_name(importer.name) or importer.type
        if (key := (folder, listing, *suffix_types)) not in self._declared_below:
            names = []
            for path in (path for path in listing(folder) if type_of_name(path.name) in suffix_types):
                if os.path.isabs(name := self._name_of(path)) or not self._is_whole:
                    self.paths.setdefault(name, path)
                    self._bounds.setdefault(name, None if self._search.include_folder_of(path) else folder)
                    names.append(name)
            self._declared_below[key] = self._declarations_of(names, must_be_valid=False)
        return self._declared_below[key]

    def _declarations_of(self, names: list[str], *, must_be_valid: bool) -> _Declarations:
        declarations = _Declarations(defaultdict(list), {})
        for name in names:
            try:
                file = self.file(name)
            except FileError as error:
                if must_be_valid:
                    raise
                self._unreadable.append(error)
                declarations.unreadable[name] = error
                continue
            for declared in file.declared:
                declarations.files[file.type, declared].append(file)
        return declarations

    def _seems_to_declare(self, name: str, importer: SourceFile, wanted: str) -> bool:
        """Returns whether the text of a broken file has the wanted name, or else whether the file is named after it."""
        path = self.paths[name]
        try:
            self.check_path(name)
            with path.open("rb") as stream:
                text = decode_unchecked(stream.read(MAX_SCHEMA_LENGTH))
        except OSError, ValueError:
            return False
        if importer.type == JSON:
            key, short = r"\$?id", posixpath.splitext(re.split("[/:]", wanted)[-1])[0]
            pattern = re.escape(wanted)
        else:
            key, (namespace, _, short) = "name", wanted.rpartition(".")
            pattern = f"{re.escape(wanted)}|{re.escape(short)}"
            if "namespace" in text and not (namespace and namespace in text):
                return False
        is_namesake = path.stem.lower() in (short.lower(), wanted.lower()) and path.suffix == importer.path.suffix
        return is_namesake or bool(re.search(rf"""(?<!\w){key}\W{{1,80}}(?:{pattern})#?["']""", text))

    def file(self, name: str) -> SourceFile:
        if name not in self._files:
            self._search.read[Path(os.path.abspath(self.paths[name]))] = None
            with blaming(self.paths[name]):
                self.check_path(name)
                self._files[name] = self._read(name, self.paths[name])
        return self._files[name]

    def check_path(self, name: str) -> None:
        path, bound = self.paths[name], self._bounds.get(name, self.root)
        if bound and not Path(os.path.realpath(path)).is_relative_to(os.path.realpath(bound)):
            raise ValueError(f"it is a link that leads out of {bound}. Copy the file into that folder")
        if not path.is_file():
            raise ValueError("it is not a regular file")

    def _read(self, name: str, path: Path) -> SourceFile:
        not_a_schema = None
        try:
            content = read_schema_path(path, self._warnings[name].append)
        except NotASchema as error:  # a $ref may still point into it
            content, not_a_schema = SchemaFile(JSON, error.text), str(error)
        if content.references:
            return SourceFile(name, path, content, [], [])
        try:
            with blaming(path, content, self._warnings[name]):
                imports = schema_class(content.type).imports(content.text)
                return SourceFile(
                    name, path, content, imports, declared_names(content.type, content.text), not_a_schema
                )
        except FileError:
            if not_a_schema is None:
                raise
            return SourceFile(
                name, path, content, [], [], not_a_schema
            )  # parsing reports the error if the file is imported


def declared_names(schema_type: str, text: str) -> list[str]:
    """Returns the names by which other files can refer to a schema. Schema.names() would need its imports first."""
    if schema_type == AVRO:
        from pykbroker.workbench.schemas.avro.parser import Parser

        return list(Parser(text, {}, is_new=False).declared)
    if schema_type == JSON:
        from pykbroker.workbench.schemas.json_schema.document import Document

        return list(filter(None, [Document(text, {}).uri]))
    return []
