"""Parses JAAS configs into login module names and options. No class is ever loaded.

A config is set per listener and mechanism (`listener.name.NAME.MECHANISM.sasl.jaas.config`, KIP-226), or in the section
`NAME.KafkaServer` or `KafkaServer` of the file that -Djava.security.auth.login.config names.
"""

import re
from collections import deque
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from pykbroker.broker.config.sources.jaas_text import CLASSES as CLASSES
from pykbroker.broker.config.sources.jaas_text import as_jaas as as_jaas

# The regex for one JAAS token. _tokens() replaces the placeholder SIGNS with the punctuation characters, which include
# braces only in a JAAS file.
_TOKEN: Final = r"""(?sx)
    \s+ | //[^\r\n]* | /\*.*?(?:\*/|\Z) | (?<!=)\#[^\r\n]*         # whitespace and comments
    | (?P<quoted>"(?:[^"\\]|\\.)*" | '(?:[^'\\]|\\.)*')
    | (?P<sign>[SIGNS])
    | (?P<word>[^\s"'SIGNS]+)
"""
_FLAGS: Final = ("required", "requisite", "sufficient", "optional")
# Backslash escapes, as in java.io.StreamTokenizer.
_ESCAPE: Final = r"(?s)\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))"
_ESCAPES: Final = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


class LoginModule(NamedTuple):
    """A JAAS login module. `name` is its Java class, of which only the simple name matters."""

    name: str
    options: Mapping[str, str]

    def __repr__(self) -> str:
        return f"<LoginModule {displayed_class(self.name)}>"  # Omit the options, because they contain passwords.

    @property
    def kind(self) -> str:
        return self.name.rpartition(".")[2]


class _Token(NamedTuple):
    text: str
    is_sign: bool


def displayed_class(name: str) -> str:
    """Returns the simple class name for messages. Hides other text, which may be part of an unquoted password."""
    kind = name.rpartition(".")[2]
    return kind if kind.endswith("LoginModule") else "the login module"


def parse_jaas(text: str) -> list[LoginModule]:
    """Parses a sasl.jaas.config value. Raises ValueError, whose message never contains a secret."""
    tokens = deque(_tokens(text, "=;"))
    modules = []
    while tokens:
        modules.append(_module(tokens))
    return modules


def parse_jaas_file(text: str) -> dict[str, list[LoginModule]]:
    """Parses a JAAS file into the login modules of each section. Raises ValueError."""
    tokens = deque(_tokens(text, "=;{}"))
    sections: dict[str, list[LoginModule]] = {}
    while tokens:
        name = _take(tokens, "a section").text
        if not tokens or tokens.popleft() != _Token("{", True):
            raise ValueError(f"{{ is missing after {name}")
        modules = sections.setdefault(name, [])
        while tokens and tokens[0] != _Token("}", True):
            modules.append(_module(tokens))
        if not tokens:
            raise ValueError(f"}} is missing at the end of {name}")
        tokens.popleft()
        if tokens and tokens[0] == _Token(";", True):
            tokens.popleft()
    return sections


def _tokens(text: str, signs: str) -> Iterator[_Token]:
    pattern = re.compile(_TOKEN.replace("SIGNS", signs))
    position = 0
    while position < len(text):
        match = pattern.match(text, position)
        if match is None:
            raise ValueError("a quote is not closed")
        position = match.end()
        if match["quoted"]:
            yield _Token(re.sub(_ESCAPE, _unescape, match["quoted"][1:-1]), False)
        elif match["sign"] or match["word"]:
            yield _Token(match[0], bool(match["sign"]))


def _unescape(escape: re.Match[str]) -> str:
    return chr(int(escape[1], 8)) if escape[1] else _ESCAPES.get(escape[2], escape[2])


def _take(tokens: deque[_Token], label: str) -> _Token:
    if not tokens or tokens[0].is_sign:
        actual = tokens[0].text if tokens else "the end of the text"
        raise ValueError(f"expected {label}, but found {actual}")
    return tokens.popleft()


def _module(tokens: deque[_Token]) -> LoginModule:
    name = _take(tokens, "a login module").text
    flag = _take(tokens, f"one of {', '.join(_FLAGS)}").text
    if flag.lower() not in _FLAGS:
        raise ValueError(f"{displayed_class(name)} must be followed by one of {', '.join(_FLAGS)}")
    options: dict[str, str] = {}
    while tokens and tokens[0] != _Token(";", True):
        option = _take(tokens, "an option").text
        if not tokens or tokens.popleft() != _Token("=", True):
            if options:  # do not show `option`: it may be the rest of an unquoted password
                raise ValueError(f"= is missing after the value of {next(reversed(options))}: does it need quotes?")
            raise ValueError(f"= is missing after {option}")
        options[option] = _take(tokens, f"the value of {option}").text
    if not tokens:
        raise ValueError("the semicolon at the end is missing")
    tokens.popleft()
    return LoginModule(name, options)
