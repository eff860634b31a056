"""Defines exactly which files a release has, and where each is published."""

import re
from collections.abc import Collection
from fnmatch import fnmatchcase
from pathlib import Path

from tools.publish import ReleaseError

# The subfolders for the package index, and for the files that are attached to the release on GitHub.
INDEX, ATTACHMENTS = "index", "attachments"
OLDEST_MACOS = "11.0"
OLDEST_GLIBC = (2, 28)  # as for the wheels of the dependencies
COMPILED_PLATFORMS = (
    "manylinux*_x86_64",
    "manylinux*_aarch64",
    f"macosx_{OLDEST_MACOS.replace('.', '_')}_universal2",
    "win_amd64",
)


def jar_name(version: str) -> str:
    return f"pykbroker-junit-{version}.jar"


def npm_tarball_name(version: str) -> str:
    return f"pykbroker-{version}.tgz"


def patterns(version: str) -> dict[str, str]:
    """Returns the subfolder for each pattern. A release has exactly one file for each."""
    wheels = ["py3-none-any", *(f"cp311-abi3-{platform}" for platform in COMPILED_PLATFORMS)]
    index = [f"pykbroker-{version}.tar.gz", *(f"pykbroker-{version}-{tag}.whl" for tag in wheels)]
    return dict.fromkeys(index, INDEX) | dict.fromkeys([jar_name(version), npm_tarball_name(version)], ATTACHMENTS)


def destinations(names: Collection[str], version: str) -> dict[str, str]:
    """Returns the subfolder for each file name. Raises ReleaseError unless these are exactly the release's files."""
    subfolders: dict[str, str] = {}
    problems = []
    for pattern, subfolder in patterns(version).items():
        matches = [name for name in names if fnmatchcase(name, pattern)]
        if len(matches) != 1:
            problems.append(f"expected one file {pattern}, found {len(matches)}")
        subfolders |= dict.fromkeys(matches, subfolder)
    for name in names:
        if name not in subfolders:
            problems.append(f"{name} is not part of a release")
        elif _needs_newer_glibc(name):
            problems.append("{} needs a glibc newer than {}.{}".format(name, *OLDEST_GLIBC))
    if problems:
        raise ReleaseError("\n  ".join(["The built files differ from those in tools/publish/files.py:", *problems]))
    return subfolders


def _needs_newer_glibc(name: str) -> bool:
    """Checks the lowest of a wheel's tags, which can rise when the runner gets a newer system."""
    versions = [(int(major), int(minor)) for major, minor in re.findall(r"manylinux_(\d+)_(\d+)", name)]
    return min(versions, default=OLDEST_GLIBC) > OLDEST_GLIBC


def sort(folder: Path, version: str) -> list[Path]:
    """Checks the files in `folder`, and moves them into its subfolders. Returns their new paths."""
    paths = []
    for name, subfolder in destinations(sorted(path.name for path in folder.glob("*")), version).items():
        (folder / subfolder).mkdir(exist_ok=True)
        paths.append((folder / name).rename(folder / subfolder / name))
    return paths
