"""The findings of an inspection: location, kind, and whether the next broker start repairs the problem."""

from collections import Counter
from collections.abc import Callable
from enum import Enum
from typing import NamedTuple


class Severity(Enum):
    DEFECT = "defect"
    # The severity of a problem that an unclean shutdown caused. The next broker start repairs it automatically.
    RECOVERY = "needs recovery"
    # The severity of a harmless finding: an unneeded file, or a leftover of an interrupted operation.
    NOTE = "note"


class LogFinding(NamedTuple):
    """One problem found. `position` (in bytes) and `offset` are -1 if they do not apply."""

    severity: Severity
    kind: str
    path: str
    position: int
    offset: int
    message: str

    def __str__(self) -> str:
        place = self.path
        if self.position >= 0:
            place += f", byte {self.position}"
        if self.offset >= 0:
            place += f", offset {self.offset}"
        return f"{self.severity.value}: {place}: {self.kind}: {self.message}"


class Report:
    """Counts findings and passes them to a callback.

    Only a limited number per file and kind is passed on, because a bad disk can cause millions.
    """

    PER_FILE_AND_KIND = 20

    def __init__(self, on_finding: Callable[[LogFinding], None]) -> None:
        self.counts: Counter[Severity] = Counter()
        self.suppressed = 0
        self._on_finding = on_finding
        self._per_file: Counter[tuple[str, str]] = Counter()

    def add(
        self, severity: Severity, kind: str, path: str, message: str, *, position: int = -1, offset: int = -1
    ) -> None:
        self.counts[severity] += 1
        self._per_file[path, kind] += 1
        if self._per_file[path, kind] > self.PER_FILE_AND_KIND:
            self.suppressed += 1
            return
        self._on_finding(LogFinding(severity, kind, path, position, offset, message))

    def defect(self, kind: str, path: str, message: str, *, position: int = -1, offset: int = -1) -> None:
        self.add(Severity.DEFECT, kind, path, message, position=position, offset=offset)

    def note(self, kind: str, path: str, message: str) -> None:
        self.add(Severity.NOTE, kind, path, message)


class Flaw(NamedTuple):
    """A problem at a byte position of a file, not yet assigned a severity."""

    position: int
    message: str
