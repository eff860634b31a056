"""Finds partitions whose segments have been deleted while the broker runs.

The broker itself watches only the active segments, and would not notice before a read.
"""

import os

import trio

from pykbroker.broker.log.segment import LogSegment
from pykbroker.system.paths import native
from pykbroker.text import words
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call


@broker_call(timeout=15.0)
async def missing_files(local: LocalBroker) -> str | None:
    """Returns a diagnosis if the .log file of any segment is missing."""
    logs = local.broker.logs
    segments = [(log, segment) for log in logs.awake() for segment in log.segments]
    missing = await trio.to_thread.run_sync(lambda: [(log, each) for log, each in segments if _is_missing(each)])
    # The broker itself may have deleted a log or a segment in the meantime.
    paths = {
        log.topic_partition: segment.path(".log")
        for log, segment in missing
        if logs.get(log.topic_partition) is log and segment in log.segments
    }
    return _describe(local.broker.node_id, list(paths.values())) if paths else None


def _is_missing(segment: LogSegment) -> bool:
    return not os.path.exists(native(segment.path(".log")))


def _describe(node: int, paths: list[str]) -> str:
    return (
        f"Broker {node} cannot find segment files of {words.count(len(paths), 'partition')}, such as "
        f"{os.path.abspath(min(paths))}. Move them back if you can. Otherwise their records are lost, and a read can "
        "stop the broker."
    )
