"""A line of dump-log output, which describes one batch, record, entry or corrupt range."""

from typing import Any, NamedTuple

Row = dict[str, Any]
DAMAGE = "damage"


class DumpOptions(NamedTuple):
    """The options of dump-log.

    `records` selects whether records are shown (None: only for internal topics). Output starts at the batch or entry
    that contains `offset`. `maximum` limits the batches or entries per file.
    """

    records: bool | None = None
    offset: int = 0
    maximum: int | None = None


def damage(position: int, message: str, **fields: Any) -> Row:
    return {"row": DAMAGE, "position": position, **fields, "message": message}
