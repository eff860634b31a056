"""Translates the syntax of java.util.regex for the `regex` library, which can time out. Import this module lazily.

In Java, predefined classes and case folding cover only ASCII by default, flags may change anywhere in a pattern, and
character classes can nest and intersect. Each character class is therefore translated to an expression that matches one
character. The library has one kind of case folding for a whole pattern, so the translation lists the other cases.
"""

import math
import re
import string
import sys
import unicodedata
from array import array
from functools import cache
from typing import Final

import regex

# Limits the characters of a translation with its repetitions written out, as the library does when it compiles them.
_MAX_SIZE: Final = 200_000
_OVERFLOW: Final = "it is nested too deeply, or a number in it is too large"
_TERMINATORS: Final = r"\n\r\x85\u2028\u2029"
_POSIX: Final = {
    "Lower": "a-z",
    "Upper": "A-Z",
    "ASCII": r"\x00-\x7f",
    "Alpha": "a-zA-Z",
    "Digit": "0-9",
    "Alnum": "a-zA-Z0-9",
    "Punct": r"!-/:-@\[-`{-~",
    "Graph": "!-~",
    "Print": " -~",
    "Blank": r" \t",
    "Cntrl": r"\x00-\x1f\x7f",
    "XDigit": "0-9a-fA-F",
    "Space": r" \t-\r",
    "L1": r"\x00-\xff",
    "all": r"\x00-\U0010ffff",
}
# Each character class is a pair: (Unicode categories or properties, extra characters). _ALPHABETIC lacks Unicode's
# Other_Alphabetic, mostly vowel signs, because adding it would change the principals that existing rules produce.
_LOWER: Final = ("Lowercase", "")
_UPPER: Final = ("Uppercase", "")
_ALPHABETIC: Final = ("L Nl", "")
_IGNORABLE: Final = r"\x00-\x08\x0e-\x1b\x7f-\x9f"
_JAVA: Final = {
    "LC": ("Lu Ll Lt", ""),
    "LD": ("L Nd", ""),
    "javaLowerCase": _LOWER,
    "javaUpperCase": _UPPER,
    "javaTitleCase": ("Lt", ""),
    "javaAlphabetic": _ALPHABETIC,
    "javaLetter": ("L", ""),
    "javaDigit": ("Nd", ""),
    "javaLetterOrDigit": ("L Nd", ""),
    "javaDefined": ("L M N P S Z Cc Cf Co Cs", ""),
    "javaSpaceChar": ("Z", ""),
    "javaWhitespace": ("Zl Zp", r"\t-\r\x1c- \u1680\u2000-\u2006\u2008-\u200a\u205f\u3000"),
    "javaISOControl": ("Cc", ""),
    "javaMirrored": ("Bidi_Mirrored", ""),
    "javaIdentifierIgnorable": ("Cf", _IGNORABLE),
    "javaJavaIdentifierStart": ("L Nl Sc Pc", ""),
    "javaJavaIdentifierPart": ("L Nl Sc Pc Nd Mn Mc Cf", _IGNORABLE),
    "javaUnicodeIdentifierStart": _ALPHABETIC,
    "javaUnicodeIdentifierPart": ("L Nl Pc Nd Mn Mc Cf", _IGNORABLE),
}
# The Unicode properties of \p{IsNAME}, which the POSIX classes also use if the flag U is set.
_UNICODE: Final = {
    name: members
    for names, members in {
        "ALPHABETIC ALPHA": _ALPHABETIC,
        "LETTER": ("L", ""),
        "LOWERCASE LOWER": _LOWER,
        "UPPERCASE UPPER": _UPPER,
        "TITLECASE": ("Lt", ""),
        "DIGIT": ("Nd", ""),
        "ALNUM": ("L Nl Nd", ""),
        "PUNCTUATION PUNCT": ("P", ""),
        "CONTROL CNTRL": ("Cc", ""),
        "WHITE_SPACE WHITESPACE SPACE": ("Z", r"\t-\r\x85"),
        "BLANK": ("Zs", r"\t"),
        "HEX_DIGIT HEXDIGIT XDIGIT": ("Nd", r"a-fA-F\uff21-\uff26\uff41-\uff46"),
        "GRAPH": ("L M N P S Cf Co", ""),
        "PRINT": ("L M N P S Cf Co Zs", ""),
        "WORD": ("L Nl M Nd Pc", r"\u200c\u200d"),
        "ASSIGNED": _JAVA["javaDefined"],
    }.items()
    for name in names.split()
}
_SHORTHANDS: Final = {
    "d": "0-9",
    "w": "a-zA-Z0-9_",
    "s": _POSIX["Space"],
    "h": r" \t\xa0\u1680\u180e\u2000-\u200a\u202f\u205f\u3000",
    "v": r"\n-\r\x85\u2028\u2029",
}
_UNICODE_SHORTHANDS: Final = {"d": "DIGIT", "w": "WORD", "s": "SPACE"}
_CONTROLS: Final = {"t": "\t", "n": "\n", "r": "\r", "f": "\f", "a": "\a", "e": "\x1b"}


