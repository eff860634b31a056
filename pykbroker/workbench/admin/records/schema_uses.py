"""Finds the schema ids in the records of a search. Each broker reads its own records, and sends only samples."""

from functools import partial
from typing import NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.found import whole_record
from pykbroker.workbench.admin.records.search import Search, search_led_partitions
from pykbroker.workbench.registry.transfer.frames import Findings, Uses

_MAX_STEPS = 200


class Sampled(NamedTuple):
    """`reached` has the offset at which each partition continues."""

    findings: Findings
    reached: dict[int, int]
    is_complete: bool


async def add_uses(cluster: Cluster, search: Search, uses: Uses) -> bool:
    """Adds the records of a search, oldest first. Returns False if there are too many to read them all."""
    low = dict(search.low or {})
    for _ in range(_MAX_STEPS):
        responses = await cluster.brokers.call_all(sample_led_partitions, search._replace(low=low))
        results = [result for result in responses.values() if result is not None]
        for result in results:
            await in_thread(partial(uses.merge, result.findings))
            low |= result.reached
        if all(result.is_complete for result in results):
            return True
    return False


@broker_call
async def sample_led_partitions(local: LocalBroker, search: Search) -> Sampled | None:
    if (result := await search_led_partitions(local, search)) is None:
        return None
    uses, marks = Uses(), result.marks
    await in_thread(lambda: uses.add(whole_record(mark.record) for mark in marks if mark.record))
    return Sampled(uses.findings(), {mark.partition: mark.reached for mark in marks}, result.is_complete)
