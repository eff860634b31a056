"""Matches the names of topics, groups and subjects against a user's glob, or a list of globs."""

import re
from collections.abc import Iterable
from fnmatch import fnmatchcase
from typing import Final, NamedTuple

# A whole set in brackets. As in a shell, a `]` that comes first is a member.
_SET: Final = re.compile(r"\[[!^]?+\]?+[^\]]*+\]")
_SET_OR_COMMA: Final = re.compile(f"{_SET.pattern}|,")
# The syntax of shells and of regular expressions. A group or a subject may also have these in its name.
_OTHER_SYNTAX: Final = re.compile(r"[!^~{}()|\\$+\[\]]")
_IN_NO_TOPIC: Final = re.compile(r"[^A-Za-z0-9._*?-]")


class UnsupportedGlob(ValueError):
    """Ignoring such a glob is not safe, because it may be meant to exclude names, as in `*,!prod`."""


class Selection(NamedTuple):
    """`names` is sorted. `unmatched` has the globs that match no name."""

    names: list[str]
    unmatched: list[str]


def split_globs(text: str) -> list[str]:
    """Splits a list at its commas, and strips each glob. A comma in brackets belongs to its set."""
    commas = [match.start() for match in _SET_OR_COMMA.finditer(text) if match[0] == ","]
    return [text[start + 1 : end].strip() for start, end in zip([-1, *commas], [*commas, len(text)], strict=True)]


def check_unmatched(glob: str, *, is_for_topics: bool = False) -> None:
    """Raises UnsupportedGlob if a glob that matches no name has unsupported syntax."""
    if sign := (_IN_NO_TOPIC if is_for_topics else _OTHER_SYNTAX).search(_SET.sub("", glob)):
        problem = "braces are not supported" if sign[0] in "{}" else f"{sign[0]!r} is not supported there"
        raise _unsupported(glob, problem)


def _check_sets(text: str) -> None:
    """Rejects a set that would match other names than it seems to, such as `[^\\d]`, `[[:digit:]]` or `[!z-a]`."""
    for members in _SET.findall(text):
        is_reversed = any(low > high for low, high in re.findall(r"(.)-(.)", members[1:-1].lstrip("!^")))
        if is_reversed or re.search(r"\\\w|\[:\w+:", members):
            raise _unsupported(text, f"the set {members} is not supported")


def _unsupported(glob: str, problem: str) -> UnsupportedGlob:
    advice = "Use only *, ?, [a-z], [!a-z] and lists such as 'a-*,b-*'"
    return UnsupportedGlob(f"the glob {glob!r} is invalid: {problem}. {advice}")


def select(text: str, names: Iterable[str], *, is_for_topics: bool = False) -> Selection:
    """Returns the names that a list of globs matches. Raises UnsupportedGlob.

    A group id may contain commas and spaces. If the whole text matches such a name, it is therefore one glob.
    """
    _check_sets(text)
    candidates = sorted(names)
    if whole := [name for name in candidates if matches_glob(name, text)]:
        return Selection(whole, [])
    matches = {glob: [name for name in candidates if matches_glob(name, glob)] for glob in split_globs(text)}
    unmatched = [glob for glob, own in matches.items() if not own]
    for glob in unmatched:
        check_unmatched(glob, is_for_topics=is_for_topics)
    return Selection(sorted(set().union(*matches.values())), unmatched)


def matches_glob(name: str, glob: str) -> bool:
    """Returns whether the glob matches the whole name. Both `[!a]` and `[^a]` mean "not a", as in shells and git."""
    if "[^" in glob:
        glob = _SET.sub(lambda found: f"[!{found[0][2:]}" if found[0][1] == "^" else found[0], glob)
    return fnmatchcase(name, glob)
