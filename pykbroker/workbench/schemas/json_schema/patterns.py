"""Searches a text for a schema's regular expression, and charges the work to a budget.

Python's `re` can backtrack for hours while it holds the GIL. This module follows all positions in the text at the same
time instead. Unlike text/regex/matcher.py, it supports lookahead and lookbehind, and limits the work of each search.

The values of a field mostly have few forms: for `^[A-Z]{2}[0-9]+$`, "DE42" is like "AA00". A pattern that is used often
replaces each character with a representative, and remembers the result for that form.

Only a pattern with further syntax of Java, such as a backreference, goes to the `regex` library, with a timeout. The
library backtracks, so it would time out on patterns that this module evaluates.
"""

import time
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Final

from pykbroker.text.regex.characters import is_word
from pykbroker.text.regex.syntax import MAX_LENGTH, InvalidPattern, Node, parse
from pykbroker.workbench.schemas.json_schema.values import show
from pykbroker.workbench.schemas.json_schema.work import Budget, Call, TooComplex, run

if TYPE_CHECKING:
    import regex

# The parser errors that make a pattern invalid in Java too, each with its message for the user. The parser's other
# errors can be caused by valid syntax that only Java has, such as a backreference.
_FAULTS: Final = {
    "missing closing )": "a ) is missing",
    "missing closing ]": "a ] is missing",
    "regexp/syntax: internal error": "a ( is missing",
    "missing argument to repetition operator": "a repetition has nothing to repeat",
    "trailing backslash at end of expression": "it ends with a backslash",
    "invalid repeat count": "a repetition count is out of range",
    "invalid character class range": "a range of characters is out of order",
}
_MAX_REMEMBERED: Final = 5000
_MAX_REMEMBERED_LENGTH: Final = 200

# The result and the steps of recent searches, by pattern and text. All patterns share it, so that its size is limited.
_remembered: Final[dict[tuple[str, str], tuple[bool, int]]] = {}


