"""A group comes back after its offsets have expired."""

from pykbroker.events.offsets import OffsetsExpired
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.positions import committed_offsets
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View


class ExpiredOffsets(Rule):
    APIS = (ApiKey.OFFSET_FETCH,)
    EVENTS = (OffsetsExpired,)

    def __init__(self) -> None:
        self._expired: Recent[str, OffsetsExpired] = Recent()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, OffsetsExpired):
            self._expired[event.group] = event
        return ()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        for group, partition, offset in committed_offsets(sampled, view) if self._expired else ():
            expired = self._expired.get(group)
            # The group was deleted when its offsets expired. Requiring that it exists again excludes tools that only
            # query its offsets.
            if expired is None or partition not in expired.partitions or view.group(group) is None:
                continue
            del self._expired[group]
            if offset < 0:
                text = (
                    f"Group {words.name(group)} lost its offsets of {words.name(partition.topic)} after "
                    f"{words.duration(expired.retention_ms / 1000)} without use (offsets.retention.minutes), and now "
                    "starts where auto.offset.reset says. Raise the broker's setting above the group's longest pause."
                )
                yield Finding(
                    group, text, group=group, topic=partition.topic, client=sampled.sampled_request.peer.client
                )