class TooLarge(ValueError):
    """The library would need too much memory for a pattern."""


def compile_java(pattern: str) -> regex.Pattern[str]:
    """Compiles a Java regular expression into an equivalent Python pattern. Raises ValueError with the reason."""
    try:
        text = _Translator(pattern).translate(_MAX_SIZE)
        encoding = regex.UNICODE if r"\p{" in text or "(?iu:" in text else regex.ASCII
        # A compiled pattern can take megabytes.
        return regex.compile(text, regex.VERSION0 | encoding, cache_pattern=False)
    except regex.error as error:
        raise ValueError(error.msg) from None  # type: ignore[attr-defined]  # the stubs lack it
    except RecursionError, OverflowError:
        raise ValueError(_OVERFLOW) from None


def compile_large(pattern: str) -> re.Pattern[str]:
    """Compiles a pattern that is TooLarge with `re`, which counts repetitions but has no timeout. Raises ValueError."""
    try:
        text = _Translator(pattern).translate(math.inf)
        return re.compile(re.sub(r"\\p\{[^}]*\}", lambda match: _ranges(match[0]), text), re.ASCII)
    except (re.error, regex.error) as error:
        raise ValueError(error.msg) from None  # type: ignore[union-attr]  # the stubs lack it
    except RecursionError, OverflowError:
        raise ValueError(_OVERFLOW) from None


class _Translator:
    def __init__(self, pattern: str) -> None:
        self._pattern = re.sub(r"(?s)\\Q(.*?)(?:\\E|\Z)|\\.", _unquote, pattern)
        self._position = 0
        self._flags: set[str] = set()
        self._outer_flags: list[set[str]] = []

    def translate(self, max_size: float) -> str:
        parts: list[str] = []
        size = last = 0  # of the whole translation, and of its last atom or group
        group_starts: list[int] = []
        while self._has_more():
            if repeat := self._take(r"(?:[*+?]|\{(?!\})(\d*),?\d*\})[?+]?"):
                if not last:  # the library would read (?R) or (*F) as an extension of its own
                    raise ValueError("nothing to repeat")
                part = repeat[0]
                copies = last * int(repeat[1] or part[0] == "+")
                size, last = size + copies, last + copies
            elif part := self._token():
                size, last = size + len(part), len(part)
                if len(self._outer_flags) > len(group_starts):
                    group_starts.append(size - last)
                    last = 0
                elif len(self._outer_flags) < len(group_starts):
                    last = size - group_starts.pop()
            if size > max_size:
                raise TooLarge("it is too large with its repetitions written out: use smaller counts")
            parts.append(part)
        return "".join(parts)

    def _take(self, expression: str) -> re.Match[str] | None:
        match = re.compile(expression, re.DOTALL | re.ASCII).match(self._pattern, self._position)
        if match:
            self._position = match.end()
        return match

    def _has_more(self) -> bool:
        if "x" in self._flags:
            self._take(r"(?:\s|#[^\n]*)*")
        return self._position < len(self._pattern)

    def _token(self) -> str:
        if self._take(r"\|"):
            return "|"
        if self._take(r"\("):
            return self._open_group()
        if self._take(r"\)"):
            self._flags = self._outer_flags.pop() if self._outer_flags else self._flags
            return ")"
        if match := self._take(r"[.^$]|\\[AzZbBR]"):
            return self._special(match[0])
        if match := self._take(r"\\k<(\w+)>|\\[1-9]\d?"):
            reference = f"(?P={match[1]})" if match[1] else match[0]
            flags = "iu" if self._flags & {"u", "U"} else "i"
            return f"(?{flags}:{reference})" if "i" in self._flags else reference
        return self._class_or_none() or self._with_case(f"[{re.escape(self._character())}]")

    def _with_case(self, members: str) -> str:
        """Adds the other cases of the letters to a class in brackets, if the flag i is set."""
        if "i" not in self._flags:
            return members
        letters = _cased_letters() if self._flags & {"u", "U"} else string.ascii_letters
        own = regex.findall(members, letters)
        others = set(re.findall(f"(?i)[{''.join(own)}]", letters) if own else ()).difference(own)
        return f"{members[:-1]}{''.join(sorted(others))}]"

    def _open_group(self) -> str:
        self._outer_flags.append(self._flags)
        self._has_more()  # skips white space
        if match := self._take(r"\?([aidmsuxU]*)(?:-([idmsuxU]*))?([:)])"):
            self._flags = (self._flags | set(match[1])) - set(match[2] or "")
            if match[3] == ":":
                return "(?:"
            self._outer_flags.pop()
            return ""
        if match := self._take(r"\?P?<(\w+)>"):
            return f"(?P<{match[1]}>"
        match = self._take(r"\?(?:<?[=!]|>|P=\w+|\(\w+\))")
        return f"({match[0]}" if match else "("

    def _special(self, token: str) -> str:
        ends = r"\n" if "d" in self._flags else _TERMINATORS
        last = rf"(?=(?:\r\n|[{ends}])?\Z)"
        word = r"[\p{L}\p{N}_]" if "U" in self._flags else f"[{_SHORTHANDS['w']}]"
        boundary = f"(?:(?<={word})(?!{word})|(?<!{word})(?={word}))"
        return {
            r"\b": boundary,
            r"\B": f"(?!{boundary})",
            ".": "(?s:.)" if "s" in self._flags else f"[^{ends}]",
            "^": rf"(?<![^{ends}])(?!\Z)" if "m" in self._flags else r"\A",
            "$": f"(?![^{ends}])" if "m" in self._flags else last,
            r"\Z": last,
            r"\z": r"\Z",
            r"\R": rf"(?:\r\n|[{_SHORTHANDS['v']}])",
        }.get(token, token)

    def _class_or_none(self) -> str | None:
        if match := self._take(r"\[(\^?)"):
            members = self._members()
            return _complement(members) if match[1] else members
        if match := self._take(r"\\([dwshvDWSHV])"):
            letter = match[1].lower()
            is_unicode = "U" in self._flags and letter in _UNICODE_SHORTHANDS
            members = _set(*_UNICODE[_UNICODE_SHORTHANDS[letter]]) if is_unicode else f"[{_SHORTHANDS[letter]}]"
        elif match := self._take(r"\\([pP])(?:\{([^}]*)\}|(.))"):
            members = _property(match[2] or match[3] or "", is_unicode="U" in self._flags)
        else:
            return None
        members = self._with_case(members)
        return _complement(members) if match[1].isupper() else members

    def _members(self) -> str:
        """Translates a character class up to its closing bracket. `&&` intersects the unions on both sides."""
        unions: list[list[str]] = [[]]
        while self._has_more():
            if any(unions) and self._take(r"\]"):
                # The group is atomic, because members that overlap would cause exponential backtracking.
                *conditions, last = (f"(?>{'|'.join(union)})" for union in unions if union)
                return f"(?:{''.join(f'(?={condition})' for condition in conditions)}{last})"
            if self._take("&&"):
                unions.append([])
            else:
                unions[-1].append(self._class_or_none() or self._with_case(self._range()))
        raise ValueError("unterminated character class")

    def _range(self) -> str:
        first = re.escape(self._character())
        return f"[{first}-{re.escape(self._character())}]" if self._take(r"-(?=[^\[\]])") else f"[{first}]"

    def _character(self) -> str:
        if match := self._take(r"\\(?:x\{([0-9a-fA-F]+)\}|x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4}))"):
            return chr(int(match[1] or match[2] or match[3], 16))
        if match := self._take(r"\\0([0-3][0-7]{2}|[0-7]{1,2})"):
            return chr(int(match[1], 8))
        if match := self._take(r"\\c(.)"):
            return chr(ord(match[1]) ^ 64)
        if match := self._take(r"\\N\{([^}]*)\}"):
            try:
                return unicodedata.lookup(match[1])
            except KeyError:
                raise ValueError(f"unknown character name {match[1]}") from None
        if match := self._take(r"\\([a-zA-Z0-9]|\Z)"):
            if match[1] not in _CONTROLS:
                raise ValueError(f"{match[0]} is not supported here")
            return _CONTROLS[match[1]]
        match = self._take(r"\\?(.)")
        assert match is not None
        return match[1]


