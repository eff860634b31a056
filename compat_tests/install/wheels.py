"""Predicts which release of a package pip installs on another platform, and whether that release has a wheel.

`pip download --only-binary :all: --platform ...` alone cannot show this. It evaluates markers for the running Python,
and it falls back to an older release with a wheel where a plain `pip install` compiles the newest one.
"""

from collections.abc import Iterable
from functools import cache
from importlib import metadata
from typing import NamedTuple

from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.tags import Tag, compatible_tags, cpython_tags, mac_platforms
from packaging.utils import (
    InvalidSdistFilename,
    InvalidWheelFilename,
    canonicalize_name,
    parse_sdist_filename,
    parse_wheel_filename,
)
from packaging.version import Version

# pip has no public way to list a package's files. Its version is pinned, and it knows the user's index settings.
from pip._internal.commands import create_command
from pip._internal.index.collector import LinkCollector, parse_links
from pip._internal.models.link import Link

PYTHONS = ("3.14", "3.15")


class Platform(NamedTuple):
    sys_platform: str
    machine: str
    tags: tuple[str, ...]


def _glibc(machine: str) -> Platform:
    """Returns Linux with glibc 2.28, as in Debian 10 and RHEL 8."""
    names = (*(f"manylinux_2_{minor}" for minor in range(28, 4, -1)), "manylinux2014", "manylinux2010", "manylinux1")
    return Platform("linux", machine, tuple(f"{name}_{machine}" for name in names))


def _musl(machine: str) -> Platform:
    return Platform("linux", machine, (f"musllinux_1_2_{machine}", f"musllinux_1_1_{machine}"))


PLATFORMS = {
    "glibc-x86_64": _glibc("x86_64"),
    "glibc-aarch64": _glibc("aarch64"),
    "musl-x86_64": _musl("x86_64"),
    "musl-aarch64": _musl("aarch64"),
    "macos-intel": Platform("darwin", "x86_64", tuple(mac_platforms((13, 0), "x86_64"))),
    "macos-arm": Platform("darwin", "arm64", tuple(mac_platforms((13, 0), "arm64"))),
    "windows": Platform("win32", "AMD64", ("win_amd64",)),
}


class Target:
    """One version of CPython on one platform."""

    def __init__(self, platform: str, python: str) -> None:
        self.platform, self.python = PLATFORMS[platform], python
        version, abi = tuple(map(int, python.split("."))), f"cp{python.replace('.', '')}"
        self.tags = {
            *cpython_tags(version, [abi], self.platform.tags),
            *compatible_tags(version, abi, self.platform.tags),
        }
        system = self.platform.sys_platform
        self.markers = {
            "sys_platform": system,
            "platform_system": {"linux": "Linux", "darwin": "Darwin", "win32": "Windows"}[system],
            "os_name": "nt" if system == "win32" else "posix",
            "platform_machine": self.platform.machine,
            "python_version": python,
            "python_full_version": f"{python}.9",
            "implementation_name": "cpython",
            "platform_python_implementation": "CPython",
            "extra": "",
        }

    def select(self, lines: Iterable[str]) -> list[Requirement]:
        """Returns the requirements whose markers apply to this target."""
        requirements = map(Requirement, lines)
        return [each for each in requirements if each.marker is None or each.marker.evaluate(self.markers)]

    def with_dependencies(self, lines: Iterable[str]) -> dict[str, SpecifierSet]:
        """Returns the allowed versions by package, transitive ones included, as the installed packages declare them."""
        allowed: dict[str, SpecifierSet] = {}
        pending = self.select(lines)
        while pending:
            requirement = pending.pop()
            name = canonicalize_name(requirement.name)
            if name not in allowed:
                pending += self.select(metadata.requires(name) or ())
            allowed[name] = allowed.get(name, SpecifierSet()) & requirement.specifier
        return allowed

    def choose(self, name: str, allowed: SpecifierSet) -> tuple[Version | None, bool]:
        """Returns the version that a plain `pip install` takes, and whether it has a wheel for this target."""
        for file in list_files(name):
            if (
                (file.tags is None or not self.tags.isdisjoint(file.tags))
                and file.version in allowed
                and self.markers["python_full_version"] in SpecifierSet(file.link.requires_python or "")
            ):
                return file.version, file.tags is not None
        return None, False


class File(NamedTuple):
    link: Link
    version: Version
    tags: frozenset[Tag] | None  # None for an sdist


@cache
def list_files(name: str) -> list[File]:
    """Returns the wheels and sdists of a package's final releases, in pip's order of preference."""
    command = create_command("index")
    options, _ = command.parse_args([])
    with command._build_session(options) as session:
        collector = LinkCollector.create(session, options=options)
        pages = [collector.fetch_response(Link(url)) for url in collector.search_scope.get_index_urls_locations(name)]
    links = [link for page in pages if page for link in parse_links(page) if not link.is_yanked]
    assert links, f"the package index lists no files for {name}"
    files = [file for link in links if (file := _parse(link)) and not file.version.is_prerelease]
    return sorted(files, key=lambda file: (file.version, file.tags is not None), reverse=True)


def _parse(link: Link) -> File | None:
    """Parses a file's name. Returns None for files that pip also ignores: eggs, installers and non-standard names."""
    try:
        if link.is_wheel:
            _, version, _, tags = parse_wheel_filename(link.filename)
            return File(link, version, tags)
        return File(link, parse_sdist_filename(link.filename)[1], None)
    except InvalidSdistFilename, InvalidWheelFilename:
        return None
