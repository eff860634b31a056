"""Holds the options and the accepted forms that a column's number and time readers share."""

from typing import Final

from pykbroker.workbench.schemas.columns import Column, Kind
from pykbroker.workbench.serde.cells.conventions import Evidence, OptionNeeded
from pykbroker.workbench.serde.options import ReadOptions

EXPECTED: Final[dict[Kind, str]] = {
    "null": "an empty cell",
    "integer": "an integer such as 1234 or 1,234,567",
    "boolean": "true or false (or 1 and 0, yes and no)",
    **dict.fromkeys(("decimal", "number"), "a number such as 1234.5, 1,234.5 or 1.234,5"),
    "date": "a date such as 2026-03-31, 31.03.2026 or 3/31/2026",
    "time": "a time such as 14:00:00 or 2:00 PM",
    "timestamp": "a time such as 2026-03-31T14:00:00Z, 31.03.2026 14:00 or 3/31/2026 2:00 PM",
    "local-timestamp": "a time without a time zone, such as 2026-03-31T14:00:00 or 31.03.2026 14:00",
    "array": 'a list in JSON, such as ["a", "b"]',
    "object": 'an object in JSON, such as {"a": 1}',
}


class Mismatch(Exception):
    """The cell does not have the form of a type."""


class Context:
    """The column `name`, which holds the field `field`."""

    def __init__(self, name: str, field: str, column: Column, options: ReadOptions, evidence: Evidence) -> None:
        self.name, self.field, self.options, self.evidence = name, field, options, evidence
        self.units = options.units_of(name, field)
        self.may_be_text = column.has("text")
        # A JSON Schema's date is a string, which takes any text.
        self.is_string = self.may_be_text and not any(each.unit for each in column.types)
        self.has_one_type = sum(each.kind != "null" for each in column.types) == 1

    def given_unit(self, group: tuple[str, ...]) -> str | None:
        return next((unit for unit in self.units if unit in group), None)

    def setting(self, option: str, value: str) -> str:
        """Returns an option with a value for this column, as the user types it."""
        return self.options.setting(option, f"{self.name}={value}" if self.name else value)

    def unit(self, unit: str) -> str:
        return self.setting("units", unit)

    def allow_rounding(self, cell: str, result: object) -> None:
        """Raises ValueError unless the user has allowed storing `result` for a cell that is more precise."""
        if "rounded" not in self.units:
            advice = f". Set {self.unit('rounded')} to store {result}"
            raise OptionNeeded(f"{cell[:60]!r} is more precise than the field", advice)