def _unquote(match: re.Match[str]) -> str:
    return match[0] if match[1] is None else "".join(rf"\x{{{ord(char):x}}}" for char in match[1])


def _complement(members: str) -> str:
    return f"(?:(?!{members})(?s:.))"


def _property(name: str, *, is_unicode: bool) -> str:
    """Returns the class for `\\p{name}`."""
    bare = re.sub("^(?:Is|gc=|general_category=)", "", name)
    if bare.upper() in _UNICODE and (name.startswith("Is") or (is_unicode and name in _POSIX)):
        return _set(*_UNICODE[bare.upper()])
    if bare in _POSIX:
        return f"[{_POSIX[bare]}]"
    if bare in _JAVA:
        return _set(*_JAVA[bare])
    if re.fullmatch("[CLMNPSZ][a-z]?", bare):
        return _set(f"gc={bare}", "")
    if match := re.fullmatch(r"(?:(Is|sc=|script=)|In|blk=|block=)([\w -]+)", name):
        return rf"[\p{{{'script' if match[1] else 'block'}={match[2]}}}]"
    raise ValueError(rf"the class \p{{{name}}} is unknown or not supported")


def _set(properties: str, further: str) -> str:
    return "[" + "".join(rf"\p{{{name}}}" for name in properties.split()) + further + "]"


@cache
def _cased_letters() -> str:
    return "".join(regex.findall(r"\p{Changes_When_Casemapped}", "".join(map(chr, range(0x20000)))))


@cache
def _ranges(unicode_property: str) -> str:
    """Returns the members of a property as ranges, because `re` has no properties."""
    characters = array("I", range(sys.maxunicode + 1)).tobytes().decode("utf-32", "surrogatepass")
    runs = regex.finditer(f"{unicode_property}+", characters)
    return "".join(rf"\U{run.start():08x}-\U{run.end() - 1:08x}" for run in runs)
