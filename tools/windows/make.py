"""python -m tools.windows.make [--install-wine]: builds the Wine environment, unless it is up to date."""

import argparse
import hashlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from packaging.requirements import Requirement

from tools import debian, environment
from tools.windows import wine
from tools.windows.wine import PYTHON, WineError

RELEASE = "3.14.6"
VERSION = RELEASE.rpartition(".")[0]
LINKER = "x86_64-w64-mingw32-ld"
DEBIAN = ("wine", "wine64", "binutils-mingw-w64-x86-64")
FOR_TESTS = ("pytest", "pytest-trio", "pytest-timeout", "pytest-mock", "hypothesis")
# pip evaluates markers for the system that it runs on, so it would skip these dependencies.
ONLY_ON_WINDOWS = ("cffi", "colorama")
MARKERS = {
    "sys_platform": "win32",
    "os_name": "nt",
    "platform_machine": "AMD64",
    "python_version": VERSION,
    "python_full_version": RELEASE,
}
PACKAGES = PYTHON / "Lib" / "site-packages"


def make() -> None:
    """Builds the Wine environment if it is missing, or if the pinned versions or this file have changed."""
    wanted = hashlib.sha256(environment.PINS.read_bytes() + Path(__file__).read_bytes()).hexdigest()
    with wine.locked(), tempfile.TemporaryDirectory(dir=wine.HOME) as scratch:
        if wine.is_there() and wine.STAMP.read_text(encoding="ascii") == wanted:
            return
        print(f"creating the Wine environment in {wine.HOME}", flush=True)
        wine.STAMP.unlink(missing_ok=True)
        if PYTHON.exists():
            shutil.rmtree(PYTHON)
        install_python()
        install_wheels(Path(scratch))
        fill_gaps_of_wine(Path(scratch))
        with wine.server():
            wine.run_silently("winecfg", "-v", "win10")
            try_out()
        wine.STAMP.write_text(wanted, encoding="ascii")


def run(*command: str | Path) -> None:
    subprocess.run(command, stdin=subprocess.DEVNULL, check=True)


def require_wine(*, may_install: bool) -> None:
    if all(map(shutil.which, ("wine", "wineserver", LINKER))):
        return
    if not (may_install and debian.install(*DEBIAN)):
        command = " ".join((*debian.INSTALL, *DEBIAN))
        raise WineError(f"Wine or MinGW's linker is missing; on Debian, as root: {command}")


def install_python() -> None:
    if not shutil.which("micromamba"):
        raise WineError("micromamba is not installed: it fetches Python for Windows")
    options = ("--quiet", "--yes", "--always-copy", "--platform=win-64", "-c", "conda-forge")
    run("micromamba", "create", *options, "-p", PYTHON, f"python={RELEASE}")


def windows_pins() -> list[str]:
    return for_windows(environment.PINS.read_text(encoding="utf-8").splitlines())


def for_windows(lines: list[str]) -> list[str]:
    """Returns the requirements for Windows, without their markers, which pip would evaluate for this machine."""
    pins = [Requirement(line) for line in lines if not line.startswith("#")]
    return [f"{pin.name}{pin.specifier}" for pin in pins if pin.marker is None or pin.marker.evaluate(MARKERS)]


def install_wheels(scratch: Path) -> None:
    pins = scratch / "pins.txt"
    pins.write_text("\n".join(windows_pins()), encoding="utf-8")
    system = ("--platform=win_amd64", f"--python-version={VERSION}", "--only-binary=:all:", "--no-compile")
    pip = (sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check")
    dependencies = for_windows(environment.dependencies())
    run(*pip, *system, "--target", PACKAGES, "-c", pins, *dependencies, *FOR_TESTS, *ONLY_ON_WINDOWS)


def fill_gaps_of_wine(scratch: Path) -> None:
    """Works around four Windows features that Wine 8 lacks. pykbroker itself runs unchanged."""
    # The standard library has fallbacks for WMI and CopyFile2, and takes them when the names are missing.
    hide = "import _winapi, sys\nsys.modules['_wmi'] = None\ndel _winapi.CopyFile2\n"
    (PACKAGES / "sitecustomize.py").write_text(hide, encoding="ascii")
    # Trio detects network filters (LSPs) with an ioctl that Wine rejects. This environment has no such filters.
    trio = PACKAGES / "trio" / "_core" / "_io_windows.py"
    trio.write_bytes(trio.read_bytes().replace(b"WSAIoctls.SIO_BSP_HANDLE_SELECT", b"WSAIoctls.SIO_BASE_HANDLE"))
    # Rust's runtime (cramjam, cryptography) needs ProcessPrng; the older RtlGenRandom takes the same arguments.
    forward("bcryptprimitives.dll", {"ProcessPrng": "advapi32.SystemFunction036"}, scratch)


def forward(library: str, targets: dict[str, str], scratch: Path) -> None:
    """Builds a DLL without code that forwards its exports to other DLLs."""
    exports = scratch / "exports.def"
    lines = (f"{name}={target}\n" for name, target in targets.items())
    exports.write_text("EXPORTS\n" + "".join(lines), encoding="ascii")
    run(LINKER, "--shared", "--entry=0", exports, "-o", PYTHON / library)


def try_out() -> None:
    modules = "cramjam, cryptography.x509, javaproperties, jwt, psutil, regex, ssl, trio, xxhash, zlib_ng.zlib_ng"
    command = wine.python("-c", f"import {modules}; trio.run(trio.lowlevel.checkpoint)")
    done = subprocess.run(command, env=wine.environment(), input=b"", capture_output=True, timeout=wine.SECONDS)
    if done.returncode:
        raise WineError(f"Windows' Python fails with code {done.returncode}:\n{done.stderr.decode(errors='replace')}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--install-wine", action="store_true", help="install Debian's packages if missing (as root)")
    try:
        require_wine(may_install=parser.parse_args().install_wine)
        make()
    except (WineError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot create the Wine environment: {error}")


if __name__ == "__main__":
    main()
