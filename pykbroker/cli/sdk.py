"""pykbroker sdk: copies the test package for Java, Go or Node into the user's project, as source files.

A manifest in the copy has the release and each file's checksum. A later run replaces or deletes a file only if it
still has that checksum. The manifest's names are only looked up, and never used as paths.
"""

import hashlib
import json
import re
import shutil
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from pykbroker import __version__
from pykbroker.cli.output import run_quietly
from pykbroker.cli.parser import Parser
from pykbroker.system.paths import is_desktop_file
from pykbroker.text.escaping import escape_text

SDK = Path(__file__).resolve().parents[1] / "sdk"
MANIFEST = "pykbroker-sdk.json"
SPRING_FACTORIES = Path("src/test/resources/META-INF/spring.factories")
_SPRING_FILES = {"SpringKits.java", "EmbeddedBroker.java"}  # they do not compile without Spring
_NODE_GITIGNORE = b"# Many projects ignore these names as build output.\n!lib/\n!*.js\n!*.d.ts\n"
_GO_HEADER = b"//go:build go1.18\n\n"  # sets the file's language version, which the user's go.mod would otherwise do
_EXCLUDE = "Exclude the folder from your formatters and linters"
_MAX_SHOWN_NAMES = 5
_ABOUT = """\
Copies the test package for Java, Go or Node into the project in this folder.
Commit the copy. To upgrade it, run the command again. If you have changed the
copy, or a newer pykbroker has written it, the command fails and changes nothing."""
_EPILOG = "More: pykbroker help java, pykbroker help go, pykbroker help javascript"


class Package(NamedTuple):
    source: str  # a folder in SDK
    patterns: tuple[str, ...]
    target: str
    markers: tuple[str, ...]  # a project has at least one of these paths
    next_step: str


PACKAGES = {
    "java": Package(
        source="java/src/main/java/pykbroker/junit",
        patterns=("*.java",),
        target="src/test/java/pykbroker/junit",
        markers=("pom.xml", "build.gradle", "build.gradle.kts", "src/test/java"),  # a Gradle module needs no build file
        next_step="Maven and Gradle compile it with this module's tests. Add this line to a test:\n"
        "  import pykbroker.junit.*;",
    ),
    "go": Package(
        source="go",
        patterns=("*.go",),
        target="internal/pykbroker",  # a module of its own would need a `replace`, which breaks `go mod verify`
        markers=("go.mod",),
        next_step='Add this line to a test:\n  import "{module}/internal/pykbroker"',
    ),
    "node": Package(
        source="node",
        patterns=("package.json", "index.js", "index.d.ts", "lib/**/*.js"),
        target="third_party/pykbroker-node",
        markers=("package.json",),
        next_step="If package.json does not name it yet, run the line for your package manager:\n"
        "  npm install --save-dev ./third_party/pykbroker-node\n"
        "  pnpm add -D ./third_party/pykbroker-node\n"
        "  yarn add -D link:./third_party/pykbroker-node",  # without link:, Yarn 1 keeps the old files after an upgrade
    ),
}


class Manifest(NamedTuple):
    version: str
    checksums: dict[str, str]


class CopyError(Exception):
    """The package cannot be copied. Nothing has been written."""


def main(arguments: list[str]) -> int:
    parser = Parser("pykbroker sdk", _ABOUT, _EPILOG)
    parser.add_argument("language", metavar="LANGUAGE", choices=PACKAGES, help="copy the package for java, go or node")
    parser.add_argument("--spring", action="store_true", help="with java, add the support for Spring; upgrades keep it")
    options = parser.parse_args(arguments)
    if options.spring and options.language != "java":
        parser.error("--spring is only for java")
    try:
        return run_quietly(lambda: _copy(options.language, with_spring=options.spring))
    except (CopyError, OSError) as error:
        print(f"pykbroker sdk: {escape_text(str(error))}", file=sys.stderr)
        return 1


