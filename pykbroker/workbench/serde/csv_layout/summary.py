"""How a CSV file was read, so that the command and the page can show what its shape alone has decided."""

from collections.abc import Callable
from typing import NamedTuple


class TableSummary(NamedTuple):
    """`names` has the column names from line `header_row`. It is empty if a key, a schema or an option has confirmed
    the header. `comments` and `repeated_headers` count the rows that were skipped as such."""

    header_row: int
    names: list[str]
    comments: int
    repeated_headers: int


OnTable = Callable[[TableSummary], object]
