"""Where the tests run: .venv, with everything that their verdict hangs on in exact versions.

pyproject.toml names the tools and clients, tools/requirements.txt also what comes along with them. pykbroker's own
dependencies are ranges; compat_tests/install tests their lowest versions, and newest() fetches their newest.
"""

import os
import re
import subprocess
import sys
import sysconfig
import tempfile
import tomllib
import venv
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
VENV = Path(os.environ.get("PYKBROKER_VENV") or ROOT / ".venv")
PROGRAMS = "Scripts" if os.name == "nt" else "bin"
PYTHON = VENV / PROGRAMS / "python"
SETTINGS = ROOT / "pyproject.toml"
PINS = ROOT / "tools" / "requirements.txt"
RELEASE_PINS = ROOT / "tools" / "requirements-release.txt"
OLDEST_PYTHON = "3.11"
# What builds pykbroker, and a client's own tests from its source: else pip fetches today's for each build.
BUILD_TOOLS = ("pip", "hatchling", "hatch-fancy-pypi-readme", "hatch-mypyc", "editables", "setuptools")
# Only tools/dist.py installs these.
RELEASE_TOOLS = ("twine", "auditwheel; sys_platform == 'linux'", "patchelf; sys_platform == 'linux'")
PIP_INSTALL = ("-m", "pip", "install", "--quiet", "--disable-pip-version-check")


def run(
    *command: str | Path, packages: Path | None = None, root: Path = ROOT, variables: dict[str, str] | None = None
) -> int:
    """Runs one step in the project or in a copy of it, echoed, and returns its exit code.

    What lies in the folder `packages` wins over .venv's.
    """
    print(f"+ {' '.join(map(str, command))}\n", end="", flush=True)  # in one piece: steps run side by side
    # KAFKA_LOG_DIRS and the like of another broker's user would configure the brokers that the tests start, and
    # PYTHONDONTWRITEBYTECODE would have each of them compile its modules anew, which is half of a start.
    environment = {name: value for name, value in os.environ.items() if not is_unwanted(name)}
    environment["PYTHONPATH"] = os.pathsep.join(str(path) for path in (root, packages) if path)
    return subprocess.call([str(part) for part in command], cwd=root, env=environment | (variables or {}))


def is_unwanted(variable: str) -> bool:
    is_setting = variable.startswith("KAFKA_") and variable not in ("KAFKA_ORACLE", "KAFKA_VERSION")
    return is_setting or variable == "PYTHONDONTWRITEBYTECODE"


def python(*arguments: str | Path, packages: Path | None = None, root: Path = ROOT) -> int:
    return run(PYTHON, *arguments, packages=packages, root=root)


def pip_install(*arguments: str | Path) -> int:
    return python(*PIP_INSTALL, *arguments)


def install() -> None:
    """Makes .venv, unless it is there and neither pyproject.toml nor the exact versions have changed."""
    stamp = VENV / ".installed"
    wanted = SETTINGS.read_text(encoding="utf-8") + PINS.read_text(encoding="utf-8")
    if PYTHON.exists() and stamp.exists() and stamp.read_text(encoding="utf-8") == wanted:
        return
    print(f"installing into {VENV}", flush=True)
    venv.create(VENV, with_pip=True, symlinks=os.name != "nt")  # as `python -m venv` does
    if install_aiokafka_without_extensions() or pip_install("-r", PINS):
        sys.exit("installing failed: see pip's message above; a package index must be reachable")
    # Without an index: what the exact versions lack is an error, and not fetched in today's version.
    if pip_install("--no-index", "--no-build-isolation", "-e", ".[test]"):
        sys.exit("pyproject.toml and tools/requirements.txt differ: python tools/dev.py pin")
    stamp.write_text(wanted, encoding="utf-8")


def install_aiokafka_without_extensions() -> int:
    """Installs the wheel for an older Python if there is none for this one, and returns pip's exit code.

    Building aiokafka needs a compiler. Python ignores another version's extensions, so aiokafka uses its Python code.
    """
    if sys.version_info.minor < 15:
        return 0
    (pinned,) = re.findall(r"^aiokafka==\S+", PINS.read_text(encoding="utf-8"), re.MULTILINE)
    packages = sysconfig.get_path("purelib", "venv", {"base": str(VENV)})
    options = ("--no-deps", "--only-binary", ":all:", "--python-version", "3.14", "--upgrade", "--target", packages)
    return pip_install(*options, pinned)


def dependencies() -> list[str]:
    """Returns pykbroker's dependencies, each as `name>=version`, without the limits for single platforms."""
    requirements = tomllib.loads(SETTINGS.read_text(encoding="utf-8"))["project"]["dependencies"]
    return [requirement for requirement in requirements if ";" not in requirement]


def lowest_versions() -> list[str]:
    return [dependency.replace(">=", "==") for dependency in dependencies()]


@contextmanager
def newest() -> Iterator[Path | None]:
    """A folder with what `pip install .` brings a user today; None when it fails."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        yield None if pip_install("--target", folder, ".") else Path(folder)


def pin() -> int:
    """Writes the exact versions of the test environment and of the release tools, for every Python and system."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name:
        folder = Path(name)
        venv.create(folder, with_pip=True)  # .venv may lack what pyproject.toml asks for
        if run(folder / PROGRAMS / "python", "-m", "pip", "install", "--quiet", "uv"):
            return 1
        build_tools, release_tools = folder / "build.in", folder / "release.in"
        build_tools.write_text("\n".join(BUILD_TOOLS), encoding="utf-8")
        release_tools.write_text("\n".join(RELEASE_TOOLS), encoding="utf-8")
        resolve: list[str | Path] = [folder / PROGRAMS / "uv", "pip", "compile", "--upgrade", "--quiet"]
        resolve += ["--universal", "--python-version", OLDEST_PYTHON, "--only-binary", ":all:"]
        resolve += ["--no-annotate", "--custom-compile-command", "python tools/dev.py pin"]
        failed = run(*resolve, "--output-file", PINS, "--extra", "test", "pyproject.toml", build_tools)
        return failed or run(*resolve, "--output-file", RELEASE_PINS, release_tools)
