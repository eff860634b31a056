"""The disk of a data directory is full, or will be within an hour."""

from pykbroker.diagnostics.events.disks import DiskFilling, DiskFull, StoredTopic
from pykbroker.diagnostics.rule import Over, Rule, Said, Sentence
from pykbroker.diagnostics.view import View
from pykbroker.text import words


class FullDisk(Rule):
    HAPPENINGS = DiskFilling, DiskFull

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, DiskFilling | DiskFull)
        directory, largest = happening.directory, happening.largest
        disk, topic = f"The disk of the data directory {directory}", largest.name if largest else None
        if isinstance(happening, DiskFull):
            yield Over((DiskFilling, directory), is_silent=True)
            text = f"{disk} is full{_about(largest)}. Make room on the disk and start the broker again."
            yield Sentence((DiskFull, directory), text, "error", topic=topic, lasts=float("inf"))
        else:
            shorter = ", or keep that topic's records for less time" if largest and largest.retention_ms else ""
            text = (
                f"{disk} has {words.size(happening.free)} left, and topics grew by {words.size(happening.grown)} "
                f"within an hour{_about(largest)}. Make room on the disk{shorter}."
            )
            yield Sentence((DiskFilling, directory), text, topic=topic, lasts=120)


def _about(largest: StoredTopic | None) -> str:
    if largest is None:
        return ""
    takes = f"; the largest topic, {words.name(largest.name)}, takes {words.size(largest.size)}"
    if largest.retention_ms is None:
        return takes
    kept = "ever" if largest.retention_ms < 0 else words.duration(largest.retention_ms / 1000)
    return f"{takes} and keeps records for {kept} (retention.ms)"
