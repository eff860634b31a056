"""Says which stray partitions have records that the broker does not serve, and how to get them back.

`pykbroker why` has this as a note, and the broker logs it at its start. It is not a problem, because a snapshot may
have replaced the record of a topic's deletion.
"""

import os
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.directories import metadata_directory
from pykbroker.broker.log.directory.log_dir import METADATA_DIRECTORY
from pykbroker.broker.log.directory.stored_partitions import STRAY_ADVICE, lacks_records_of, partitions_with_records
from pykbroker.broker.node.saved_metadata import deleted_in
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.isolation.kit import get_logger
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import MetadataPublisher
    from pykbroker.broker.services import Services

LOG = get_logger("pykbroker.broker")
_CATCH_UP_SECONDS = 30.0
# A single renamed log would be truncated to match the leader's, or the others to match it.
_IF_REPLICATED = (
    "Apply these steps to a replicated partition only if the brokers of all its replicas list it in this note. "
    "Otherwise leave it, and read its records with `pykbroker dump-log`."
)
_TO_END = "To end this report without them, move the -stray directories to another place."


async def log_strays(broker: Services, publisher: MetadataPublisher) -> None:
    """Logs the note once the broker's replicas have what they can get from other brokers."""
    node_id = broker.node_id
    with trio.move_on_after(_CATCH_UP_SECONDS):
        while any(
            node_id in partition.replicas and node_id not in partition.isr
            for topic in publisher.newest.topics
            for partition in topic.partitions.values()
        ):
            await publisher.wait_for_offset(publisher.newest.offset + 1)
    if note := await stray_note(broker, publisher.newest, includes_unknown=broker.logs.has_new_strays):
        LOG.warning("%s", note)


async def stray_note(broker: Services, image: MetadataImage, *, includes_unknown: bool = True) -> str | None:
    paths = [directory.absolute_path for directory in broker.logs.directories if directory.is_online]
    log = Path(metadata_directory(broker.config), METADATA_DIRECTORY)
    return await trio.to_thread.run_sync(
        describe_strays, paths, image, broker.node_id, log if includes_unknown else None
    )


def describe_strays(log_dirs: list[str], image: MetadataImage, node_id: int, metadata_log: Path | None) -> str | None:
    """Reports stray partitions with records that neither a reassignment nor a deletion explains.

    Without `metadata_log`, which shows the deletions, it omits the partitions that `image` lacks.
    """
    unknown, replaced, has_replicated = [], {}, False
    try:
        for stray in partitions_with_records(log_dirs, stray=True):
            topic = None if stray.topic_id is None else image.topics.by_id(stray.topic_id)
            if topic is None or stray.partition not in topic.partitions:
                unknown.append(stray)
            elif node_id in topic.partitions[stray.partition].isr:  # another replica has moved away or is catching up
                name = f"{topic.name}-{stray.partition}"
                if all(lacks_records_of(os.path.join(directory, name), stray.path) for directory in log_dirs):
                    replaced[stray.path] = name
                    has_replicated |= len(topic.partitions[stray.partition].replicas) > 1
        lost = []
        if unknown and metadata_log is not None:
            deleted = deleted_in(metadata_log)
            lost = [stray.path for stray in unknown if stray.topic_id not in deleted]
    except (OSError, KafkaError, MalformedFrame) as error:
        return f"The data directories cannot be searched for stray partitions: {error}."
    notes = [_of_replaced(replaced)] if replaced else []
    notes += [_IF_REPLICATED] if has_replicated else []
    notes += [_of_lost(lost)] if lost else []
    return " ".join([*notes, _TO_END]) if notes else None


def _of_replaced(names: dict[str, str]) -> str:
    return (
        f"The broker has set aside {words.count(len(names), 'partition')} that the metadata has again, and does not "
        "serve their records. To get the records back: (1) Start all brokers, and look for this note on each, because "
        "steps 3 and 4 apply to all that have it. (2) Stop all brokers. (3) Move the directories that now have the new "
        "names of step 4 out of all data directories. They have any records that were written since. (4) Rename "
        f"{', '.join(f'{path} to {name}' for path, name in names.items())}. (5) Start the brokers."
    )


def _of_lost(paths: list[str]) -> str:
    return (
        f"The broker has set aside {words.count(len(paths), 'partition')} with records that the metadata lacks, "
        f"such as {paths[0]}. {STRAY_ADVICE}. If a stopped broker still has that metadata, you can get it back: "
        "start that broker, and follow the advice with which it exits. At its next start, this broker then logs how to "
        "get the records."
    )
