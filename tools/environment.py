"""Creates .venv, the test environment, with pinned versions of everything that affects test results.

pyproject.toml lists the tools and clients, and tools/requirements.txt also pins their dependencies. pykbroker's own
dependencies are ranges: compat_tests/install tests their lowest versions, and newest() fetches their newest.
"""

import os
import re
import subprocess
import sys
import tempfile
import tomllib
import venv
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
VENV = Path(os.environ.get("PYKBROKER_VENV") or ROOT / ".venv")
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")  # outlasts a clone
PROGRAMS = "Scripts" if os.name == "nt" else "bin"
PYTHON = VENV / PROGRAMS / "python"
SETTINGS = ROOT / "pyproject.toml"
PINS = ROOT / "tools" / "requirements.txt"
OLDEST_PYTHON = "3.14"
# Tools that build pykbroker and the clients' source packages. Pinned, so that pip does not fetch the latest for each
# build.
BUILD_TOOLS = ("pip", "hatchling", "hatch-fancy-pypi-readme", "editables", "setuptools")
# The tests import only some of the installed modules, so each is compiled at its first import.
PIP_INSTALL = ("-m", "pip", "install", "--quiet", "--no-compile", "--disable-pip-version-check")

# A process with this niceness gets a third of a normal one's share. A smaller share could exceed a test's timeout.
NICENESS = 5


class Toolset(NamedTuple):
    """Tools that only one command needs. They have their own virtual environment, so that .venv installs quickly."""

    name: str
    requirements: tuple[str, ...]

    @property
    def pins(self) -> Path:
        return ROOT / "tools" / f"requirements-{self.name}.txt"

    def install(self) -> Path:
        """Installs the pinned versions in .venv/NAME, unless they are there. Returns that environment's Python."""
        folder = VENV / self.name
        stamp, wanted = folder / ".installed", self.pins.read_text(encoding="utf-8")
        with _locked(self.pins):
            if not stamp.exists() or stamp.read_text(encoding="utf-8") != wanted:
                venv.create(folder, clear=True, symlinks=os.name != "nt")
                options = ("--quiet", "--no-deps", "--no-compile", "--prefer-binary", "-r", self.pins)
                if python("-m", "pip", "--python", folder, "install", *options):
                    sys.exit(f"installing the {self.name} tools failed: see pip's message above")
                stamp.write_text(wanted, encoding="utf-8")
        return folder / PROGRAMS / "python"


RELEASE_TOOLS = Toolset(
    "release", ("twine", "auditwheel; sys_platform == 'linux'", "patchelf; sys_platform == 'linux'")
)
# Exact, because Zensical's releases before 1.0 may change its settings and its HTML.
SITE_TOOLS = Toolset("site", ("zensical==0.1.9", "markdown-it-py"))
TOOLSETS = (RELEASE_TOOLS, SITE_TOOLS)


def at_low_priority(*command: str | Path) -> list[str]:
    """Returns a command that runs `command` with a low CPU priority, so that it does not delay tests with timers."""
    # Not the program `nice`, because PATH may have only Python.
    lower = f"import os, sys; os.nice({NICENESS}); os.execvp(sys.argv[1], sys.argv[1:])"
    return [*([sys.executable, "-S", "-c", lower] if hasattr(os, "nice") else []), *map(str, command)]


def run(
    *command: str | Path, packages: Path | None = None, root: Path = ROOT, variables: dict[str, str] | None = None
) -> int:
    """Prints and runs a command in `root`, and returns its exit code.

    Packages in the folder `packages` take precedence over those in .venv.
    """
    print(f"+ {' '.join(map(str, command))}\n", end="", flush=True)  # a single write, because steps run concurrently
    environment = child_variables(packages, root) | (variables or {})
    return subprocess.call([str(part) for part in command], cwd=root, env=environment)


def child_variables(packages: Path | None = None, root: Path = ROOT) -> dict[str, str]:
    # The user's KAFKA_* variables would configure the brokers that the tests start, and PYTHONDONTWRITEBYTECODE would
    # double their startup time.
    environment = {name: value for name, value in os.environ.items() if not is_unwanted(name)}
    environment.setdefault("PYKBROKER_COMPILE", "none")  # only the tests of the build wait for a compiler
    return environment | {"PYTHONPATH": os.pathsep.join(str(path) for path in (root, packages) if path)}


