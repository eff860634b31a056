"""Finds the stored records that a start would delete, because it has a shorter retention than the last one."""

import os
import time
from collections.abc import Iterator
from pathlib import Path

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.deleting import deleting_configs
from pykbroker.broker.config.directories import log_directories, metadata_directory
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.node.setup import last_start
from pykbroker.broker.node.setup.last_start import DELETING
from pykbroker.broker.node.setup.retention import kept_settings
from pykbroker.cli.serve.config import Start, cluster_directory, project_config
from pykbroker.system.paths import native


def shrinking_topics(start: Start) -> list[str]:
    """Returns the topics from which the start would delete records. Changes no file. Raises ConfigError or OSError."""
    named = project_config(start)
    if start.options.brokers is None:
        directories, metadata = list(log_directories(named)), metadata_directory(named)
    else:
        root = cluster_directory(start)
        directories = [os.path.join(root, f"broker-{number + 1}") for number in range(start.options.brokers)]
        metadata = os.path.join(root, "controller")
    if not (last := last_start.load(directories)):
        return []
    before = BrokerConfig(last_start.only(DELETING, last))
    after = BrokerConfig(last_start.only(DELETING, named.texts) | kept_settings(named, last))
    if before.texts == after.texts:
        return []
    return sorted(set(_shrinking(directories, metadata, named.node_id, before, after)))


def _shrinking(
    directories: list[str], metadata: str, node_id: int, before: BrokerConfig, after: BrokerConfig
) -> Iterator[str]:
    from pykbroker.broker.config.dynamic import config_of
    from pykbroker.broker.log.directory.stored_partitions import partitions_with_records
    from pykbroker.broker.log.log_manager import METADATA_DIRECTORY
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.topic_names import is_internal
    from pykbroker.broker.raft.inspection.stored_image import read_image
    from pykbroker.broker.raft.opening import has_records
    from pykbroker.workbench.loading.limits import expiry_margin_ms

    # Without readable metadata, no topic counts as having a retention of its own.
    image = (read_image(metadata) if has_records(metadata) else None) or MetadataImage.empty()
    defaults = [config_of(static, image, node_id) for static in (before, after)]
    for partition in partitions_with_records(directories):
        name = os.path.basename(partition.path)
        if name == METADATA_DIRECTORY or is_internal(topic := name.rpartition("-")[0]):
            continue
        old, new = (TopicConfig.of_stored(each, image.configs.topic(topic)) for each in defaults)
        # The first test avoids reading a segment.
        if deleting_configs(old, new):
            age_ms, size = _extent(partition.path)
            if deleting_configs(old, new, age_ms + expiry_margin_ms(new.retention_ms), size):
                yield topic


def _extent(directory: str) -> tuple[float, float]:
    """Returns the age in ms and the size that a retention must stay below to delete the log's first segment."""
    from pykbroker.broker.log.inspection.batches import ByteFile, FoundBatch, scan

    segments = sorted((path.name, path.stat()) for path in Path(native(directory)).glob("*.log"))
    (name, first), *others = [(name, status) for name, status in segments if status.st_size] or segments
    with ByteFile(os.path.join(directory, name)) as file:
        headers = (batch.header for batch in scan(file, 0) if isinstance(batch, FoundBatch))
        newest = max((header.max_timestamp for header in headers if header), default=-1)
    age_ms = time.time() * 1000 - (newest if newest >= 0 else first.st_mtime * 1000)
    return age_ms, sum(status.st_size for _, status in others) + 1
