"""Splits a schema's text into tokens, and reads names, numbers and strings from them."""

import re
from typing import Final

from pykbroker.workbench.schemas.protobuf import literals
from pykbroker.workbench.schemas.protobuf.tree import MAX_NAME_LENGTH, SourceError

_TOKEN: Final = re.compile(
    r"""(?P<skip>[ \t\r\n\f\v\ufeff]+|//[^\n]*|/\*(?s:.*?)\*/)
    |(?P<name>[A-Za-z_][A-Za-z0-9_]*)
    |(?P<number>\.?[0-9](?:[eE][-+][0-9]|[0-9A-Za-z_.])*)
    |(?P<string>"[^"\\\n]*(?:\\.[^"\\\n]*)*"|'[^'\\\n]*(?:\\.[^'\\\n]*)*')
    |(?P<symbol>[-+=;,.:(){}\[\]<>]|/(?!\*))
    |(?P<end>\Z)""",
    re.VERBOSE,
)


class Tokens:
    """A cursor in the text. `kind`, `text` and `at` describe the current token."""

    def __init__(self, source: str) -> None:
        self._source = source
        self._end = 0
        self.kind = self.text = ""
        self.at = 0
        self.take()

    def _match(self) -> re.Match[str]:
        at = self._end
        while match := _TOKEN.match(self._source, at):
            if match.lastgroup != "skip":
                return match
            at = match.end()
        character = self._source[at]
        if character in "\"'/":
            raise SourceError(f"The {'comment' if character == '/' else 'string'} is not closed", at)
        raise SourceError(f"Unexpected character {character!r}", at)

    def peek(self) -> str:
        """Returns the token after the current one."""
        return self._match()[0]

    def take(self) -> str:
        """Returns the current token and advances."""
        taken, match = self.text, self._match()
        self.kind, self.text = match.lastgroup or "", match[0]
        self.at, self._end = match.span()
        return taken

    def accept(self, text: str) -> bool:
        """Advances if the current token is `text`, and returns whether it was."""
        if self.text != text:
            return False
        self.take()
        return True

    def expect(self, text: str) -> None:
        """Advances over `text`, which must be the current token."""
        if not self.accept(text):
            raise self.unexpected(f"'{text}'")

    def unexpected(self, expected: str) -> SourceError:
        """Returns the error for a current token that is not the `expected` one."""
        actual = "the end of the schema" if self.kind == "end" else repr(self.text[:50])
        return SourceError(f"Expected {expected}, but found {actual}", self.at)

    def name(self, expected: str = "a name") -> str:
        """Reads a name without dots."""
        if self.kind != "name":
            raise self.unexpected(expected)
        if len(self.text) > MAX_NAME_LENGTH:
            raise SourceError(f"The name is longer than {MAX_NAME_LENGTH} characters", self.at)
        return self.take()

    def dotted_name(self, expected: str = "a name") -> str:
        """Reads a name that can have dots, also at its start."""
        at = self.at
        name = ("." if self.accept(".") else "") + self.name(expected)
        while self.accept("."):
            name += "." + self.name()
            if len(name) > MAX_NAME_LENGTH + 1:
                raise SourceError(f"The name is longer than {MAX_NAME_LENGTH} characters", at)
        return name

    def integer(self) -> int:
        """Reads an integer with an optional minus sign."""
        sign = -1 if self.accept("-") else 1
        value = literals.to_integer(self.text)
        if value is None:
            raise self.unexpected("an integer")
        self.take()
        return sign * value

    def string(self) -> str:
        """Reads a string. Adjacent literals are one string."""
        if self.kind != "string":
            raise self.unexpected("a string in quotes")
        parts = []
        while self.kind == "string":
            parts.append(literals.unescape(self.text[1:-1].encode("utf-8", "surrogatepass"), self.at))
            self.take()
        return literals.from_bytes(b"".join(parts))
