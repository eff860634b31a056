"""The programs that tests need besides Python, by marker."""

import os
import shutil
import sys
from pathlib import Path

from tools.image.trial import programs as docker
from tools.windows import wine

# The headless shell is Chromium without its own user interface, so it needs less CPU time.
BROWSERS = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")
# The programs of each toolchain marker. A test declares any other program with the marker `program(*names)`.
TOOLCHAINS = {"java": ("java", "javac", "keytool", "mvn"), "go": ("go",), "node": ("node", "npm")}
MARKERS = (*TOOLCHAINS, "browser", "docker", "root", "windows", "program")
# CI installs the package if the program is missing.
DEBIAN_PACKAGES = {
    "chromium-headless-shell": "chromium-headless-shell",
    "WebKitWebDriver": "webkit2gtk-driver",
    "Xvfb": "xvfb",
    "clang": "clang",
    "zsh": "zsh",
    "fish": "fish",
    "kcat": "kcat",
    "ip": "iproute2",
    "nginx": "nginx",
    "ps": "procps",
    **docker.DEBIAN_PACKAGES,
}
DEBIAN_PACKAGES_FOR_FULL = {"firefox-esr": "firefox-esr"}


def browser() -> str | None:
    """Returns the path of Chromium, or None if it is not installed."""
    chosen = os.environ.get("PYKBROKER_CHROMIUM")
    return next(filter(None, map(shutil.which, [chosen] if chosen else BROWSERS)), None)


def missing(marker: str, *names: str) -> str | None:
    """Returns why a test with this marker cannot run here, or None. compat_tests/conftest.py checks `root`."""
    if marker == "browser":
        return None if browser() else "browser: no Chromium on PATH or in PYKBROKER_CHROMIUM"
    if marker == "windows":
        is_ready = wine.is_there() and shutil.which("wine")
        return None if is_ready else "windows: no Wine environment; `python3 tools/dev.py windows` creates it"
    if marker == "docker":
        has_engine = os.environ.get("DOCKER_HOST") or docker.are_there()
        return None if has_engine else "docker: set DOCKER_HOST, or run `python3 tools/dev.py image --prepare` as root"
    if marker == "unix":
        return None if os.name == "posix" else "unix: this is another system"
    if marker == "linux":
        return None if sys.platform == "linux" else "linux: this is another system"
    absent = [name for name in TOOLCHAINS.get(marker, names) if not shutil.which(name)]
    return f"{marker}: no {', '.join(absent)} on PATH" if absent else None


def write_blockers(folder: Path) -> None:
    """Writes `folder/MARKER/PROGRAM` for each toolchain: a script that fails and names the missing marker."""
    for marker, names in TOOLCHAINS.items():
        (folder / marker).mkdir()
        for name in names:
            script = folder / marker / name
            script.write_text(f"#!/bin/sh\necho 'A test that runs {name} needs pytest.mark.{marker}' >&2\nexit 127\n")
            script.chmod(0o755)