def is_unwanted(variable: str) -> bool:
    is_setting = variable.startswith("KAFKA_") and variable not in ("KAFKA_ORACLE", "KAFKA_VERSION")
    return is_setting or variable == "PYTHONDONTWRITEBYTECODE"


def python(*arguments: str | Path, packages: Path | None = None, root: Path = ROOT) -> int:
    return run(PYTHON, *arguments, packages=packages, root=root)


def pip_install(*arguments: str | Path) -> int:
    return python(*PIP_INSTALL, *arguments)


@contextmanager
def _locked(pins: Path) -> Iterator[None]:
    """Lets one process at a time install `pins`, because two would break each other's install."""
    with pins.open("rb") as lock:
        if sys.platform != "win32":
            import fcntl

            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def install() -> None:
    """Creates .venv, or updates it if pyproject.toml or the pinned versions have changed."""
    with _locked(PINS):
        _install_if_outdated()


def _install_if_outdated() -> None:
    stamp = VENV / ".installed"
    wanted = SETTINGS.read_text(encoding="utf-8") + PINS.read_text(encoding="utf-8")
    if PYTHON.exists() and stamp.exists() and stamp.read_text(encoding="utf-8") == wanted:
        return
    print(f"installing into {VENV}", flush=True)
    # `venv` keeps an existing interpreter, such as the Python 3.9 with which the README's first command has failed.
    is_foreign = (VENV / "pyvenv.cfg").exists() and not _has_this_python(VENV)
    venv.create(VENV, with_pip=True, clear=is_foreign, symlinks=os.name != "nt")  # as `python -m venv` does
    if pip_install("--no-deps", "-r", PINS):
        sys.exit("installing failed: see pip's message above; a package index must be reachable")
    # --no-index turns a dependency that is missing from the pins into an error instead of a download.
    if pip_install("--no-index", "--no-build-isolation", "-e", ".[gzip,test]"):
        sys.exit("pyproject.toml and tools/requirements.txt differ: python tools/dev.py pin")
    stamp.write_text(wanted, encoding="utf-8")


def _has_this_python(folder: Path) -> bool:
    """Returns whether a virtual environment was made by this minor release. uv writes `version_info`."""
    settings = (folder / "pyvenv.cfg").read_text(encoding="utf-8", errors="replace")
    return bool(re.search(r"^version(_info)? *= *{}\.{}\b".format(*sys.version_info), settings, re.MULTILINE))


def dependencies() -> list[str]:
    """Returns the dependencies of pykbroker and of its extra `gzip`, with their markers, which pip evaluates."""
    project = tomllib.loads(SETTINGS.read_text(encoding="utf-8"))["project"]
    return [*project["dependencies"], *project["optional-dependencies"]["gzip"]]


def is_oldest_python() -> bool:
    return "{}.{}".format(*sys.version_info) == OLDEST_PYTHON


def lowest_versions() -> list[str]:
    """Returns the lowest version of each dependency that all platforms have."""
    return [dependency.replace(">=", "==") for dependency in dependencies() if ";" not in dependency]


@contextmanager
def newest(*requirements: str) -> Iterator[Path | None]:
    """Yields a temporary folder with the newest versions of packages and their dependencies, or None if pip fails."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        yield None if pip_install("--target", folder, *requirements) else Path(folder)


def pin() -> int:
    """Writes the exact versions of the test environment and of each toolset, for every Python and system."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name:
        folder = Path(name)
        venv.create(folder, with_pip=True)  # separate from .venv, which may be out of date
        if run(folder / PROGRAMS / "python", "-m", "pip", "install", "--quiet", "uv"):
            return 1
        build_tools = folder / "build.in"
        build_tools.write_text("\n".join(BUILD_TOOLS), encoding="utf-8")
        resolve: list[str | Path] = [folder / PROGRAMS / "uv", "pip", "compile", "--upgrade", "--quiet"]
        resolve += ["--universal", "--python-version", OLDEST_PYTHON, "--only-binary", ":all:"]
        resolve += ["--no-annotate", "--custom-compile-command", "python tools/dev.py pin"]
        failed = run(*resolve, "--output-file", PINS, "--all-extras", "pyproject.toml", build_tools)
        for tools in TOOLSETS:
            requirements = folder / f"{tools.name}.in"
            requirements.write_text("\n".join(tools.requirements), encoding="utf-8")
            failed = failed or run(*resolve, "--output-file", tools.pins, requirements)
        return failed
