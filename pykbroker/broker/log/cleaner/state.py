"""State shared by a log and the cleaner: the first dirty offset, and whether a running cleaning is still valid."""


class CleaningAborted(Exception):
    """The cleaning was aborted because the broker is stopping, or the log was truncated or deleted."""


class CleaningState:
    """A log's cleaning state. Only the event loop changes it. A cleaner thread only reads `generation`."""

    __slots__ = ("first_dirty_offset", "generation", "is_in_progress", "is_uncleanable")

    def __init__(self) -> None:
        # The value in cleaner-offset-checkpoint. None if the log was never cleaned.
        self.first_dirty_offset: int | None = None
        # Retention skips a log while it is being cleaned.
        self.is_in_progress = False
        # Set when a cleaning fails. The log is not cleaned again until the broker restarts.
        self.is_uncleanable = False
        # Incremented when the log is truncated, deleted or taken offline, which aborts a running cleaning.
        self.generation = 0

    def truncated(self, active_base_offset: int) -> None:
        """Aborts a running cleaning and marks the active segment dirty (LogCleanerManager.maybeTruncateCheckpoint)."""
        self.generation += 1
        if self.first_dirty_offset is not None:
            self.first_dirty_offset = min(self.first_dirty_offset, active_base_offset)

    def moved_from(self, other: CleaningState) -> None:
        """Takes over the state of the log that this log was copied from (alterCheckpointDir)."""
        self.first_dirty_offset = other.first_dirty_offset
        self.is_uncleanable = other.is_uncleanable

    def void(self) -> None:
        """Aborts a running cleaning, because the log was deleted or taken offline."""
        self.generation += 1
