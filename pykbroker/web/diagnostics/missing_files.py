"""Finds partitions whose files have been deleted while the broker runs.

Writes to a deleted file succeed as long as it is open, so the broker would not notice before its next start.
"""

import os

import trio

from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.system.paths import native
from pykbroker.text import words


@broker_call(timeout=15.0)
async def missing_files(local: LocalBroker) -> str | None:
    """Checks only the active segments, because the log cleaner renames the others in a thread."""
    logs = local.broker.logs
    active = [(log, log.active) for log in logs.all()]
    missing = await trio.to_thread.run_sync(
        lambda: [(log, segment) for log, segment in active if not os.path.exists(native(segment.path(".log")))]
    )
    # The broker itself may have deleted a log or a segment in the meantime.
    current = [segment for log, segment in missing if logs.get(log.topic_partition) is log and log.active is segment]
    return _describe(local.broker.node_id, [segment.path(".log") for segment in current]) if current else None


def _describe(node: int, paths: list[str]) -> str:
    return (
        f"Broker {node} cannot find the files of {words.count(len(paths), 'partition')}, such as "
        f"{os.path.abspath(min(paths))}. They were deleted or moved, so the broker loses their records when it stops, "
        "including new ones. Before you restart it, use `pykbroker save` to keep the records that are still readable."
    )
