"""Copies the schema files of a git revision into a temporary folder. It only reads the repository."""

import io
import os
import shutil
import subprocess
from collections.abc import Collection, Iterable
from functools import cached_property
from pathlib import Path

from pykbroker.cli.client.screen import UsageError
from pykbroker.text import words
from pykbroker.workbench.registry.transfer.proto_path import is_below

_LINK, _SUBMODULE = "120000", "160000"
_HOOK_VARIABLES = ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE")  # they would override the folder that git is given


class _GitFailed(UsageError):
    pass


def _git(folder: Path, *arguments: str, given: str = "") -> bytes:
    if (git := shutil.which("git")) is None:
        raise UsageError("--against needs git, which is not on the PATH. Install it")
    command = [git, "-C", str(folder), "-c", "core.fsmonitor=", *arguments]
    variables = {name: value for name, value in os.environ.items() if name not in _HOOK_VARIABLES}
    done = subprocess.run(command, input=given.encode(), capture_output=True, env=variables, check=False)
    if done.returncode:
        reason = " ".join(done.stderr.decode(errors="replace").split())
        raise _GitFailed(f"--against needs a git clone that has the schemas, but git fails in {folder}: {reason}")
    return done.stdout


def _text(folder: Path, *arguments: str) -> str:
    return os.fsdecode(_git(folder, *arguments)).removesuffix("\n")


def _commit(folder: Path, revision: str) -> str | None:
    try:
        return _text(folder, "rev-parse", "--verify", "--end-of-options", f"{revision}^{{commit}}")
    except _GitFailed:
        return None


