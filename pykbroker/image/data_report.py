"""Logs at each start where the data is, what it survives, and which other data is not used.

If an unused volume seems meant for the data, `pykbroker why` adds a note. A node that starts empty also names the other
data directories on its volumes.
"""

import os
import re
import sys
from collections.abc import Mapping
from glob import glob
from pathlib import Path

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.log.directory.log_dir import has_zookeeper_data
from pykbroker.image import data_directory, mounts
from pykbroker.image.data_directory import META, has_data, warn

_EDIT, _DOWN = "`docker compose up` after an edit", "`docker compose down`"


def report(settings: Mapping[str, str], *, has_options: bool = False) -> list[str]:
    """Logs a line for each data directory, and returns those that are warnings. Raises ConfigError."""
    names = f"{settings.get('log.dirs') or settings.get('log.dir', '')},{settings.get('metadata.log.dir', '')}"
    paths = (Path(os.path.realpath(name.strip())) for name in names.split(",") if name.strip())
    points = mounts.mount_points()
    holders = {path: mounts.mount_point_of(path) for path in paths}
    unused = [volume for volume in mounts.volumes() if points.get(volume) and volume not in holders.values()]
    warnings = []
    for directory, holder in holders.items():
        text, is_mistake = _describe(directory, holder, unused)
        text = f"{'unless an option names another directory, ' if has_options else ''}the data is in {text}"
        print(f"pykbroker: {'warning: ' if is_mistake else ''}{text}", file=sys.stderr)
        if is_mistake:
            warnings.append(f"{text[0].upper()}{text[1:]}.")
    if not has_options and not any(map(has_data, holders)):
        _name_other_data(list(holders))
    return warnings


def _describe(directory: Path, holder: Path, unused: list[Path]) -> tuple[str, bool]:
    """Returns the text, and whether the user seems to expect that the data lasts longer than it does."""
    others = f". It is not on the volume at {' or '.join(map(str, unused))}" if unused else ""
    if holder in mounts.in_memory():
        return f"{directory}, in memory, and is lost when the container stops{others}", False
    if holder == Path("/"):
        text = f"{directory}, in this container. It survives a restart, but neither {_EDIT} nor {_DOWN}"
    elif not mounts.mount_points()[holder]:
        text = f"{directory}, on an anonymous volume. It survives {_EDIT}, but not {_DOWN}"
    else:
        return f"{directory}, on your volume at {holder}. It survives {_EDIT}, and {_DOWN} without -v{others}", False
    meant = [volume for volume in unused if _seems_meant_for_data(volume)]
    if directory == data_directory.VOLUME and directory.parent in meant and os.access(directory.parent, os.W_OK):
        others += ". Remove the setting log.dirs and leave the mount as it is, and the broker moves the data there"
    elif writable := [volume for volume in meant if os.access(volume, os.W_OK)]:
        others += f". To keep it, stop the broker, copy the data to {writable[0]}, and set KAFKA_LOG_DIRS to the copy"
    return text + others, bool(meant)


def _seems_meant_for_data(volume: Path) -> bool:
    """Returns False for a volume with other files, such as certificates or scripts."""
    return has_data(volume) or not any(os.path.isfile(volume / name) for name in glob("*", root_dir=volume))


def _name_other_data(empty: list[Path]) -> None:
    places = {*mounts.volumes(), *(directory.parent for directory in empty)}
    places = {place for place in places if any(map(place.is_relative_to, mounts.volumes()))}
    patterns = (META, f"*/{META}", f"*/*/{META}")
    files = {place / name for place in places for pattern in patterns for name in glob(pattern, root_dir=place)}
    for other in sorted(file.parent for file in files if not has_zookeeper_data(str(file.parent))):
        node = data_directory.stored_ids(other).get("node.id", "unknown")
        advice = f"To use that data, set KAFKA_LOG_DIRS={other}, with the node id and the other settings that it had"
        # The broker would take this directory for a partition of the topic "data", and set it aside.
        if other.parent in empty and re.fullmatch(r"data-\d+", other.name):
            raise ConfigError(f"{other.parent} contains {other.name}, the data directory of node {node}. {advice}")
        warn(f"this node starts empty, and {other} has the data of node {node}. {advice}")
