"""Chooses among the readings of a cell such as 1,234 or 01/03/2026. It never guesses.

The other rows are the evidence, and the column's own cells come first.
"""

from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from itertools import islice

_MAX_ROWS_AHEAD = 200_000  # they are held in memory


class CellError(ValueError):
    """A cell cannot be read. `advice` names an option, so a front end without options shows only `without_advice`."""

    def __init__(self, problem: str, advice: str) -> None:
        super().__init__(problem + advice)
        self.without_advice = problem


class OptionNeeded(CellError):
    """A cell has the form of its type, but it can be read only with an option or after a correction."""


class AmbiguousError(OptionNeeded):
    """A cell has several readings. The message names them, and the option that chooses one."""

    def __init__(self, cell: str, readings: Mapping[str, object], note: str = "") -> None:
        """`readings` has the meaning of the cell for each setting of an option."""
        choices = ", or ".join(f"{meaning} with {setting}" for setting, meaning in readings.items())
        super().__init__(f"{cell[:60]!r} can be read as {choices}", f". {note}Set one of these options")
        self.without_advice = f"{_can_be_read(cell, readings)}. Write it in a clear form, such as ISO 8601 for a time"


class Evidence:
    """Collects the conventions that a file's cells have shown. `is_point_usual` is true for a file with commas."""

    def __init__(self, *, is_point_usual: bool) -> None:
        self.is_point_usual = is_point_usual
        self.marks: dict[str, str] = {}
        self.orders: dict[str, str] = {}
        self.zone_name = ""  # the first abbreviation that was read with a fixed offset
        self.is_collecting = False  # while it is true, cells are read only for what they show
        self.is_wanted = False  # a cell has failed that a later cell may settle

    def collect[R](self, rows: list[R], read: Callable[[R], object]) -> None:
        """Reads `rows` in advance, so that a cell such as 31/03/2026 also settles the cells above it."""
        self.is_collecting = True
        for row in rows:
            with suppress(ValueError):  # the error is raised when the row is read again
                read(row)
        self.is_collecting = self.is_wanted = False

    def settled[R, T](self, rows: Iterator[R], read: Callable[[R], T], scan: Callable[[R], object]) -> Iterator[T]:
        """Yields read(row) for each row. If later rows may settle a cell, scan() collects what they show."""
        for row in rows:
            try:
                yield read(row)
            except ValueError:
                ahead = deque([row])
                while ahead:
                    try:
                        yield read(ahead[0])
                        ahead.popleft()
                    except ValueError:
                        if not (self.is_wanted and len(ahead) < _MAX_ROWS_AHEAD and (more := list(islice(rows, 1000)))):
                            raise
                        self.collect(more, scan)
                        ahead += more


class Convention:
    """The decimal mark or the date order of a column.

    The option's value `given` decides. Without it, the column's cells with only one reading decide. `in_file` is shared
    by the columns, and has an example cell for each convention that was seen. `setting` spells the option with a value.
    """

    def __init__(
        self, given: str | None, setting: Callable[[str], str], evidence: Evidence, in_file: dict[str, str]
    ) -> None:
        self._given, self.setting, self._evidence, self.in_file = given, setting, evidence, in_file
        self._in_column: dict[str, str] = {}
        self._assumed: tuple[str, str, Mapping[str, object]] | None = None  # a choice, its cell and the readings

    @property
    def is_settled(self) -> bool:
        """Returns whether the option or the column's own cells decide."""
        return bool(self._given or self._in_column)

    def is_known(self, name: str) -> bool:
        """Returns whether choose() would accept a cell that fits only the convention `name`, and learn nothing."""
        if self._given:
            return name == self._given
        return name in self._in_column and (not self._assumed or self._assumed[0] == name)

    def choose[T](self, cell: str, readings: Mapping[str, T], default: str | None = None) -> T:
        """Returns one of `readings`, which has the value for each convention that fits. Raises ValueError.

        If the column does not decide, `default` does, or else the other columns."""
        if self._given:
            if self._given not in readings:
                advice = f"correct the file, or set {' or '.join(self.setting(name) for name in readings)}"
                raise ValueError(f"{cell[:60]!r} cannot be read with {self.setting(self._given)}: {advice}")
            return readings[self._given]
        if len(readings) == 1:
            (only,) = readings
            if only not in self._in_column:
                self._in_column[only] = self.in_file[only] = cell
            if self._assumed and self._assumed[0] != only:
                note = f"It is in an earlier line, and was read in a way that does not fit {cell[:60]!r}"
                raise self.conflict(*self._assumed[1:], note, only)
            return readings[only]
        seen = self._in_column or self.in_file
        choices = [default] if default and not self._in_column else [name for name in seen if name in readings]
        if not choices:
            raise self.ambiguous(cell, readings)
        if len(choices) > 1:
            examples = " and ".join(repr(seen[name][:60]) for name in choices)
            raise self.conflict(cell, readings, f"The file has both {examples}")
        if not (self._assumed or self._evidence.is_collecting):
            self._assumed = choices[0], cell, readings
        return readings[choices[0]]

    def ambiguous(self, cell: str, readings: Mapping[str, object], note: str = "") -> AmbiguousError:
        self._evidence.is_wanted = not self.is_settled
        return AmbiguousError(cell, {self.setting(name): value for name, value in readings.items()}, note)

    def conflict(self, cell: str, readings: Mapping[str, object], note: str, fitting: str = "") -> OptionNeeded:
        """Works like ambiguous() if the option would reject another cell, unless it has the value `fitting`."""
        self._evidence.is_wanted = not self.is_settled
        advice = ". Correct the file"
        if fitting in readings:
            advice = f". If it means {readings[fitting]}, set {self.setting(fitting)}. Otherwise correct the file"
        return OptionNeeded(f"{_can_be_read(cell, readings)}. {note}", advice)


def _can_be_read(cell: str, readings: Mapping[str, object]) -> str:
    return f"{cell[:60]!r} can be read as {' or '.join(map(str, readings.values()))}"