class Revision:
    """A revision of the repository that has the folder `start`. All methods raise UsageError.

    `root` is the working tree. The empty folder `copy` gets the files whose name or suffix is `wanted`, and all links.
    """

    def __init__(self, name: str, start: Path, copy: Path, wanted: Collection[str]) -> None:
        self.name, self.copy, self._wanted = name, copy, wanted
        self.root = Path(_text(start, "rev-parse", "--show-toplevel")).resolve()
        if (commit := _commit(self.root, name)) is None:
            if _commit(self.root, remote := f"origin/{name}"):
                raise UsageError(f"git does not know the revision {words.name(name)}. Did you mean {remote}?")
            if _text(self.root, "rev-parse", "--is-shallow-repository") == "true":
                advice = "Give actions/checkout `fetch-depth: 0`, or run "
                advice += "`git fetch --unshallow origin '+refs/heads/*:refs/remotes/origin/*'`"
                raise UsageError(f"this clone is shallow, and lacks the revision {words.name(name)}. {advice}")
            advice = "Run `git fetch`, or give a commit, a tag or a name from `git branch --all`"
            raise UsageError(f"git does not know the revision {words.name(name)}. {advice}")
        self.commit = commit
        self._files: list[Path] = []  # relative to the root
        self._missing_submodules: list[Path] = []
        links = self._extract(Path(), commit)
        # The links come last, so that no file is written through one. Git for Windows usually makes none.
        if links and _text(self.root, "config", "--type=bool", "--default=true", "core.symlinks") == "true":
            for path, target in links.items():
                (copy / path).symlink_to(target)

    def _extract(self, top: Path, commit: str) -> dict[Path, str]:
        """Writes the files of the repository or submodule at `top`. Returns the targets of its links."""
        (self.copy / top).mkdir(parents=True, exist_ok=True)
        (self.copy / top / ".git").touch()  # the search for imports ends here, as in the working tree
        blobs, links = [], dict[Path, str]()
        for line in filter(None, _text(self.root / top, "ls-tree", "-r", "-z", commit).split("\0")):
            details, _, name = line.partition("\t")
            mode, _, object_id = details.split()
            base = name.rpartition("/")[2]
            if not is_below(name.replace("\\", "/")):
                continue
            if mode == _SUBMODULE:
                if (self.root / top / name / ".git").exists() and _commit(self.root / top / name, object_id):
                    links |= self._extract(top / name, object_id)
                else:
                    self._missing_submodules.append(self.root / top / name)
            elif mode == _LINK or base in self._wanted or os.path.splitext(base)[1].lower() in self._wanted:
                blobs.append((top / name, mode, object_id))
        stream = io.BytesIO(_git(self.root / top, "cat-file", "--batch", given="".join(f"{b[2]}\n" for b in blobs)))
        for path, mode, _ in blobs:
            if not (size := stream.readline().split()[-1]).isdigit():
                raise UsageError(f"this clone lacks the content of {self.name}:{path}. Clone it without --filter")
            content = stream.read(int(size) + 1)[:-1]
            (self.copy / path).parent.mkdir(parents=True, exist_ok=True)
            if mode == _LINK:
                links[path] = os.fsdecode(content)
            else:
                (self.copy / path).write_bytes(content)
            self._files.append(path)
        return links

    def shown(self, text: object) -> str:
        """Returns a message with the paths of the copy in git's notation, such as main:schemas/order.avsc."""
        return str(text).replace(f"{self.copy}{os.sep}", f"{self.name}:")

    @cached_property
    def vanished(self) -> list[Path]:
        """The copied files that the working tree no longer has, relative to the root."""
        return [path for path in self._files if not os.path.lexists(self.root / path)]

    def same_place(self, path: Path) -> Path | None:
        """Returns the path in the copy for one of the working tree, if the revision has that."""
        for own in (path.parent.resolve() / path.name, path.resolve()):
            own = Path(os.path.normpath(own))
            if own.is_relative_to(self.root) and (old := self.copy / own.relative_to(self.root)).exists():
                return old
        return None

    def locate(self, path: Path) -> Path | None:
        """Returns the copy of a file or folder of the working tree, or None if it is new.

        One that has been moved is found by the names of its files. The place with the most similar path is chosen.
        """
        if old := self.same_place(path):
            return old
        path, scores = path.resolve(), dict[Path, int]()
        for gone in self.vanished:
            for place in gone.parents if path.is_dir() else [gone] * (gone.name == path.name):
                if (path / gone.relative_to(place)).is_file():
                    scores[place] = scores.get(place, 0) + 1 + len({*place.parts} & {*path.parts})
        best = [place for place in scores if scores[place] == max(scores.values())]
        if len(best) > 1:
            places = words.names(map(str, best))
            raise UsageError(f"{path} may be any of {places} in {self.name}. Move it in a change of its own")
        return self.copy / best[0] if best else None

    def check_submodules(self, paths: Iterable[Path]) -> None:
        """Raises UsageError if a file is in a submodule that could not be copied."""
        for path in paths if self._missing_submodules else ():
            if any(map(path.resolve().is_relative_to, self._missing_submodules)):
                problem = f"{path} is in a submodule that lacks the commit that {self.name} uses"
                raise UsageError(f"{problem}. Run `git fetch` in the submodule, with --unshallow if it is shallow")

    def check_sparse(self, copies: Iterable[Path]) -> None:
        """Raises UsageError if a sparse checkout leaves one of these files of the copy out of the working tree."""
        if gone := set(copies).intersection(self.copy / path for path in self.vanished):
            for line in _text(self.root, "ls-files", "-t", "-z").split("\0"):
                if line.startswith("S ") and self.copy / line[2:] in gone:
                    problem = f"{line[2:]} cannot be compared, because the sparse checkout leaves it out"
                    raise UsageError(f"{problem}. Add its folder with `git sparse-checkout add`")

    def check_versioned(self, paths: Iterable[Path]) -> None:
        """Raises UsageError for a file that would be new in every comparison."""
        listed = _text(self.root, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
        ignored = {self.root / name for name in listed.split("\0") if name}
        for path in paths:
            places = {real := path.resolve(), *real.parents}
            if self.root not in places or not places.isdisjoint(ignored):
                problem = f"{path} cannot be compared, because it is ignored by git or is outside the repository"
                raise UsageError(f"{problem}. Commit it, or name only the other files")