class Pattern:
    """The value of `pattern`, or a name in `patternProperties`."""

    def __init__(self, source: str) -> None:
        self.source = source
        self._searches = 0
        self._representatives = ""

    def fault(self) -> str | None:
        """Returns why the pattern is not a regular expression, or None."""
        tree = self._parse()
        if isinstance(tree, Node) or ("class range" in tree and "\\p" in self.source.lower()):
            return None
        return _FAULTS.get(tree)

    def is_in(self, text: str, budget: Budget) -> bool:
        """Returns whether the pattern matches anywhere in `text`. Raises TooComplex."""
        if isinstance(self._tree, str):
            return self._backtrack(text, budget)
        if not self._representatives or len(text) > _MAX_REMEMBERED_LENGTH:
            return self._search(self._tree, text, budget)
        key = (self.source, text.translate(self._representatives))
        if known := _remembered.get(key):
            budget.spend(known[1])
            return known[0]
        before = budget.left
        is_found = self._search(self._tree, key[1], budget)
        if len(_remembered) >= _MAX_REMEMBERED:
            _remembered.clear()
        _remembered[key] = is_found, before - budget.left
        return is_found

    def _backtrack(self, text: str, budget: Budget) -> bool:
        started_at = time.thread_time()
        try:
            if budget.backtracking_seconds <= 0:
                raise TimeoutError
            # The search keeps the GIL, because its timeout would also count the CPU time of other threads.
            return bool(_compile(self.source).search(text, concurrent=False, timeout=budget.backtracking_seconds))
        except ValueError as error:
            raise TooComplex(f"the pattern {show(self.source)} is not supported ({error})") from None
        except (TimeoutError, MemoryError):
            raise TooComplex(f"the pattern {show(self.source)} takes too much time or memory") from None
        finally:
            budget.backtracking_seconds -= time.thread_time() - started_at

    def _search(self, tree: Node, text: str, budget: Budget) -> bool:
        self._searches += 1
        # By now the searches have cost more than the table does.
        if self._searches > 10 * len(self.source) and not self._representatives:
            self._representatives = _representatives(tree)
        # A longer pattern is charged more per step, because testing a character class takes longer the more it lists.
        search = _Search(text, budget, 1 + len(self.source) // 10)
        is_anchored = tree.kind == "concat" and [child.what for child in tree.children[:1]] == ["start"]
        budget.spend(5 if is_anchored else 5 + len(text))
        return bool(run(search.advance(tree, {0} if is_anchored else set(range(len(text) + 1)), 1)))

    @cached_property
    def _tree(self) -> Node | str:
        return self._parse()

    def _parse(self) -> Node | str:
        try:
            return parse(self.source, is_extended=True)
        except InvalidPattern as error:
            return str(error)


@lru_cache(maxsize=16)  # a compiled pattern can take megabytes
def _compile(source: str) -> regex.Pattern[str]:
    from pykbroker.text.regex.java import compile_java

    if len(source) > MAX_LENGTH:
        raise ValueError("expression too large")
    return compile_java(source)


def _representatives(tree: Node) -> str:
    """Returns, for each ASCII character, the first one that no part of the pattern can distinguish from it."""
    nodes = [tree]
    for node in nodes:
        nodes += node.children
    tests = [node.predicate for node in nodes if node.predicate]
    if {node.what for node in nodes if node.kind == "position"} - {"start", "end"}:
        tests += ["\n".__eq__, is_word]
    first: dict[tuple[bool, ...], str] = {}
    return "".join(first.setdefault(tuple(test(char) for test in tests), char) for char in map(chr, range(128)))


class _Search:
    def __init__(self, text: str, budget: Budget, test_cost: int) -> None:
        self._text = text
        self._budget = budget
        self._test_cost = test_cost
        self._tested: dict[tuple[int, str], bool] = {}

    def advance(self, node: Node, starts: set[int], direction: int) -> Call[set[int]]:
        """Returns the positions at which a match of `node` can end. `direction` is -1 inside a lookbehind."""
        self._budget.spend(2 + len(starts) // 2)
        ends: set[int] = set()
        if node.kind == "chars":
            ends = {at + direction for at in starts if self._accepts(node, at, direction)}
        elif node.kind == "position":
            ends = {at for at in starts if self._holds(node.what, at)}
        elif node.kind == "concat":
            ends = starts
            for child in node.children if direction > 0 else reversed(node.children):
                if not (ends := (yield self.advance(child, ends, direction))):
                    break
        elif node.kind == "branch":
            for child in node.children:
                ends |= yield self.advance(child, starts, direction)
        elif node.kind == "look":
            for at in starts:
                positions = yield self.advance(node.children[0], {at}, -1 if "<" in node.what else 1)
                if bool(positions) == node.what.endswith("="):
                    ends.add(at)
        else:
            ends = yield self._repeat(node, starts, direction)
        return ends

    def _repeat(self, node: Node, starts: set[int], direction: int) -> Call[set[int]]:
        (child,) = node.children
        if child.kind == "chars":
            return self._repeat_character(node, starts, direction)
        for _ in range(node.low):
            before, starts = starts, (yield self.advance(child, starts, direction))
            if starts == before:
                break
        ends, count = set(starts), node.low
        while starts and count != node.high:
            starts = (yield self.advance(child, starts, direction)) - ends
            ends |= starts
            count += 1
        return ends

    def _repeat_character(self, node: Node, starts: set[int], direction: int) -> set[int]:
        """Handles the usual repetition, such as [a-z]{2,40}, in one pass over the text."""
        ends: set[int] = set()
        high = len(self._text) if node.high is None else node.high
        # Positions are multiplied by `direction`, so that they increase in a backward search too.
        scanned = added = -len(self._text) - 1
        for start in sorted(at * direction for at in starts):
            scanned = first = max(scanned, start)
            while scanned - start < high and self._accepts(node.children[0], scanned * direction, direction):
                scanned += 1
            self._budget.spend(1 + (scanned - first) // 2)
            if scanned >= start + node.low:
                ends.update(range(max(added, start + node.low) * direction, (scanned + 1) * direction, direction))
                added = scanned + 1
        return ends

    def _accepts(self, node: Node, at: int, direction: int) -> bool:
        index = at if direction > 0 else at - 1
        if not 0 <= index < len(self._text):
            return False
        key = (id(node), self._text[index])
        if key not in self._tested:
            assert node.predicate is not None
            self._budget.spend(self._test_cost)
            self._tested[key] = node.predicate(key[1])
        return self._tested[key]

    def _holds(self, assertion: str, at: int) -> bool:
        before, after = self._text[max(at - 1, 0) : at], self._text[at : at + 1]
        if assertion.endswith(("start", "end")):
            neighbour = before if assertion.endswith("start") else after
            return not neighbour or (neighbour == "\n" and assertion.startswith("line"))
        is_boundary = bool(before and is_word(before)) != bool(after and is_word(after))
        return is_boundary == (assertion == "boundary")
