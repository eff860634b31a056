"""Finds replicas whose data directory a starting broker lacks. Like Kafka, it would otherwise create them empty."""

import os
from collections.abc import Collection

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.directories import all_directories, log_directories
from pykbroker.broker.config.known_names import LOST_DIRECTORIES
from pykbroker.broker.log.directory.log_dir import META_PROPERTIES, read_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.node.setup import last_start
from pykbroker.ids import DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Uuid, is_lost
from pykbroker.system.paths import native
from pykbroker.text import words


def describe_missing_directory(
    config: BrokerConfig,
    image: MetadataImage,
    present: Collection[Uuid],
    among: Collection[Uuid] | None = None,
    *,
    unplaced: Collection[str] = (),
) -> str | None:
    """Returns a message if `image` places replicas in directories that are not `present`, and their logs are missing.

    `among` limits the check to these directories. `unplaced` are the absent directories that may have the replicas for
    which `image` names no directory, as with a metadata.version before 3.7.
    """
    accepted, paths = set(_accepted(config)), log_directories(config)
    names: list[str] = []
    ids: set[str] = set()
    for topic, index, partition in image.topics.partitions():
        if config.node_id not in partition.replicas:
            continue
        directory, name = partition.directory(config.node_id), f"{topic.name}-{index}"
        if directory in (DIRECTORY_UNASSIGNED, DIRECTORY_MIGRATING):
            places = set(unplaced) - accepted
        elif directory in present or is_lost(directory) or (among is not None and directory not in among):
            continue
        else:
            places = {str(directory)} - accepted
        # A log that was moved or restored by hand is in a directory with another id.
        if places and not any(os.path.isdir(native(f"{path}/{name}")) for path in paths):
            names.append(name)
            ids |= places
    if not names:
        return None
    registered = own.directories if (own := image.brokers.get(config.node_id)) else ()
    return _describe(config, f"{words.count(len(names), 'partition')}: {words.names(names)}", ids, registered)


def describe_without_metadata(config: BrokerConfig, absent: Collection[str]) -> str | None:
    """Returns a message if a broker lacks its metadata log, and `absent` directories that may have records."""
    ids = set(absent).difference(_accepted(config))
    return _describe(config, "some of its replicas", ids, ()) if ids else None


def _accepted(config: BrokerConfig) -> list[str]:
    return [each for each in config.texts.get(LOST_DIRECTORIES, "").replace(" ", "").split(",") if each]


def _describe(config: BrokerConfig, content: str, ids: set[str], registered: Collection[Uuid]) -> str:
    known = " or ".join(sorted(ids - {str(DIRECTORY_UNASSIGNED)}))
    identity = f"Its {META_PROPERTIES} has directory.id={known}. " if known else ""
    return (
        f"Broker {config.node_id} lacks the data directory with {content}. {identity}"
        f"{_describe_paths(config, registered)}. Mount that directory, or add it to --data-dir or log.dirs. If "
        f"it is gone for good, start once with the setting {LOST_DIRECTORIES}="
        f"{','.join([*_accepted(config), *sorted(ids)])}. A partition then starts empty, unless another broker has its "
        "records"
    )


def _describe_paths(config: BrokerConfig, registered: Collection[Uuid]) -> str:
    """Names the directories that are missing or were left out, and those that the broker has."""
    paths, last = log_directories(config), last_start.load(all_directories(config))
    missing = [path for path in paths if _is_new(path, registered)]
    earlier = (last.get("log.dirs") or last.get("log.dir", "")).split(",")
    left_out = [path for path in map(str.strip, earlier) if path and path not in paths]
    sentences = []
    if missing:
        sentences.append(f"{words.listed(missing)} {'are' if len(missing) > 1 else 'is'} missing, empty or new")
    if present := [path for path in paths if path not in missing]:
        sentences.append(f"The broker has only {words.listed(present)}")
    if left_out:
        sentences.append(f"Its last start also had {words.listed(left_out)}")
    return ". ".join(sentences)


def _is_new(path: str, registered: Collection[Uuid]) -> bool:
    """Returns whether the directory is unformatted, or was formatted after the broker's last registration."""
    properties = read_meta_properties(Files(), path, adds_directory_id=False) if os.path.isdir(native(path)) else None
    return properties is None or bool(registered and properties.directory_id not in registered)
