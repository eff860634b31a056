"""Parses RE2 syntax into a tree of nodes, and rejects the patterns that Kafka rejects. Kafka: re2j's Parser.

Groups do not capture, and lazy repetitions are treated as greedy, because callers only test for a whole match.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from pykbroker.text.regex.characters import (
    PERL_CLASSES,
    POSIX_CLASSES,
    Predicate,
    in_any_case,
    negated,
    unicode_class,
)

MAX_REPEAT: Final = 1000
MAX_DEPTH: Final = 100
# Limits the characters in a pattern. For comparison, a topic name has at most 249.
MAX_LENGTH: Final = 10_000

_MAX_EXTENDED_REPEAT: Final = 2**31 - 1
_MAX_CODE: Final = 0x10FFFF
_OCTAL: Final = "01234567"
_ESCAPES: Final = {"t": "\t", "n": "\n", "r": "\r", "f": "\f", "v": "\v", "a": "\a"}
_POSITIONS: Final = {"A": "start", "z": "end", "b": "boundary", "B": "inside"}
_REPEATS: Final[dict[str, tuple[int, int | None]]] = {"*": (0, None), "+": (1, None), "?": (0, 1)}


class InvalidPattern(ValueError):
    """The pattern is not a valid regular expression, or is too large."""


class Node(NamedTuple):
    """A node of the syntax tree.

    `kind` is "chars", "position", "look", "concat", "branch" or "repeat". A "chars" node uses `predicate`, a "position"
    or "look" node uses `what`, and a "repeat" node uses `low` and `high`.
    """

    kind: str
    children: tuple[Node, ...] = ()
    predicate: Predicate | None = None
    what: str = ""
    low: int = 0
    high: int | None = None


def parse(pattern: str, *, is_extended: bool = False) -> Node:
    r"""Returns the pattern's tree. Raises InvalidPattern.

    `is_extended` adds what JSON Schema needs, and matcher.py lacks: lookahead, lookbehind, \uFFFF, large counts, and
    names such as \p{Letter}.
    """
    if len(pattern) > MAX_LENGTH:
        raise InvalidPattern("expression too large")
    return _Parser(pattern, is_extended).whole()


class _Parser:
    def __init__(self, text: str, is_extended: bool) -> None:
        self.text = text
        self.is_extended = is_extended
        self.max_repeat = _MAX_EXTENDED_REPEAT if is_extended else MAX_REPEAT
        self.at = 0
        self.depth = 0
        self.flags: frozenset[str] = frozenset()
        self.names: set[str] = set()

    def peek(self) -> str:
        return self.text[self.at : self.at + 1]

    def take(self, otherwise: str = "trailing backslash at end of expression") -> str:
        if self.at >= len(self.text):
            raise InvalidPattern(otherwise)
        self.at += 1
        return self.text[self.at - 1]

    def accept(self, text: str) -> bool:
        if not self.text.startswith(text, self.at):
            return False
        self.at += len(text)
        return True

    def whole(self) -> Node:
        node = self.branch()
        if self.at < len(self.text):
            raise InvalidPattern("regexp/syntax: internal error")  # re2j's message for an unmatched )
        return node

    def branch(self) -> Node:
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise InvalidPattern("groups are nested too deeply")
        outer = self.flags
        children = [self.concat()]
        while self.accept("|"):
            children.append(self.concat())
        self.flags = outer
        self.depth -= 1
        return children[0] if len(children) == 1 else Node("branch", tuple(children))

    def concat(self) -> Node:
        children: list[Node] = []
        was_repeated = False
        while (char := self.peek()) not in ("", "|", ")"):
            bounds = self.repetition()
            if bounds is None:
                self.atom(children)
            elif was_repeated:
                raise InvalidPattern("invalid nested repetition operator")
            elif not children:
                raise InvalidPattern("missing argument to repetition operator")
            else:
                children[-1] = Node("repeat", (children[-1],), low=bounds[0], high=bounds[1])
            # re2j also counts a literal opening brace as a repetition operator.
            was_repeated = bounds is not None or char == "{"
        return Node("concat", tuple(children))

    # -- repetitions

    def repetition(self) -> tuple[int, int | None] | None:
        """Parses a repetition operator. Returns its minimum and maximum count, or None if no operator is next."""
        bounds = _REPEATS.get(self.peek())
        if bounds is not None:
            self.at += 1
        elif self.peek() == "{":
            bounds = self.bounds()
        if bounds is not None:
            self.accept("?")
        return bounds

    def bounds(self) -> tuple[int, int | None] | None:
        """Parses {n}, {n,} or {n,m}. Returns None if the brace is a literal."""
        end = self.text.find("}", self.at)
        first, comma, second = self.text[self.at + 1 : max(end, self.at + 1)].partition(",")
        if not _is_count(first) or not (_is_count(second) or not second):
            return None
        if len(first) > 10 or len(second) > 10:
            raise InvalidPattern("invalid repeat count")
        low = int(first)
        high = int(second) if second else (None if comma else low)
        if low > self.max_repeat or (high is not None and not low <= high <= self.max_repeat):
            raise InvalidPattern("invalid repeat count")
        self.at = end + 1
        return low, high

    # -- atoms

    def atom(self, children: list[Node]) -> None:
        """Appends the next atom to `children`.

        Flags append nothing, and a quoted text appends one node per character.
        """
        char = self.take()
        if char == "(":
            node = self.group()
            if node is not None:
                children.append(node)
        elif char == "\\":
            self.escape(children)
        elif char == "[":
            children.append(_chars(self.char_class()))
        elif char == ".":
            children.append(_chars((lambda c: True) if "s" in self.flags else (lambda c: c != "\n")))
        elif char == "^":
            children.append(Node("position", what="line start" if "m" in self.flags else "start"))
        elif char == "$":
            children.append(Node("position", what="line end" if "m" in self.flags else "end"))
        else:
            children.append(self.literal(char))

    def literal(self, char: str) -> Node:
        return _chars(self.folded(char.__eq__))

    def folded(self, predicate: Predicate) -> Predicate:
        return in_any_case(predicate) if "i" in self.flags else predicate

    def escape(self, children: list[Node]) -> None:
        if self.peek() in _POSITIONS:
            children.append(Node("position", what=_POSITIONS[self.take()]))
        elif self.accept("Q"):
            end = self.text.find("\\E", self.at)
            quoted = self.text[self.at : end if end >= 0 else len(self.text)]
            children += [self.literal(char) for char in quoted]
            self.at += len(quoted) + (2 if end >= 0 else 0)
        else:
            characters = self.escaped_class()
            children.append(self.literal(self.escaped()) if characters is None else _chars(characters))

    def escaped_class(self) -> Predicate | None:
        """Parses the character class after a backslash. Returns None if the escape is not a class."""
        char = self.peek()
        if char.lower() in PERL_CLASSES:
            self.at += 1
            positive = self.folded(PERL_CLASSES[char.lower()])
            return positive if char.islower() else negated(positive)
        if char in ("p", "P"):
            self.at += 1
            return self.unicode_class(is_negated=char == "P")
        return None

    def unicode_class(self, *, is_negated: bool) -> Predicate:
        name = self.take("invalid character class range")
        if name == "{":
            end = self.text.find("}", self.at)
            name = self.text[self.at : max(end, self.at)]
            self.at = end + 1
        positive = unicode_class(name.removeprefix("^"), any_case="i" in self.flags)
        if positive is None and self.is_extended:
            from pykbroker.text.regex.properties import property_class

            positive = None if (named := property_class(name.removeprefix("^"))) is None else self.folded(named)
        if positive is None:
            raise InvalidPattern("invalid character class range")
        return negated(positive) if is_negated != name.startswith("^") else positive

    def escaped(self) -> str:
        """Parses the escape after a backslash, and returns the character that it denotes."""
        char = self.take()
        if char in _ESCAPES:
            return _ESCAPES[char]
        if char == "x":
            return self.hex(2)
        if char == "u" and self.is_extended:
            return self.hex(4)
        if char in _OCTAL and (char == "0" or (self.peek() and self.peek() in _OCTAL)):
            return self.octal(char)
        if char.isascii() and char.isalnum():
            raise InvalidPattern("invalid escape sequence")
        return char

    def octal(self, digits: str) -> str:
        while len(digits) < 3 and self.peek() and self.peek() in _OCTAL:
            digits += self.take()
        return chr(int(digits, 8))

    def hex(self, length: int) -> str:
        if self.accept("{"):
            end = self.text.find("}", self.at)
            digits = self.text[self.at : max(end, self.at)]
            self.at = end + 1
        else:
            digits = self.text[self.at : self.at + length]
            self.at += length
            if len(digits) < length:
                raise InvalidPattern("invalid escape sequence")
        if not digits or not all(digit in "0123456789abcdefABCDEF" for digit in digits) or int(digits, 16) > _MAX_CODE:
            raise InvalidPattern("invalid escape sequence")
        return chr(int(digits, 16))

    # -- groups and flags

    def group(self) -> Node | None:
        outer = self.flags
        lookarounds = ("?=", "?!", "?<=", "?<!") if self.is_extended else ()
        lookaround = next(filter(self.accept, lookarounds), None)
        if lookaround is None and self.accept("?"):
            if self.accept("P<") or self.accept("<"):
                self.name()
            elif self.set_flags():
                return None  # flags such as (?i) apply to the rest of the enclosing group
        node = self.branch()
        self.flags = outer
        if not self.accept(")"):
            raise InvalidPattern("missing closing )")
        return node if lookaround is None else Node("look", (node,), what=lookaround)

    def name(self) -> None:
        end = self.text.find(">", self.at)
        name = self.text[self.at : max(end, self.at)]
        if not name.isascii() or not name.replace("_", "a").isalnum():
            raise InvalidPattern("invalid named capture")
        if name in self.names:
            raise InvalidPattern("duplicate capture group name")
        self.names.add(name)
        self.at = end + 1

    def set_flags(self) -> bool:
        """Parses and applies flags. Returns True for the form (?i), and False for (?i:...)."""
        on = True
        is_complete = True  # false after a minus, until a flag follows it
        while (char := self.take("missing closing )")) not in ":)":
            if char == "-" and on:
                on = is_complete = False
            elif char in "imsU":
                self.flags = self.flags | {char} if on else self.flags - {char}
                is_complete = True
            else:
                raise InvalidPattern("invalid or unsupported Perl syntax")
        if not is_complete:
            raise InvalidPattern("invalid or unsupported Perl syntax")
        return char == ")"

    # -- bracket expressions

    def char_class(self) -> Predicate:
        is_negated = self.accept("^")
        parts: list[Predicate] = []
        while not parts or self.peek() != "]":
            if not self.peek():
                raise InvalidPattern("missing closing ]")
            parts.append(self.class_item())
        self.take()
        return lambda char: any(part(char) for part in parts) != is_negated

    def class_item(self) -> Predicate:
        if self.text.startswith("[:", self.at) and (end := self.text.find(":]", self.at)) >= 0:
            name = self.text[self.at + 2 : end]
            self.at = end + 2
            if name.removeprefix("^") not in POSIX_CLASSES:
                raise InvalidPattern("invalid character class range")
            positive = self.folded(POSIX_CLASSES[name.removeprefix("^")])
            return negated(positive) if name.startswith("^") else positive
        if self.accept("\\"):
            characters = self.escaped_class()
            if characters is not None:
                return characters
            low = self.escaped()
        else:
            low = self.take()
        if self.peek() != "-" or self.text.startswith("-]", self.at):
            return self.folded(low.__eq__)
        self.at += 1
        high = self.class_char()
        if high < low:
            raise InvalidPattern("invalid character class range")
        return self.folded(lambda char: low <= char <= high)

    def class_char(self) -> str:
        char = self.take("missing closing ]")
        return self.escaped() if char == "\\" else char


def _is_count(text: str) -> bool:
    """Returns whether `text` is a repetition count. With leading zeros, Kafka treats the braces as literals."""
    return text.isascii() and text.isdigit() and (len(text) == 1 or text[0] != "0")


def _chars(predicate: Callable[[str], bool]) -> Node:
    return Node("chars", predicate=predicate)