def _copy(language: str, *, with_spring: bool) -> int:
    package = PACKAGES[language]
    folder = Path(package.target)
    _check_project(language)
    next_step = package.next_step.format(module=_go_module()) if language == "go" else package.next_step
    present = _read_copy(folder)
    if language == "java":
        with_spring = with_spring or not _SPRING_FILES.isdisjoint(present) or _is_registered_with_spring()
    shipped = _shipped_files(language, with_spring=with_spring)
    manifest = _parse_manifest(present.get(MANIFEST, b""))
    if obstacle := _find_obstacle(present, shipped, manifest):
        command = f"pykbroker sdk {language} --spring" if with_spring else f"pykbroker sdk {language}"
        raise CopyError(
            f"nothing was copied, because {package.target} {obstacle}. "
            f"To replace that folder, move it out of the project, and run `{command}` again."
        )

    dropped = [name for name in present if manifest and name in manifest.checksums and name not in shipped]
    outdated = [name for name in shipped if present.get(name) != shipped[name]]
    for name in dropped:
        (folder / name).unlink()
    for name in outdated:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(shipped[name])

    if dropped or outdated:
        replaced = f", replacing that of {escape_text(manifest.version)}" if manifest else ""
        print(f"Copied the package of pykbroker {__version__} to {package.target}{replaced}.")
        print(f"{_EXCLUDE}, and commit it.")
    else:
        print(f"{package.target} is up to date.")
    print(next_step)
    paths = [folder / name for name in shipped]
    if with_spring:
        _register_with_spring()
        paths.append(SPRING_FACTORIES)
    elif language == "java":
        print("For tests with Spring, run: pykbroker sdk java --spring")
    _warn_if_ignored(paths, package.target)
    return 0


def _check_project(language: str) -> None:
    markers = PACKAGES[language].markers
    advice = "Run the command in the folder of the module that has the tests."
    if Path(MANIFEST).exists():
        raise CopyError(f"this folder is itself a copy of the package. {advice}")
    if not any(Path(marker).exists() for marker in markers):
        raise CopyError(f"this folder has no {' or '.join(markers)}. {advice}")
    if language == "java" and _is_maven_parent():
        raise CopyError(f"this pom.xml has the packaging `pom`, so Maven compiles no tests here. {advice}")


def _is_maven_parent() -> bool:
    """Returns whether pom.xml has the packaging `pom`. A plugin's option or a property of that name does not count."""
    pom = Path("pom.xml")
    content = re.sub(rb"(?s)<!--.*?-->", b"", pom.read_bytes() if pom.exists() else b"")
    content = re.sub(rb"(?s)<(plugins|properties)>.*?</\1>", b"", content)
    return re.search(rb"<packaging>\s*pom\s*</packaging>", content) is not None


def _go_module() -> str:
    """Returns the module's path from go.mod, where it may be in quotes or in parentheses."""
    text = re.sub(r"//.*", "", Path("go.mod").read_text("utf-8-sig", errors="replace"))
    directive = re.search(r'^[ \t]*module(?:[ \t]*\(\s*|[ \t]+)"?([\w.~+/-]+)"?[ \t]*$', text, re.MULTILINE)
    if directive is None:
        raise CopyError("go.mod names no module. Add a line such as `module example.com/shop`, and try again.")
    return directive[1]


def _read(path: Path) -> bytes:
    """Returns the content with Unix line endings, because git's autocrlf is not a change by the user."""
    return path.read_bytes().replace(b"\r\n", b"\n")


