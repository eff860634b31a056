"""Reads a record's timestamp from a field of its row. With a schema, it reads the value that is stored in the field.

So the record's timestamp and its field cannot differ. Digits after the milliseconds are dropped, as in Kafka's clients.
"""

from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any, Final

from pykbroker.text import json_text
from pykbroker.workbench.schemas.columns import CellType, Column
from pykbroker.workbench.serde.cells import units
from pykbroker.workbench.serde.cells.context import EXPECTED, Context, Mismatch
from pykbroker.workbench.serde.cells.conventions import AmbiguousError, Evidence
from pykbroker.workbench.serde.cells.number_reader import PLAIN_NUMBER, NumberReader
from pykbroker.workbench.serde.cells.time_reader import ISO_MOMENT, TimeReader
from pykbroker.workbench.serde.options import ReadOptions

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)
_MAX_MS: Final = (datetime.max.replace(tzinfo=UTC) - _EPOCH) // _MILLISECOND
_MIN_WALL_MS: Final = -86_400_000  # an earlier wall time is before 1970 in every time zone


class EventTimeReader(TimeReader):
    """Reads the column `name`. `field` and `declared` are its name and its types in the schema, if it is stored."""

    def __init__(
        self, name: str, field: str, declared: Column | None, options: ReadOptions, evidence: Evidence
    ) -> None:
        context = Context(name, field, Column((units.MILLIS,)), options, evidence)
        super().__init__(context, NumberReader(context, may_be_null=False))
        self.names = [name, field]
        self._declared = declared or Column(())
        self._time_types = [each for each in self._declared.types if each.kind.endswith(("date", "timestamp"))]
        self._counts_millis = not (self.unit or self._time_types)

    def timestamp(self, value: Any, place: str) -> int:
        """Returns the milliseconds since 1970 for a cell, a JSON value or a converted value. Raises ValueError."""
        if self._counts_millis and (count := self._usual_count(value)):
            return count
        try:
            millis = self._millis(value, self._time_types)
            if 0 <= millis <= _MAX_MS:
                return millis
            problem = f"expected a time from 1970 to 9999, but got {_text(value)[:60]!r}"
        except Mismatch:
            problem = f"expected {EXPECTED['timestamp']}, but got {_text(value)[:60]!r}"
        except ValueError as error:
            problem = str(error)
        raise ValueError(f"{place}: the timestamp in {self._context.name!r}: {problem}")

    def _usual_count(self, value: Any) -> int:
        """Returns a whole number that of_number() would accept without building its other readings, or else 0."""
        if type(value) is str and len(value) < 20 and value.isdecimal() and value.isascii() and value[0] != "0":
            value = int(value)
        if type(value) is not int or not units.has_no_likely_rival(value):
            return 0
        if value not in units.LIKELY_EXCEL_DAYS:
            self._possible_units.clear()
        elif "excel" in self._possible_units and not self._context.evidence.is_collecting:
            return 0  # no row has ruled out Excel's dates yet
        return value

    def of_number(self, cell_type: CellType, cell: str, number: Decimal) -> str | int:
        """Reads a number as milliseconds, unless an option gives its unit. Another unit is never assumed."""
        if self.unit:
            return super().of_number(cell_type, cell, number)
        likely = units.rivals_of_millis(number, self._options.first_year, is_padded=cell[0] == "0")
        if rivals := self._rivals(cell_type, number, likely):
            own = units.reading_in("millis", number, self._options.first_year)
            readings = {"millis": own} | rivals if own else rivals
            raise AmbiguousError(cell, {self._context.unit(unit): each for unit, each in readings.items()})
        return int(number)

    def _possible_readings(self, cell_type: CellType, number: Decimal) -> dict[str, units.Reading]:
        """Every record has a time, so 0 is a count too."""
        return units.possible_rivals_of_millis(number, self._options.first_year)

    def _millis(self, value: Any, types: list[CellType]) -> int:
        """If the field has `types` of times, its reader has applied the options, which must not be applied again."""
        if isinstance(value, str):
            if not (text := value.strip()):
                raise Mismatch
            time = text if types and ISO_MOMENT.fullmatch(text) else self.unrounded(units.MILLIS, text)
        elif isinstance(value, tuple | dict):
            return self._of_members(dict([value]) if isinstance(value, tuple) else value, types)
        elif not PLAIN_NUMBER.fullmatch(text := _text(value)):
            raise Mismatch
        elif types and types[0].unit:
            time = int(value) * units.NANOS[types[0].unit] // units.NANOS["millis"]
            if self._options.time_zone and types[0].kind != "timestamp" and _MIN_WALL_MS <= time <= _MAX_MS:
                time = (_EPOCH + time * _MILLISECOND).replace(tzinfo=None).isoformat()  # it counts wall time
        else:
            time = self.of_number(units.MILLIS, text, Decimal(text))
        if isinstance(time, int):
            return time
        try:
            moment = datetime.fromisoformat(time)
        except ValueError as error:
            raise ValueError(f"{text[:60]!r} is not a valid time: {error}") from None
        if moment.tzinfo is None:  # a date or a local timestamp
            moment = datetime.fromisoformat(moment.isoformat() + self.offset(text, moment, ""))
        return (moment - _EPOCH) // _MILLISECOND

    def _of_members(self, members: dict[str, Any], types: list[CellType]) -> int:
        """Reads an object that the schema has accepted as the spelling of one value."""
        declared = self._declared
        if declared.has("timestamp") and members.keys() <= {"seconds", "nanos"}:  # Protobuf's Timestamp
            seconds, nanos = (int(Decimal(str(members.get(name) or 0))) for name in ("seconds", "nanos"))
            return seconds * 1000 + nanos // units.NANOS["millis"]
        if declared.has("date") and members.keys() == {"year", "month", "day"}:  # google.type.Date
            return self._millis("{year:0>4}-{month:0>2}-{day:0>2}".format_map(members), types)
        if len(members) != 1 or not declared.types or declared.has("object"):
            raise Mismatch
        ((label, value),) = members.items()  # a branch of Avro's union, or Protobuf's wrapper
        return self._millis(value, [each for each in types if label in each.labels])


def _text(value: Any) -> str:
    if isinstance(value, str):
        return value.strip()
    return str(value) if type(value) in (int, Decimal) else json_text.dumps(value).decode()
