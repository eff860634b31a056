"""Defines exactly which files a release has."""

import re
from collections.abc import Collection
from fnmatch import fnmatchcase

from tools.publish import ReleaseError

OLDEST_MACOS = "11.0"
OLDEST_GLIBC = (2, 28)  # as for the wheels of the dependencies
COMPILED_PLATFORMS = (
    "manylinux*_x86_64",
    "manylinux*_aarch64",
    f"macosx_{OLDEST_MACOS.replace('.', '_')}_universal2",
    "win_amd64",
)


def patterns(version: str) -> list[str]:
    """Returns the patterns of the file names. A release has exactly one file for each."""
    wheels = ["py3-none-any", *(f"cp314-abi3-{platform}" for platform in COMPILED_PLATFORMS)]
    return [f"pykbroker-{version}.tar.gz", *(f"pykbroker-{version}-{tag}.whl" for tag in wheels)]


def check(names: Collection[str], version: str) -> None:
    """Raises ReleaseError unless these are exactly the release's files."""
    expected = []
    problems = []
    for pattern in patterns(version):
        matches = [name for name in names if fnmatchcase(name, pattern)]
        if len(matches) != 1:
            problems.append(f"expected one file {pattern}, found {len(matches)}")
        expected += matches
    for name in names:
        if name not in expected:
            problems.append(f"{name} is not part of a release")
        elif _needs_newer_glibc(name):
            problems.append("{} needs a glibc newer than {}.{}".format(name, *OLDEST_GLIBC))
    if problems:
        raise ReleaseError("\n  ".join(["The built files differ from those in tools/publish/files.py:", *problems]))


def _needs_newer_glibc(name: str) -> bool:
    """Checks the lowest of a wheel's tags, which can rise when the runner gets a newer system."""
    versions = [(int(major), int(minor)) for major, minor in re.findall(r"manylinux_(\d+)_(\d+)", name)]
    return min(versions, default=OLDEST_GLIBC) > OLDEST_GLIBC
