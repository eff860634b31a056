"""Relates tags to versions, and checks that a tag may be released."""

import re
import tomllib
from collections.abc import Iterable

from tools.publish import ReleaseError


def release_tag(version: str) -> str:
    return f"v{version}"


def check_tag(tag: str, version: str) -> None:
    if tag != release_tag(version):
        raise ReleaseError(
            f"The tag {tag} does not match the version {version} in pykbroker/__init__.py. "
            f"Delete the tag, and then push {release_tag(version)} or change the version."
        )
    if not _numbers(tag):
        raise ReleaseError(
            f"The version {version} cannot be compared with other releases. Use three numbers, such as 1.2.0."
        )


def check_address(pyproject: str) -> None:
    """Requires the repository's address, because the package index cannot add a link to an uploaded release."""
    address = tomllib.loads(pyproject)["project"].get("urls", {}).get("Repository", "")
    if not re.fullmatch(r"https://[^\s/]+/\S+", address):
        raise ReleaseError(
            "pyproject.toml lacks the repository's address. Set Repository in the table [project.urls] to its "
            "https:// URL. Then commit that, and move the tag to the new commit."
        )


def is_latest(version: str, released_tags: Iterable[str]) -> bool:
    """Returns whether no release has a higher version."""
    return all(_numbers(tag) <= _numbers(release_tag(version)) for tag in released_tags)


def _numbers(tag: str) -> tuple[int, ...]:
    """Returns the three numbers of a release's tag, and none for any other tag."""
    return tuple(map(int, tag[1:].split("."))) if re.fullmatch(r"v[0-9]+\.[0-9]+\.[0-9]+", tag) else ()
