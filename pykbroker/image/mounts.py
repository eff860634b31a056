"""Reads the container's mounts."""

import os
import re
from pathlib import Path

_TABLE = Path("/proc/self/mountinfo")
_OF_THE_SYSTEM = ("/proc", "/sys", "/dev", "/run")


def mount_points() -> dict[Path, bool]:
    """Returns for each mount point whether it is the user's. If not, it is an anonymous volume."""
    anonymous = anonymous_volumes()
    return {point: point not in anonymous for point in _entries()}


def anonymous_volumes() -> dict[Path, str]:
    """Returns Docker's name for each anonymous volume, by mount point."""
    matches = {point: re.search(r"/([0-9a-f]{64})(/_data)?$", fields[3]) for point, fields in _entries().items()}
    return {point: match[1] for point, match in matches.items() if match}


def mount_point_of(path: Path) -> Path:
    return max(filter(path.is_relative_to, _entries()), default=Path("/"))


def in_memory() -> set[Path]:
    return {point for point, fields in _entries().items() if fields[-3] == "tmpfs" and fields[3] == "/"}


def volumes() -> list[Path]:
    """Returns the mount points that could keep data."""
    excluded = {Path("/"), *in_memory()}
    return [
        point
        for point, fields in _entries().items()
        if point not in excluded and not any(map(point.is_relative_to, _OF_THE_SYSTEM))
        if fields[5].startswith("rw") and os.path.isdir(point)
    ]


def is_read_only(path: Path) -> bool:
    fields = _entries().get(mount_point_of(path))
    return fields is not None and fields[5].startswith("ro")


def _entries() -> dict[Path, list[str]]:
    lines = os.fsdecode(_TABLE.read_bytes()).split("\n") if _TABLE.exists() else []
    return {Path(_unescape(fields[4])): fields for fields in (line.split(" ") for line in lines if line)}


def _unescape(field: str) -> str:
    """Decodes the octal escapes that the kernel writes for a space, a tab, a newline and a backslash."""
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), field)
