"""Nearly all records of a topic go to one partition because they have the same key.

The rule needs one key in 90 % of at least 1,000 records, for a minute.
"""

from dataclasses import dataclass

from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.batches import Batch, stored_batch
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_MIN_SECONDS = 60.0
_MIN_RECORDS = 1000
_MIN_BATCHES = 5
_SHARE = 0.9
_MAX_PARTITIONS = 256


@dataclass
class _Period:
    """An observation period of one topic.

    `ends` has the high watermarks at its start. `alike` counts the batches that have the same key as the first batch.
    """

    since: float
    ends: list[int]
    key_hash: int
    batches: int = 0
    alike: int = 0


class OnePartition(Rule):
    """Takes keys from sampled batches and record counts from offsets. Needs all partitions on this broker."""

    APIS = (ApiKey.PRODUCE,)

    def __init__(self) -> None:
        self._periods: Recent[Uuid, _Period] = Recent(200)

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        batch = stored_batch(sampled, view)
        if batch is None or not batch.records:
            return
        period = self._periods.get(batch.topic_id)
        if period is None:
            if (key := batch.records[0].key) is not None and len(ends := _ends(batch, view)) > 1:
                self._periods[batch.topic_id] = _Period(view.now, ends, hash(key))
            return
        is_same = all(hash(record.key) == period.key_hash for record in batch.records)
        period.batches += 1
        period.alike += is_same
        seconds = view.now - period.since
        if seconds < _MIN_SECONDS or period.batches < _MIN_BATCHES:
            return
        if len(ends := _ends(batch, view)) != len(period.ends) or period.alike <= _SHARE * period.batches:
            del self._periods[batch.topic_id]
            return
        total = sum(ends) - sum(period.ends)
        if total < _MIN_RECORDS or not is_same:
            return
        del self._periods[batch.topic_id]
        (topic, number), peer = batch.partition, sampled.sampled_request.peer
        if 0 <= number < len(ends) and (own := ends[number] - period.ends[number]) > _SHARE * total:
            text = (
                f"{words.client(peer.client, peer.host)} probably gives all its records the same key: "
                f"partition {number} of {words.name(topic)} got {own:,} of {total:,} records in "
                f"{words.duration(seconds)}, so one member of a group does the work. "
                f"Use keys that differ, or none, to fill all {len(ends)} partitions."
            )
            yield Finding(topic, text, "info", topic=topic, client=peer.client or None, lasts=3 * seconds)


def _ends(batch: Batch, view: View) -> list[int]:
    """Returns the high watermarks of the batch's topic, or [] unless this broker is in the ISR of all partitions."""
    topic = view.broker.image.topics.by_id(batch.topic_id)
    if topic is None or len(topic.partitions) > _MAX_PARTITIONS:
        return []
    ends = []
    for number in range(len(topic.partitions)):
        partition = view.broker.replicas.find(topic.name, number)
        if partition is None or partition.node_id not in partition.isr:
            return []
        ends.append(partition.log.high_watermark)
    return ends
