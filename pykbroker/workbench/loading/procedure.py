"""The order in which every front end writes a file: look, check everything, and then register, create, alter and write.

So a rejection changes nothing. The functions block. They raise ValueError, and the errors of the destination.
"""

import time
from collections.abc import Callable, Iterable, Iterator
from typing import TypeAlias

from pykbroker.workbench.loading.content import Content
from pykbroker.workbench.loading.destination import Destination, NewTopic
from pykbroker.workbench.loading.expiry import check_kept
from pykbroker.workbench.loading.limits import CREATE_TIME, Extent, Lift, Limits, as_configs
from pykbroker.workbench.serde.record import NewRecord

Warn: TypeAlias = Callable[[str], object]
_DECLARING = 'declare `"{name}" = -1` in the `config` of the project\'s topic, and apply that change'


def write_file(topic: Destination, content: Content, warn: Warn) -> int:
    """Writes all records of `content` or none, and returns their number."""
    new = content.look(topic)
    limits, now = topic.limits(new)
    final = limits.after_filling(new.configs, now=False) if new and content.restores_timestamps else {}
    if new and final:
        new, limits = new._replace(configs=new.configs | CREATE_TIME), limits.changed(CREATE_TIME)

    extent = content.measure(limits)
    lifts = _lifts(topic, new, content, limits, extent, now)
    limits = limits.changed(as_configs(lifts))
    # Only its declaration can keep a missing topic from getting the configs that it needs.
    front_end = content.front_end._replace(keeping=_DECLARING) if new else content.front_end
    check_kept(topic.name, limits, content.kept(extent), now, front_end)
    content.check(topic, limits, extent, now)

    content.register(topic)
    if new and not topic.create(new._replace(partitions=content.partitions), as_configs(lifts)):
        return write_file(topic, content, warn)  # the check does not apply to the topic that a client has created
    if lifts and not new:
        topic.alter(as_configs(lifts))
    for lift in lifts:
        warn(lift.notice(topic.name))
    try:
        records = content.records()
        if content.has_late_timestamps(limits, is_new=new is not None):
            records = _admitted(topic, new, content, records, limits, now - _now(), warn)
        return topic.write(records)
    finally:
        content.report(limits)  # a write that fails may have stored records too
        if final:
            topic.alter(final)


def _lifts(
    topic: Destination, new: NewTopic | None, content: Content, limits: Limits, extent: Extent, now: int
) -> list[Lift]:
    """Returns the configs that the topic gets, so that it accepts and keeps the records. A declared config stays."""
    if new:
        return [lift for lift in limits.lifts(content.kept(extent), now) if lift.name not in content.declared]
    is_needed = limits.would_expire(content.kept(extent).oldest, now)
    return [limits.retention_lift()] if is_needed and topic.may_lift_retention() else []


def _admitted(
    topic: Destination,
    new: NewTopic | None,
    content: Content,
    records: Iterable[NewRecord],
    limits: Limits,
    clock_lead: int,
    warn: Warn,
) -> Iterator[NewRecord]:
    """Checks each timestamp just before its record is written, and alters a new topic that would not keep it."""
    for record in records:
        if limits.may_reject(record, now := _now() + clock_lead):
            extent = Extent.of_times([record])
            lifts = _lifts(topic, new, content, limits, extent, now)
            limits = limits.changed(as_configs(lifts))
            check_kept(topic.name, limits, extent, now, content.front_end, is_streamed=True)
            limits.check_timestamp(record, topic.name, now, content.front_end.current_time)
            if lifts:
                topic.alter(as_configs(lifts))
            for lift in lifts:
                warn(lift.notice(topic.name))
        yield record


def _now() -> int:
    return time.time_ns() // 1_000_000
