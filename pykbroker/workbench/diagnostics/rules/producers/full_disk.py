"""The disk of a data directory is full, or will be within an hour.

The forecast needs less than 20 % to be free, and more than the free space to have been written in the last hour.
"""

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_hidden
from pykbroker.events.disks import DiskFilling, DiskFull, StoredTopic
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View


class FullDisk(Rule):
    EVENTS = DiskFilling, DiskFull

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, DiskFilling | DiskFull)
        directory, largest = event.directory, event.largest
        disk, topic = f"The disk of the data directory {directory}", largest.name if largest else None
        if isinstance(event, DiskFull):
            yield Over((DiskFilling, directory))
            if event.is_injected:
                text = f"{disk} is full because of the injected fault full_disk. Lift that fault to restart the broker."
                topic = None
            else:
                text = f"{disk} is full{_about(largest)}. Make room on the disk and start the broker again."
                text += _deletion(topic)
            yield Finding((DiskFull, directory), text, "error", topic=topic, lasts=float("inf"))
        else:
            shorter = ", or keep that topic's records for less time" if largest and largest.retention_ms else ""
            text = (
                f"{disk} has {words.size(event.free)} left, and topics grew by {words.size(event.grown)} "
                f"within an hour{_about(largest)}. Make room on the disk{shorter}.{_deletion(topic)}"
            )
            yield Finding((DiskFilling, directory), text, topic=topic, lasts=120)


def _deletion(topic: str | None) -> str:
    if topic is None or is_hidden(topic) or topic == SCHEMAS_TOPIC:
        return ""
    # A purge is not advised, because it keeps each partition's newest segment.
    delete = command("topics delete", [topic])
    return f" If you do not need that topic, {delete} frees its space after a minute or two."


def _about(largest: StoredTopic | None) -> str:
    if largest is None:
        return ""
    takes = f"; the largest topic, {words.name(largest.name)}, takes {words.size(largest.size)}"
    if largest.retention_ms is None:
        return takes
    kept = "ever" if largest.retention_ms < 0 else words.duration(largest.retention_ms / 1000)
    return f"{takes} and keeps records for {kept} (retention.ms)"
