"""Compiles the hot modules with mypyc while hatchling builds a wheel.

PYKBROKER_COMPILE requests a build, and then any failure is an error. Without that variable, the hook tries the build
"records" and falls back to plain Python. The sdist contains only this file of tools/, so it imports no other.
"""

import os
import shlex
import shutil
import signal
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Mapping, Sequence
from importlib import metadata
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from packaging.requirements import Requirement

# A compiled module must define no exception class, because the garbage collector would crash. Its functions cannot be
# patched. RECORD_MODULES are built without pykbroker's dependencies, so they must not import them.
RECORD_MODULES: tuple[str, ...] = ("pykbroker/log/records/walk.py",)
# All subclasses of a compiled class must be compiled too. Constants are fast only if they are declared Final.
REQUEST_MODULES: tuple[str, ...] = (
    "pykbroker/dispatch/sasl_session.py",
    "pykbroker/dispatch/session.py",
    "pykbroker/handlers/broker/produce.py",
    "pykbroker/log/local_log.py",
    "pykbroker/log/records/plain_batch.py",
    "pykbroker/log/segment.py",
    "pykbroker/log/tail_positions.py",
    "pykbroker/log/unified_log.py",
    "pykbroker/network/buffer_pool.py",
    "pykbroker/network/connection.py",
    "pykbroker/network/receive_buffer.py",
    "pykbroker/network/response_writer.py",
    "pykbroker/network/turn_loop.py",
    "pykbroker/network/turns.py",
    "pykbroker/protocol/fast_produce.py",
    "pykbroker/record/batch.py",
    "pykbroker/replica/partition.py",
    "pykbroker/replica/produce_checks.py",
    "pykbroker/request.py",
)
FILES = {"records": RECORD_MODULES, "all": RECORD_MODULES + REQUEST_MODULES}

VARIABLE = "PYKBROKER_COMPILE"
OLD_VARIABLE = "HATCH_BUILD_HOOK_ENABLE_MYPYC"
COMPILE_TOOLS = ("mypy==2.5.0", "setuptools>=70")
DEFAULT_TIMEOUT_SECONDS = 60
REQUESTED_TIMEOUT_SECONDS = 3600

# Arguments: the build's name and the files. pykbroker/system/build.py recognizes the build by `group_name`.
_COMPILE = """
import sys
from setuptools import setup
from mypyc.build import mypycify
options = ["--config-file=", "--ignore-missing-imports", "--follow-imports=silent"]
level = "1" if sys.argv[1] == "all" else "3"  # a low level shortens the long build
extensions = mypycify(options + sys.argv[2:], opt_level=level, debug_level="0", group_name=f"pykbroker._{sys.argv[1]}")
setup(name="pykbroker", packages=[], ext_modules=extensions, script_args=["--quiet", "build_ext", "--inplace"])
"""
# Arguments: the modules. mypy's own libraries are hidden, because they are not installed with pykbroker.
_VERIFY = r"""
import importlib, sys
sys.modules.update(librt=None, mypy_extensions=None)
for name in sys.argv[1:]:
    if importlib.import_module(name).__file__.endswith(".py"):
        sys.exit(f"{name} was loaded from its source")
from pykbroker.log.records.walk import walk_records
records = b"\x0e\x00\x00\x00\x01\x02v\x00" b"\x18\x00\x02\x02\x02k\x02v\x02\x02h\x02x"
if walk_records(records, 2) is None or walk_records(records[:-1], 2) is not None:
    sys.exit("walk_records() returned a wrong result")
"""


class CompileError(Exception):
    """A step of the compilation failed."""


def modules(build: str) -> list[str]:
    return [file.removesuffix(".py").replace("/", ".") for file in FILES[build]]


def requested_build(variables: Mapping[str, str]) -> str | None:
    """Returns "plain", "records" or "all", or None if the user has not chosen a build."""
    value = variables.get(VARIABLE, "").strip().lower()
    if value in ("none", "plain", "0", "no", "false", "off"):
        return "plain"
    if value in FILES:
        return value
    if value:
        sys.exit(f"Invalid value {variables[VARIABLE]!r} for {VARIABLE}: expected none, records or all")
    if old_value := variables.get(OLD_VARIABLE):
        return "all" if old_value in ("1", "true") else "plain"
    return None


