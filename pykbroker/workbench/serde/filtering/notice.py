"""Defines the notices of a filter. The module is separate, so that a search without a filter imports nothing else."""

from typing import NamedTuple


class Notice(NamedTuple):
    """Says why a condition may not work as meant.

    If later records can disprove the notice, `doubt` identifies it among those of the same filter.
    """

    text: str
    doubt: str | None = None


class Findings(NamedTuple):
    """Holds the results of one condition on records without a schema. See Path and Comparison for the fields."""

    has_seen_fields: bool
    is_found: bool
    deepest: int
    names: list[str]
    has_hit: bool
    doubt: str
    has_same_kind: bool
    mismatch: str
    problems: dict[str, str]
