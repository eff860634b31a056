"""The folders in which imports are searched, and a record of the search for the caches of its result."""

import os
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

from pykbroker.workbench.registry.transfer.build_output import IGNORE_FILE, BuildOutput, is_output_folder
from pykbroker.workbench.serde.schema_file import type_of_name

_MAX_LEVELS_WITHOUT_REPOSITORY = 2
_SKIPPED_FOLDERS = ("node_modules", "__pycache__")


class ProtoPath:
    """`folders` are the include folders of all formats. They are searched in their order.

    `subjects` has the subjects that a project gives to files, by their real paths.

    The result of a search holds as long as the `read` files are unchanged, and none of the `absent` paths exists.
    `read` also has the folders that were listed.
    """

    def __init__(self, folders: Iterable[str | os.PathLike[str]] = ()) -> None:
        self.folders = [Path(folder) for folder in folders]
        self.subjects: dict[Path, list[str]] = {}
        self.read: dict[Path, None] = {}
        self.absent: dict[Path, None] = {}
        self._rules: dict[Path, BuildOutput] = {}  # by folder

    def subjects_of(self, path: Path) -> list[str]:
        return self.subjects.get(path.resolve(), []) if self.subjects else []

    def has(self, folder: Path, name: str) -> bool:
        """Returns whether the relative path `name` leads from `folder` to a file."""
        # On Windows, a colon or a backslash could lead to any other place.
        if name.startswith("/") or {":", "\\", "\0"} & set(name):
            return False
        if os.path.isfile(folder / name):
            return True
        for part in name.split("/"):  # the first missing folder stands for all imports below it
            if not os.path.exists(folder := folder / part):
                self.absent[Path(os.path.abspath(folder))] = None
                break
        return False

    def include_folder_of(self, path: Path) -> Path | None:
        """Returns the real path of the first include folder that contains the file."""
        parent = path.parent.resolve()
        return next((folder for folder in map(Path.resolve, self.folders) if parent.is_relative_to(folder)), None)

    def all_in(self, folder: Path) -> Iterator[Path]:
        return self._walk(folder, None)

    def sources_in(self, folder: Path) -> Iterator[Path]:
        """Yields the schema files at any depth without the build output, which may be stale."""
        return self._walk(folder, self._rules_in(folder))

    def sources_in_named(self, folder: Path) -> Iterator[Path]:
        """Works like sources_in(), for a folder that the user has named although it may be ignored as a whole.

        That is done by a .gitignore above it, or by `*` in its own. So neither applies.
        The files directly in it are always sources.
        """
        rules = BuildOutput().within(folder, self._ignore_text(folder))
        is_all_ignored = rules.has(folder / "any name", is_folder=True)
        return self._walk(folder, BuildOutput() if is_all_ignored else rules, is_named=True)

    def is_build_output(self, path: Path) -> bool:
        folders = related_folders(path)
        return any(
            self._rules_in(folder).has(entry, is_folder=entry in folders)
            for folder, entry in zip(folders, [path.parent.resolve() / path.name, *folders], strict=False)
        )

    def _rules_in(self, folder: Path) -> BuildOutput:
        if folder not in self._rules:
            rules = BuildOutput()
            for parent in reversed(related_folders(folder / IGNORE_FILE)):
                rules = rules.within(parent, self._ignore_text(parent))
            self._rules[folder] = rules
        return self._rules[folder]

    def _walk(self, folder: Path, rules: BuildOutput | None, *, is_named: bool = False) -> Iterator[Path]:
        """Yields the schema files at any depth. Skips hidden names, packages, unreadable folders and output."""
        rules_by_folder = {folder: rules}
        for top, folders, names in os.walk(folder):
            self.read[parent := Path(top)] = None
            if (own := rules_by_folder.pop(parent)) and parent != folder:
                own = own.within(parent, self._ignore_text(parent))
            folders[:] = _sources(parent, folders, own, are_folders=True)
            rules_by_folder |= {parent / name: own for name in folders}
            own = None if is_named and parent == folder else own
            yield from (parent / name for name in _sources(parent, filter(type_of_name, names), own, are_folders=False))

    def _ignore_text(self, folder: Path) -> str:
        """Returns the folder's .gitignore. As for Git, one that cannot be read counts as empty."""
        if not (self.has(folder, IGNORE_FILE) and os.access(path := folder / IGNORE_FILE, os.R_OK)):
            return ""
        self.read[path] = None
        return path.read_text("utf-8-sig", "surrogateescape")


def _sources(folder: Path, names: Iterable[str], rules: BuildOutput | None, *, are_folders: bool) -> list[str]:
    visible = (name for name in sorted(names) if _is_searched(name))
    return [name for name in visible if not (rules and rules.has(folder / name, is_folder=are_folders))]


def _is_searched(name: str) -> bool:
    return name[0] != "." and name not in _SKIPPED_FOLDERS


def tracked_sources(folder: Path) -> list[Path]:
    """Returns the schema files below a folder that Git tracks although it ignores them. Without Git, there are none."""
    import shutil
    import subprocess

    if (git := shutil.which("git")) is None:
        return []
    # Outside a repository, git fails and lists nothing.
    command = [git, "-C", str(folder), "-c", "core.fsmonitor="]  # a repository's monitor is a program of its choice
    command += ["ls-files", "-z", "--cached", "--ignored", "--exclude-standard"]
    listed = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False).stdout
    names = (Path(name) for name in os.fsdecode(listed).split("\0") if type_of_name(name))
    return [
        folder / name
        for name in names
        if all(map(_is_searched, name.parts))
        and os.path.isfile(folder / name)
        and not any(is_output_folder(folder / parent) for parent in name.parents[:-1])
    ]


def is_in(path: Path, folder: Path) -> bool:
    return Path(os.path.abspath(path)).is_relative_to(os.path.abspath(folder))


def related_folders(path: Path) -> list[Path]:
    """Returns the folders around a file whose whole content may be searched, the nearest first.

    They end with the repository or the project, because an unrelated file could define a type of the same name.
    """
    home, folders = Path(os.path.expanduser("~")).resolve(), []
    for folder in (path.parent.resolve() / path.name).parents[:-1]:
        if home.is_relative_to(folder) or folder.stat().st_mode & stat.S_ISVTX:  # shared, as /tmp is
            break
        folders.append(folder)
    for marker in (".git", "pykbroker.toml"):
        for count, folder in enumerate(folders, 1):
            if os.path.exists(folder / marker):
                return folders[:count]
    folders = folders[: 1 + _MAX_LEVELS_WITHOUT_REPOSITORY]
    for count, folder in enumerate(folders, 1):
        # A temporary folder is private, and its siblings belong to other tests or programs.
        if stat.S_IMODE(folder.stat().st_mode) == stat.S_IRWXU:
            return folders[:count]
    return folders


def is_below(imported: str) -> bool:
    """Returns whether an import stays below the folder in which it is searched, as protoc requires."""
    return not imported.startswith("/") and ".." not in imported.split("/")


def folders_above(path: Path) -> Iterator[Path]:
    """Yields the file's folder, and then those above it up to the first that cannot be read."""
    yield path.parent
    here = None if path.is_absolute() else Path.cwd()
    for folder in Path(os.path.abspath(path)).parents[1:]:
        if not os.access(folder, os.R_OK):
            return
        yield folder.relative_to(here) if here and folder.is_relative_to(here) else folder