class Workspace:
    """Runs the steps of one compilation in a temporary folder, within one time limit."""

    def __init__(self, folder: Path, seconds: float) -> None:
        self._folder = folder
        self._deadline = time.monotonic() + seconds
        self._search_path = [str(folder), str(folder / "packages"), *filter(None, [os.environ.get("PYTHONPATH")])]

    def check_compiler(self) -> None:
        """Raises CompileError if this machine cannot compile, so that nothing is downloaded in vain."""
        if sys.implementation.name != "cpython" or sysconfig.get_config_var("Py_GIL_DISABLED"):
            raise CompileError("the compiled modules need CPython with the GIL")
        if os.name == "nt":
            # Only setuptools can set up Microsoft's compiler.
            installer = Path(os.environ.get("PROGRAMFILES(X86)", ""), "Microsoft Visual Studio", "Installer")
            if not shutil.which("cl") and not installer.exists():
                raise CompileError("Visual Studio's build tools are not installed")
            return
        compiler = shlex.split(os.environ.get("CC", "").strip() or sysconfig.get_config_var("CC") or "cc")
        if sys.platform == "darwin" and (shutil.which(compiler[0]) or "").startswith("/usr/bin/"):
            # Without the developer tools, this compiler is a stub that opens a dialog.
            self.run("finding Apple's developer tools", "/bin/sh", "-c", 'test -d "$(/usr/bin/xcode-select -p)"')
        (self._folder / "probe.c").write_text("#include <Python.h>\n", encoding="ascii")
        headers = [f"-I{sysconfig.get_path(name)}" for name in ("include", "platinclude")]
        self.run("trying the C compiler with Python's headers", *compiler, *headers, "-c", "probe.c")

    def install(self, requirements: Sequence[str]) -> None:
        """Installs wheels into the temporary folder, unless the build's environment has all of `requirements`."""
        if all(map(_is_installed, requirements)):
            return
        if uv := os.environ.get("UV"):  # uv sets this for its child processes
            command = [uv, "pip", "install", "--python", sys.executable]
        else:
            command = [*self._pip(), "install", "--disable-pip-version-check", "--no-input"]
            command += ["--no-user", "--no-compile", "--retries=0", "--timeout=10"]
        self.run("installing mypyc", *command, "--quiet", "--only-binary=:all:", "--target=packages", *requirements)

    def _pip(self) -> list[str]:
        """Returns a command that runs pip. -E undoes pip's build isolation, which hides pip itself."""
        python = sys.executable
        try:
            self.run("finding pip", python, "-E", "-c", "import pip")
        except CompileError:
            self.run("installing pip", python, "-E", "-m", "venv", "venv")
            python = str(self._folder / "venv" / ("Scripts" if os.name == "nt" else "bin") / "python")
        return [python, "-E", "-m", "pip"]

    def compile(self, root: Path, build: str) -> dict[str, str]:
        """Compiles and tests a copy of the package. Returns the path in the wheel for each new file."""
        package = self._folder / "pykbroker"
        # copytree() would also copy the permissions of a read-only clone.
        for source in (root / "pykbroker").rglob("*.py"):
            copy = self._folder / source.relative_to(root)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, copy)
        self.run("compiling with mypyc", sys.executable, "-c", _COMPILE, build, *FILES[build])
        self.run("testing the compiled modules", sys.executable, "-c", _VERIFY, *modules(build))
        files = package.rglob("*.pyd" if os.name == "nt" else "*.so")
        return {str(file): file.relative_to(self._folder).as_posix() for file in sorted(files)}

    def run(self, step: str, *command: str) -> None:
        variables = os.environ | {"PYTHONPATH": os.pathsep.join(self._search_path)}
        with tempfile.TemporaryFile() as output:
            streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            try:
                child = subprocess.Popen(command, cwd=self._folder, env=variables, start_new_session=True, **streams)
            except OSError as error:
                raise CompileError(f"{step} failed: {error}") from None
            try:
                code = child.wait(self._deadline - time.monotonic())
            except subprocess.TimeoutExpired:
                raise CompileError(f"{step} timed out") from None
            finally:
                if child.poll() is None:
                    _kill_with_children(child)
            if code:
                output.seek(0)
                text = output.read().decode("ascii", "backslashreplace").rstrip()
                raise CompileError(f"{step} failed with exit code {code}\n{text}")


def _kill_with_children(child: subprocess.Popen[Any]) -> None:
    if sys.platform == "win32":
        subprocess.run(["taskkill", "/F", "/T", "/PID", str(child.pid)], capture_output=True, check=False)
    else:
        os.killpg(child.pid, signal.SIGKILL)
    child.wait()


def _is_installed(text: str) -> bool:
    requirement = Requirement(text)
    try:
        return metadata.version(requirement.name) in requirement.specifier
    except metadata.PackageNotFoundError:
        return False


class CompileHook(BuildHookInterface[Any]):
    _scratch: tempfile.TemporaryDirectory[str] | None = None

    def dependencies(self) -> list[str]:
        """Declares requirements only for a requested build, because the install fails if one is unavailable."""
        requested = requested_build(os.environ)
        if requested == "all":
            return [*COMPILE_TOOLS, *self.metadata.core.dependencies]
        return [*COMPILE_TOOLS] if requested == "records" else []

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        requested = requested_build(os.environ)
        if version == "editable" or requested == "plain":
            return
        try:
            files = self._compile(requested)
        except (CompileError, OSError, ValueError) as error:
            self._remove_scratch()
            if requested:
                sys.exit(f"Cannot make the build {requested!r}: {error}\nSet {VARIABLE}=none to install plain Python.")
            self.app.display_warning(f"Building pykbroker as plain Python: {error}")
        else:
            build_data["force_include"].update(files)
            build_data.update(infer_tag=True, pure_python=False)

    def _compile(self, requested: str | None) -> dict[str, str]:
        self._scratch = tempfile.TemporaryDirectory(prefix="pykbroker-build-", ignore_cleanup_errors=True)
        seconds = REQUESTED_TIMEOUT_SECONDS if requested else DEFAULT_TIMEOUT_SECONDS
        workspace = Workspace(Path(self._scratch.name), seconds)
        if not requested:
            workspace.check_compiler()
            workspace.install(COMPILE_TOOLS)
        return workspace.compile(Path(self.root), requested or "records")

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._remove_scratch()

    def _remove_scratch(self) -> None:
        if self._scratch:
            self._scratch.cleanup()
