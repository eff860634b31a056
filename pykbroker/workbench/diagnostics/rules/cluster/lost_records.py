"""A log lacks records that it once had, and no saved copy explains that.

New records at the lost offsets do not end the report, because they may be other records.
"""

from collections.abc import Iterator

from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.replica.schemas_loss import describe_total_loss
from pykbroker.events.replicas import GapSkipped, RecordsLost, SchemasLost
from pykbroker.ids import TopicPartition
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_Loss = RecordsLost | SchemasLost | GapSkipped
_MAX_PARTITIONS = 100
_UNTIL = "This is reported until the broker restarts or the topic is deleted, even if you produce the records again."


class LostRecords(Rule):
    EVENTS = RecordsLost, SchemasLost, GapSkipped

    def __init__(self) -> None:
        self._known: dict[tuple[TopicPartition, type], _Loss] = {}

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, _Loss)
        key = event.partition, type(event)
        if key in self._known or len(self._known) < _MAX_PARTITIONS:
            self._known[key] = event
        return ()

    def sweep(self, view: View) -> Findings:
        return list(self._findings(view))

    def _findings(self, view: View) -> Iterator[Finding]:
        for key, event in list(self._known.items()):
            replica = view.broker.replicas.find(*event.partition)
            if replica is None or not _applies(event, replica):
                del self._known[key]
                continue
            text = _describe(event, view.broker.node_id, replica.log.directory)
            yield Finding(key, text, "error", topic=event.partition.topic)


def _applies(event: _Loss, replica: Partition) -> bool:
    if replica.topic_id != event.topic_id:
        return False
    if not isinstance(event, GapSkipped):
        return True
    log = replica.log
    was_compacted = log.cleaning.first_dirty_offset is not None or log.cleaning.is_in_progress
    return not was_compacted and log.log_start_offset < event.end <= log.log_end_offset


def _describe(event: _Loss, node: int, directory: str) -> str:
    if isinstance(event, SchemasLost):
        return f"{describe_total_loss(event.id_floor)} {_UNTIL}"
    if event.end is None:
        return (
            f"Broker {node} has lost all records of {event.partition}, if it had any, because the data directory with "
            "its only replica was missing or empty when the broker started. If that directory was only left out or not "
            "mounted, stop the broker before anything is written, and start it with the directory again. Otherwise "
            f"only a backup can restore the records. {_UNTIL}"
        )
    last = event.end - 1
    offsets = f"offset {last}" if event.start == last else f"offsets {event.start} to {last}"
    if isinstance(event, GapSkipped):
        return (
            f"Broker {node} lacks {offsets} of {event.partition}, although the topic is not compacted. A segment in "
            f"{directory} was probably removed or cut. Consumers skip the gap, and may see aborted records near it."
        )
    cause = "was missing" if event.is_removed else "held less than its checkpoints show"
    return (
        f"Broker {node} has lost {offsets} of {event.partition}, because {directory} {cause} when the broker started. "
        "Later records may be lost too. New records get these offsets again, so consumers that had read further may "
        f"skip them. Only a backup can restore the records. {_UNTIL}"
    )