def _checksum(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def _read_copy(folder: Path) -> dict[str, bytes]:
    """Returns the files in the folder. Rejects links, through which a write could reach other files."""
    if not folder.resolve().is_relative_to(Path.cwd().resolve()):
        raise CopyError(f"a link leads {folder.as_posix()} out of this project. Remove the link, and try again.")
    paths = sorted(folder.rglob("*"))
    for path in (folder, *paths):
        if path.is_symlink():
            raise CopyError(f"{path.as_posix()} is a link. Remove the link, and try again.")
    files = [path for path in paths if path.is_file() and not is_desktop_file(path.name)]
    return {path.relative_to(folder).as_posix(): _read(path) for path in files}


def _shipped_files(language: str, *, with_spring: bool) -> dict[str, bytes]:
    """Returns the files of a new copy. The manifest comes last, so that an interrupted run can be repeated."""
    package = PACKAGES[language]
    source = SDK / package.source
    files = {name: _read(SDK / name) for name in ("LICENSE", "NOTICE")}
    header = _GO_HEADER if language == "go" else b""
    for pattern in package.patterns:
        for path in source.glob(pattern):
            if not path.name.endswith("_test.go") and (with_spring or path.name not in _SPRING_FILES):
                files[path.relative_to(source).as_posix()] = header + _read(path)
    if language == "node":
        files[".gitignore"] = _NODE_GITIGNORE
    manifest = {"version": __version__, "sha256": {name: _checksum(files[name]) for name in sorted(files)}}
    return files | {MANIFEST: f"{json.dumps(manifest, indent=2)}\n".encode()}


def _parse_manifest(content: bytes) -> Manifest | None:
    """Returns None for a manifest that is empty or damaged, for example by a merge conflict."""
    try:
        parsed = json.loads(content)
    except ValueError:
        return None
    match parsed:
        case {"version": str(version), "sha256": dict(checksums)}:
            return Manifest(version, checksums)
    return None


def _find_obstacle(present: Mapping[str, bytes], shipped: Mapping[str, bytes], manifest: Manifest | None) -> str | None:
    """Returns why the copy must not be replaced. Files that the user has added to it are no obstacle."""
    differing = [name for name in present if name != MANIFEST and present[name] != shipped.get(name)]
    if manifest is None:
        return f"has no valid {MANIFEST}, so its files may have your changes" if differing else None
    if _release(manifest.version) > _release(__version__):
        return f"is from pykbroker {manifest.version}, and this is {__version__}. Upgrade pykbroker to keep that copy"
    affected = [name for name in differing if name in shipped or name in manifest.checksums]
    changed = [name for name in affected if _checksum(present[name]) != manifest.checksums.get(name)]
    if not changed:
        return None
    more = " and more" if len(changed) > _MAX_SHOWN_NAMES else ""
    return f"has changes in {', '.join(changed[:_MAX_SHOWN_NAMES])}{more}. {_EXCLUDE}"


def _release(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d{1,9}", version)[:3]]


def _is_registered_with_spring() -> bool:
    """Returns whether spring.factories names our class outside a comment."""
    lines = SPRING_FACTORIES.read_bytes().splitlines() if SPRING_FACTORIES.exists() else []
    return any(b"pykbroker.junit.SpringKits" in line for line in lines if not line.lstrip().startswith((b"#", b"!")))


def _register_with_spring() -> None:
    """Creates spring.factories. An existing file belongs to the user, who gets the line to add instead."""
    line = _read(SDK / "java/src/main/resources/META-INF/spring.factories")
    if not SPRING_FACTORIES.exists():
        SPRING_FACTORIES.parent.mkdir(parents=True, exist_ok=True)
        with SPRING_FACTORIES.open("xb") as file:  # "x" does not follow a dangling link
            file.write(line)
        print(f"Created {SPRING_FACTORIES.as_posix()}. Commit it too.")
    elif not _is_registered_with_spring():
        print(f"Add this line to {SPRING_FACTORIES.as_posix()}:\n  {line.decode().strip()}")
        print("If the file has that key already, add a comma and the class to its value instead.")


def _warn_if_ignored(paths: list[Path], target: str) -> None:
    import subprocess  # imported here, because it would slow down --help

    git = shutil.which("git")
    if git is None:
        return
    # Outside a repository, git fails and lists nothing.
    done = subprocess.run([git, "check-ignore", *map(Path.as_posix, paths)], capture_output=True, check=False)
    ignored = {target if name.startswith(target) else name for name in done.stdout.decode().splitlines()}
    if ignored:
        command = f"git add --force {' '.join(sorted(ignored))}"
        print(f"pykbroker sdk: git ignores files of the package. To commit them, run: {command}", file=sys.stderr)
