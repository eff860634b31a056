"""The parameters `match`, `skip` and `limit` of a list."""

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_hidden
from pykbroker.broker.pending import compute, in_turns
from pykbroker.text.globs import matches_glob, split_globs

MAX_ROWS = 1000


def page_of(skip: int, limit: int) -> slice:
    """Returns the slice for one page of a list. Raises ValueError."""
    if skip < 0:
        raise ValueError(f"skip must be 0 or more, not {skip}")
    if not 0 <= limit <= MAX_ROWS:
        raise ValueError(f"limit must be from 0 to {MAX_ROWS}, not {limit}")
    return slice(skip, skip + limit)


class Listing(NamedTuple):
    match: str = ""
    skip: int = 0
    limit: int = 100

    def checked(self) -> Listing:
        page_of(self.skip, self.limit)
        return self

    def fits(self, *fields: object) -> bool:
        """Returns whether each word of `match` appears in one of the fields, ignoring case."""
        if not self.match:
            return True
        text = " ".join(str(field) for field in fields if field is not None).casefold()
        return all(word in text for word in self.match.casefold().split())

    def missing(self, *fields: object) -> list[str]:
        """Returns the words of `match` that appear in none of the fields."""
        return [word for word in self.match.split() if not Listing(word).fits(*fields)]

    def cut[R: tuple[Any, ...]](self, rows: list[R]) -> list[R]:
        return rows[page_of(self.skip, self.limit)]

    async def page[R: tuple[Any, ...]](
        self, rows: Iterable[R], fields: Callable[[R], Iterable[object]] = tuple
    ) -> tuple[int, list[R]]:
        """Returns the number of matching rows and the sorted page. `rows` must not change while this awaits."""
        found = list(filter(None, await in_turns(row if self.fits(*fields(row)) else None for row in rows)))
        await compute(found.sort, len(found))
        return len(found), self.cut(found)


def is_listed(topic: str) -> bool:
    """Returns whether a list without internal topics has this one. The registry's topic counts as internal."""
    return not is_hidden(topic) and topic != SCHEMAS_TOPIC


def name_matches(name: str, match: str) -> bool:
    """Returns whether the name contains `match` in any case, or fits it as a glob or a list of globs."""
    text = match.strip()
    return text.lower() in name.lower() or any(matches_glob(name, glob) for glob in {text, *split_globs(text)})
