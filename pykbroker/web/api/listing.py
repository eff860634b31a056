"""The parameters `match`, `skip` and `limit` of a list."""

from collections.abc import Iterable
from typing import Any, NamedTuple, TypeVar

from pykbroker.pending import compute, in_turns

R = TypeVar("R", bound=tuple[Any, ...])
MAX_ROWS = 1000


def page_of(skip: int, limit: int) -> slice:
    """Raises ValueError."""
    if skip < 0:
        raise ValueError(f"skip must be 0 or more, not {skip}")
    if not 0 <= limit <= MAX_ROWS:
        raise ValueError(f"limit must be from 0 to {MAX_ROWS}, not {limit}")
    return slice(skip, skip + limit)


class Listing(NamedTuple):
    match: str = ""
    skip: int = 0
    limit: int = 100

    def checked(self) -> "Listing":
        page_of(self.skip, self.limit)
        return self

    def fits(self, *fields: object) -> bool:
        """Whether each word of `match` is in one of the fields, in any case."""
        if not self.match:
            return True
        text = " ".join(str(one) for one in fields if one is not None).casefold()
        return all(word in text for word in self.match.casefold().split())

    def cut(self, rows: list[R]) -> list[R]:
        return rows[page_of(self.skip, self.limit)]

    async def page(self, rows: Iterable[R]) -> tuple[int, list[R]]:
        """How many rows fit, and the wanted ones in order. Takes turns, so `rows` must not change meanwhile."""
        found = list(filter(None, await in_turns(row if self.fits(*row) else None for row in rows)))
        await compute(found.sort, len(found))
        return len(found), self.cut(found)
